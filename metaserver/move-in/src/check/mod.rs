//! Decides whether an HDFS can move to metafs.

pub mod obstacle;
