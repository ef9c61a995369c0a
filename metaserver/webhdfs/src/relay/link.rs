//! What a transfer needs from its server, and a connection to a DataNode.

use std::io;
use std::time::Duration;

use futures::future::BoxFuture;
use metafs_datanodes::{Datanodes, Location};
use metafs_frontend::data_transfer::framing::{VERSION, read_message};
use metafs_frontend::data_transfer::{Mode, Stream};
use metafs_hadoop_proto::hdfs::{
    BaseHeaderProto, BlockOpResponseProto, ClientOperationHeaderProto, Status,
};
use metafs_namespace::blocks::Block;
use metafs_namespace::reply::FileEnd;
use metafs_namespace::{FsError, Mutation, Reply};
use prost::Message;
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::time::timeout;

/// Time for one step of a DataNode. The client waits for 60 s, which leaves time for another one.
const TIMEOUT: Duration = Duration::from_secs(25);

/// The cluster, for the user of one request. A server that no longer leads relays to the leader.
pub(super) trait Cluster: Send + Sync {
    fn datanodes(&self) -> &Datanodes;

    fn mutate(&self, mutation: Mutation) -> BoxFuture<'_, Result<Reply, FsError>>;

    fn file_end(&self, inode: u64) -> BoxFuture<'_, Result<Option<FileEnd>, FsError>>;

    fn connect<'a>(
        &'a self,
        location: &'a Location,
        block: Block,
        mode: Mode,
    ) -> BoxFuture<'a, io::Result<Link>>;
}

/// A connection for one operation on one replica.
pub(super) struct Link {
    pub stream: BufReader<Stream>,
    /// The block and its token.
    pub header: BaseHeaderProto,
}

impl Link {
    pub fn client_header(&self) -> ClientOperationHeaderProto {
        let (base_header, client_name) = (self.header.clone(), "metafs".to_owned());
        ClientOperationHeaderProto { base_header, client_name }
    }

    pub async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).await?;
        self.stream.flush().await
    }

    pub async fn call(
        &mut self,
        op: u8,
        request: impl Message,
    ) -> io::Result<BlockOpResponseProto> {
        let request = request.encode_length_delimited_to_vec();
        self.send(&[&VERSION[..], &[op], &request].concat()).await?;
        let response: BlockOpResponseProto = read_message(&mut self.stream).await?;
        if response.status != i32::from(Status::Success) {
            let (status, message) = (response.status, response.message());
            return Err(io::Error::other(format!("status {status}: {message}")));
        }
        Ok(response)
    }
}

/// Limits the time of a step, and names the DataNode in its error.
pub(super) async fn step<T>(
    location: &Location,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, String> {
    let result = timeout(TIMEOUT, work).await.unwrap_or_else(|late| Err(late.into()));
    result.map_err(|error| format!("{}: {error}", location.datanode.registration.host_name))
}
