//! Tests with real server processes. Each module has one topic.
//!
//! `cargo test -p metafs-e2e --test it power::` runs the tests of one module. As many tests run at
//! the same time as there are cores. Tests that need all cores are in `tests/latency`.
//! Those that need root, IPv6 or MinIO run only with `-- --include-ignored`.

mod access_times;
mod backup_commands;
mod backup_move;
mod bad_input;
mod block_ids;
mod claims;
mod clocks;
mod cold_reads;
mod crash;
mod damage;
mod dev;
mod disk;
mod events;
mod exceptions;
mod faults;
mod formats;
mod frontends;
mod full_disk;
mod handover;
mod hdfs_tokens;
mod host_files;
mod kept_trees;
mod kerberos;
mod ldap;
mod logs;
mod lost_machine;
mod lost_majority;
mod metactl_undelete;
mod move_in;
mod network;
mod object_stores;
mod observers;
mod power;
mod ranger;
mod read_leases;
mod readiness;
mod restore_command;
mod row_cache;
mod samples;
mod security_problems;
mod service_accounts;
mod snapshot_schedules;
mod tablestore;
mod tablestore_faults;
mod target_time;
mod teams;
mod three_servers;
mod tls;
mod tokens;
mod top;
mod trash;
mod volumes;
mod web_port;
mod wishes;
mod witnesses;
mod workers;
