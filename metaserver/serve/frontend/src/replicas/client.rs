//! Connects to the DataNodes of a block, with the token and the protection that they expect.

use std::io;
use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::Duration;

use metafs_datanodes::{Location, Registration};
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::Link;
use metafs_hadoop_client::visible_length;
use metafs_hadoop_proto::hdfs::ExtendedBlockProto;
use metafs_load::Gate;
use metafs_namespace::blocks::Block;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::access::BlockAccess;

/// Limits the questions about lengths of this process, and so their file descriptors.
static QUESTIONS: LazyLock<Gate> = LazyLock::new(|| Gate::new(32));

/// Time for one DataNode to tell a length, and the number of DataNodes that are asked.
const QUESTION_TIMEOUT: Duration = Duration::from_secs(4);
pub(super) const MAX_ASKED: usize = 3;

impl BlockAccess {
    /// Connects to the DataNode of a replica. The caller limits the time.
    pub(super) async fn connect(
        &self,
        user: &str,
        pool: &str,
        block: Block,
        location: &Location,
        mode: Mode,
    ) -> io::Result<Link> {
        let Registration { ip, data_port, .. } = location.datanode.registration;
        self.connect_at(user, pool, block, (ip, data_port), mode).await
    }

    /// Connects to the data port of a DataNode. The caller limits the time.
    pub async fn connect_at(
        &self,
        user: &str,
        pool: &str,
        block: Block,
        (ip, data_port): (IpAddr, u32),
        mode: Mode,
    ) -> io::Result<Link> {
        let token = self.token(user, pool, block.id, mode);
        let sasl = self.credentials(data_port, pool, &token);
        Link::open(dial(ip, data_port).await?, sasl, extended(pool, block), token).await
    }

    /// See [`visible_length::ask`].
    pub(super) async fn ask_length(
        &self,
        user: &str,
        pool: &str,
        block: Block,
        location: &Location,
    ) -> io::Result<u64> {
        let Registration { ip, rpc_port, .. } = location.datanode.registration;
        let token = self.token(user, pool, block.id, Mode::Read);
        visible_length::ask(dial(ip, rpc_port).await?, extended(pool, block), &token).await
    }

    /// Returns how much of a block its writer has flushed.
    pub async fn visible_length(
        &self,
        user: &str,
        pool: &str,
        block: Block,
        locations: &[Location],
    ) -> io::Result<u64> {
        // Until the writer has built its pipeline, no DataNode has a replica.
        let mut result = Ok(block.length);
        for datanode in locations.iter().take(MAX_ASKED) {
            let Registration { ip, rpc_port, .. } = datanode.datanode.registration;
            let question = Box::pin(async {
                let _permit = QUESTIONS.enter().await;
                self.ask_length(user, pool, block, datanode).await
            });
            match timeout(QUESTION_TIMEOUT, question).await.unwrap_or_else(|late| Err(late.into()))
            {
                Ok(length) => return Ok(length),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    result = Err(io::Error::other(format!("port {rpc_port} of {ip}: {error}")));
                }
            }
        }
        result
    }
}

async fn dial(ip: IpAddr, port: u32) -> io::Result<TcpStream> {
    let port = u16::try_from(port).map_err(io::Error::other)?;
    let stream = TcpStream::connect((ip, port)).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

fn extended(pool: &str, block: Block) -> ExtendedBlockProto {
    ExtendedBlockProto {
        pool_id: pool.to_owned(),
        block_id: block.id,
        generation_stamp: block.generation_stamp,
        num_bytes: Some(block.length),
    }
}
