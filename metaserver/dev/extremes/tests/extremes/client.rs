//! Sends requests as the ordinary user.

use std::net::SocketAddr;
use std::time::Duration;

use metafs_auth::Token;
use metafs_hadoop_client::rpc::{Connection, Login, Options, wire};
use metafs_rpc::proto::common::{RpcResponseHeaderProto, TokenProto};
use metafs_sasl::Protection;
use prost::Message as _;
use prost::bytes::BytesMut;
use tokio::net::TcpStream;

use crate::call::Answer;
use crate::server::USER;

const CLIENT_ID: [u8; 16] = [1; 16];
const TIMEOUT: Duration = Duration::from_secs(120);

pub fn token_message(token: &Token) -> TokenProto {
    let Token { identifier, password, kind, service } = token.clone();
    TokenProto { identifier, password, kind, service }
}

pub struct RpcClient {
    connection: Connection,
    calls: i32,
}

impl RpcClient {
    pub async fn connect(address: SocketAddr, token: &Token) -> Self {
        let (stream, token) = (TcpStream::connect(address).await.unwrap(), &token_message(token));
        let login = Login::Token { token, protection: &[Protection::Authentication] };
        let protocol = "org.apache.hadoop.hdfs.protocol.ClientProtocol";
        let connection = Connection::open(stream, Options::new(protocol, &CLIENT_ID, login)).await;
        Self { connection: connection.unwrap(), calls: 0 }
    }

    pub async fn call(&mut self, protocol: &str, method: &str, message: &[u8]) -> Answer {
        self.calls += 1;
        let (mut out, header) = (BytesMut::new(), wire::call_header(&CLIENT_ID, self.calls, 0));
        wire::put_call(&mut out, &header, protocol, method, message);
        self.connection.send_frames(&out).await.unwrap();
        let is_whole = |input: &[u8]| {
            input
                .split_first_chunk()
                .is_some_and(|(length, rest)| rest.len() == u32::from_be_bytes(*length) as usize)
        };
        while !is_whole(self.connection.input()) {
            tokio::time::timeout(TIMEOUT, self.connection.fill()).await.expect(method).unwrap();
        }
        let frame = self.connection.input().split();
        let header = RpcResponseHeaderProto::decode_length_delimited(&frame[4..]).unwrap();
        match &header.exception_class_name {
            Some(class) => Err(format!("{class}: {}", header.error_msg())),
            None => Ok(frame.len()),
        }
    }
}

pub struct HttpClient(reqwest::Client);

impl HttpClient {
    pub fn start() -> Self {
        let builder = metafs_tls::http_client().no_proxy();
        Self(builder.redirect(reqwest::redirect::Policy::none()).timeout(TIMEOUT).build().unwrap())
    }

    /// The methods that have a handler at `path`. Axum lists them in its answer to any other
    /// method, even to a caller without the key, so no handler runs.
    pub async fn methods(&self, address: SocketAddr, path: &str) -> Vec<String> {
        let response = self.0.patch(format!("http://{address}{path}")).send().await.unwrap();
        let allowed = response.headers().get("allow").map(|value| value.to_str().unwrap());
        allowed.into_iter().flat_map(|list| list.split(',')).map(str::to_owned).collect()
    }

    pub async fn call(&self, address: SocketAddr, method: &str, target: &str) -> Answer {
        let request = self.0.request(method.parse().unwrap(), format!("http://{address}{target}"));
        let request = request.bearer_auth(format!("account.{USER}")).header("x-xsrf-header", "1");
        let body = if target.contains("data=true") { "data" } else { "" };
        let response = request.body(body).send().await.map_err(|error| format!("{error:?}"))?;
        let (status, body) = (response.status(), response.bytes().await.unwrap());
        // fsck reports an error in its last lines.
        let has_failed = body.starts_with(b"FSCK") && !body.ends_with(b"HEALTHY\n");
        if has_failed || status.as_u16() >= 400 {
            return Err(format!("{status}: {}", String::from_utf8_lossy(&body)));
        }
        Ok(body.len())
    }
}
