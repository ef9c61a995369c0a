//! A connection to a DataNode, for one operation on one replica.

use std::io;

use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::{
    BaseHeaderProto, BlockOpResponseProto, ClientOperationHeaderProto, ExtendedBlockProto,
    OpBlockChecksumProto, OpBlockChecksumResponseProto, Status,
};
use metafs_sasl::Protection;
use prost::Message;
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::framing::{BLOCK_CHECKSUM, VERSION, read_message};
use super::handshake;
use super::protected::Protected;
use crate::credentials::Credentials;

/// A connection to the data port of a DataNode, after its handshake.
pub struct Link {
    pub(super) stream: BufReader<Protected<TcpStream>>,
    /// The block and its token.
    pub(super) header: BaseHeaderProto,
}

impl Link {
    /// `sasl` is what the client shows and accepts in its handshake; `None`: it needs none.
    pub async fn open(
        stream: TcpStream,
        sasl: Option<(Credentials, &[Protection])>,
        block: ExtendedBlockProto,
        token: TokenProto,
    ) -> io::Result<Self> {
        let explain = |error: io::Error| {
            let message = format!(
                "SASL has failed: {error}. DataNodes and servers must protect data transfer \
                 alike, and a DataNode that starts refuses SASL until it has registered"
            );
            io::Error::new(error.kind(), message)
        };
        let stream = match sasl {
            Some((credentials, protection)) => {
                let handshake = handshake::initiate(stream, &credentials, protection);
                Box::pin(handshake).await.map_err(explain)?
            }
            None => Protected::plain(stream),
        };
        let header = BaseHeaderProto { block, token: Some(token), trace_info: None };
        Ok(Self { stream: BufReader::new(stream), header })
    }

    /// Returns the MD5 of the replica's CRCs, which the DataNode computes.
    pub async fn checksum(mut self) -> io::Result<OpBlockChecksumResponseProto> {
        let header = self.header.clone();
        let request = OpBlockChecksumProto { header, block_checksum_options: None };
        let answer = self.call(BLOCK_CHECKSUM, request).await?.checksum_response;
        let answer = answer.filter(|answer| answer.block_checksum.len() == 16);
        answer.ok_or_else(|| io::Error::other("the answer has no checksum"))
    }

    pub(super) fn client_header(&self) -> ClientOperationHeaderProto {
        // Without a name the DataNode expects another DataNode, and acknowledges nothing.
        let (base_header, client_name) = (self.header.clone(), "metafs".to_owned());
        ClientOperationHeaderProto { base_header, client_name }
    }

    pub(super) async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).await?;
        self.stream.flush().await
    }

    pub(super) async fn request(&mut self, op: u8, request: impl Message) -> io::Result<()> {
        let request = request.encode_length_delimited_to_vec();
        self.send(&[&VERSION[..], &[op], &request].concat()).await
    }

    pub(super) async fn call(
        &mut self,
        op: u8,
        request: impl Message,
    ) -> io::Result<BlockOpResponseProto> {
        self.request(op, request).await?;
        let response: BlockOpResponseProto = read_message(&mut self.stream).await?;
        if response.status != i32::from(Status::Success) {
            let (status, message) = (response.status, response.message());
            return Err(io::Error::other(format!("status {status}: {message}")));
        }
        Ok(response)
    }
}
