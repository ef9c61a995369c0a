#!/usr/bin/env bash
# Runs a DataNode, and makes it read its configuration again when the list of servers changes.
servers() { grep -F dfs.ha.namenodes "$HADOOP_CONF_DIR/hdfs-site.xml"; }
known=$(servers)
while sleep 2; do
  present=$(servers)
  if [[ $present != "$known" ]] && hdfs dfsadmin -refreshNamenodes localhost:9867; then
    known=$present
  fi
done &
# /tmp outlives the container, and hdfs does not start if it finds its own process id there.
rm -f /tmp/*.pid
exec hdfs datanode
