#!/bin/sh
set -e
metactl datanodes dead-after 150
