//! Tests with real server processes.
//!
//! Servers and clients:
//! - [`cluster`] starts `metaserver` processes ([`server`]) and forms clusters of them. They listen
//!   on loopback [`addresses`], or run in network namespaces ([`netns`]).
//! - [`disk`] simulates a disk that loses power, fails or is full. [`volume`] inspects its files.
//! - A [`slow_disk`] delays or holds the reads of RocksDB.
//! - [`delay`] adds latency to connections.
//! - [`tablestore`] starts the Tablestore emulator, and [`minio`] an S3 server.
//! - [`hadoop`] runs Hadoop's programs: [`datanodes`], and a [`namenode`] for comparisons.
//! - [`security`] makes both kinds of cluster secure, with a [`kdc`]. That is a [`daemon`], as
//!   Hadoop's are.
//! - [`starter`] is the program `metafs-cluster`, which offers all these to scripts and Java.
//! - [`replication`] moves the leadership and causes snapshots. [`formats`] raises the format.
//! - [`healing`] damages files, and follows the way out of damage and of a lost majority.
//! - [`webhdfs`] and [`rpc`] are small clients for both protocols. [`http`] is below the first one.
//!   [`sasl`] adds Kerberos to the second.
//! - [`binaries`] finds the programs, and [`cleanup`] removes what a test process leaves.
//!
//! Campaigns of faults:
//! - [`faults`] derives a schedule of faults from a seed, and injects them.
//! - [`workload`] records what clients do meanwhile. [`linearizability`] checks it.
//! - [`sessions`] checks what clients of observers may see.
//! - [`soak`] combines these. `e2e/soak` and the tests run it.
//!
//! Data and load:
//! - [`sample`] writes and reads what a release has stored. [`archive`] packs its directories.
//! - [`tree`] and [`directories`] generate large namespaces for `metactl import`.
//! - [`load`] generates load over WebHDFS, on [`paths`]. [`procfs`] measures the servers.
//! - A [`flood`] is one user who sends as many large listings as the servers answer.
//! - A [`simulated_datanode`] reports blocks, and stores nothing.

pub mod addresses;
pub mod archive;
pub mod binaries;
pub mod cleanup;
pub mod cluster;
pub mod daemon;
pub mod datanodes;
pub mod delay;
pub mod directories;
pub mod disk;
pub mod faults;
pub mod flood;
pub mod formats;
pub mod hadoop;
pub mod healing;
pub mod http;
pub mod kdc;
pub mod linearizability;
pub mod load;
pub mod minio;
pub mod namenode;
pub mod netns;
pub mod paths;
pub mod procfs;
pub mod replication;
pub mod rpc;
pub mod sample;
pub mod sasl;
pub mod security;
pub mod server;
pub mod sessions;
pub mod simulated_datanode;
pub mod slow_disk;
pub mod soak;
pub mod starter;
pub mod tablestore;
pub mod tokens;
pub mod tree;
pub mod volume;
pub mod wait;
pub mod webhdfs;
pub mod workload;
