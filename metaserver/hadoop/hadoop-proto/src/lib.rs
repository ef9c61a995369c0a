//! Messages of Hadoop 3.4, one module for each protobuf package.
//!
//! The modules are generated from the files in `proto`: run `cargo run -p metafs-protogen` after a
//! change there. The definitions have the file names, message names and field numbers of Hadoop's.
//! Except for the files that are marked as complete, they contain only the messages that metafs
//! uses or needs to support DataNodes, and none without fields.

#![allow(clippy::all, missing_docs, rustdoc::all)]

pub mod common {
    include!("proto/hadoop.common.rs");
}

pub mod hdfs {
    include!("proto/hadoop.hdfs.rs");

    pub mod datanode {
        include!("proto/hadoop.hdfs.datanode.rs");
    }

    pub mod namenode {
        include!("proto/hadoop.hdfs.namenode.rs");
    }
}
