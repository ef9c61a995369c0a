//! Backups in S3, Azure and a directory.

mod azurite;
mod clients;
mod outages;
