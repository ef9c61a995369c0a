//! A connection to a DataNode, for one operation on one replica.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use metafs_datanodes::{Datanodes, Location};
use metafs_hadoop_proto::hdfs::{
    BaseHeaderProto, BlockOpResponseProto, ClientOperationHeaderProto, Status,
};
use metafs_namespace::blocks::Block;
use prost::Message;
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::time::timeout;

use super::client::extended;
use super::framing::{VERSION, read_message};
use super::{BlockAccess, Mode, Stream};
use crate::Backend;

/// Time for one step of a DataNode. The client waits for 60 s, which leaves time for another one.
const TIMEOUT: Duration = Duration::from_secs(25);

/// Connects to DataNodes in the name of a user, whose permission the caller has checked.
#[derive(Clone)]
pub struct Connector {
    pub backend: Arc<dyn Backend>,
    pub user: String,
    /// The id of the block pool.
    pub pool: String,
}

impl Connector {
    pub(super) fn datanodes(&self) -> &Datanodes {
        self.backend.datanodes()
    }

    pub async fn connect(&self, location: &Location, block: Block, mode: Mode) -> io::Result<Link> {
        // Again for each block, because the keys change.
        let access = BlockAccess::of(&*self.backend).map_err(io::Error::other)?;
        let token = access.token(&self.user, &self.pool, block.id, mode);
        let stream = access.connect(&location.datanode.registration, &self.pool, &token).await?;
        let block = extended(&self.pool, block);
        let header = BaseHeaderProto { block, token: Some(token), trace_info: None };
        Ok(Link { stream: BufReader::new(stream), header })
    }
}

/// A connection for one operation on one replica.
pub struct Link {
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
pub async fn step<T>(
    location: &Location,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, String> {
    let result = timeout(TIMEOUT, work).await.unwrap_or_else(|late| Err(late.into()));
    result.map_err(|error| format!("{}: {error}", location.datanode.registration.host_name))
}
