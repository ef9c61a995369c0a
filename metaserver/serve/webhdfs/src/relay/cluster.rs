//! What an upload needs from its server.

use std::io;

use futures::future::BoxFuture;
use metafs_datanodes::storage_types::Types;
use metafs_datanodes::{Datanodes, Location};
use metafs_frontend::new_file::NewFile;
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::Link;
use metafs_namespace::blocks::Block;
use metafs_namespace::reply::{FileEnd, FileStatus};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{FsError, Mutation, Reply};

/// The cluster, for the user of one request. A server that no longer leads relays to the leader.
pub(super) trait Cluster: Send + Sync {
    fn datanodes(&self) -> &Datanodes;

    fn types_for(&self, policy: StoragePolicy) -> Types;

    fn create(&self, file: NewFile) -> BoxFuture<'_, Result<FileStatus, FsError>>;

    fn mutate(&self, mutation: Mutation) -> BoxFuture<'_, Result<Reply, FsError>>;

    fn file_end(&self, inode: u64) -> BoxFuture<'_, Result<Option<FileEnd>, FsError>>;

    fn connect<'a>(
        &'a self,
        location: &'a Location,
        block: Block,
        mode: Mode,
    ) -> BoxFuture<'a, io::Result<Link>>;
}
