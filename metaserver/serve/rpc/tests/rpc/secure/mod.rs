//! A secure server whose clients have tokens. The tests with a KDC are in `e2e`.

mod authentication;
mod callers;
mod memory;
mod names;
mod wrapping;

use std::io;
use std::sync::{Arc, Once};
use std::time::{Duration, Instant};

use base64::prelude::*;
use futures::executor::block_on;
use futures::future::BoxFuture;
use metafs_auth::{AuthMethod, Identity, Token, tokens};
use metafs_frontend::security::{Security, ServiceAccounts};
use metafs_memory_backend::MemoryBackend;
use metafs_namespace::{FsError, Op, Settings};
use metafs_ports::Capacity;
use metafs_rpc::proto::common::RpcSaslProto;
use metafs_rpc::proto::common::rpc_sasl_proto::SaslState;
use metafs_rpc::proto::hdfs::{GetFileInfoRequestProto, GetFileInfoResponseProto};
use metafs_rpc::{Limits, wire};
use metafs_sasl::{Protection, digest};
use parking_lot::Mutex;

use crate::common::{Client, Response, Server, sasl_frame, start_backend};

const ALL: [Protection; 3] =
    [Protection::Authentication, Protection::Integrity, Protection::Privacy];

/// Turns authentication on.
pub struct Accounts;

impl ServiceAccounts for Accounts {
    fn user_of<'a>(
        &'a self,
        _: &'a str,
        _: std::net::IpAddr,
    ) -> BoxFuture<'a, Result<String, FsError>> {
        unreachable!("RPC takes no token of a ServiceAccount")
    }
}

/// The audit log of all tests.
static LOG: Mutex<String> = Mutex::new(String::new());

struct LogWriter;

impl io::Write for LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        LOG.lock().push_str(&String::from_utf8_lossy(line));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Waits until the log has exactly `count` denials of `ugi`, whose user must be the test's own.
#[track_caller]
fn await_denials(ugi: &str, count: usize) {
    let (line, start) = (format!("allowed=false\tugi={ugi}"), Instant::now());
    let found = || LOG.lock().matches(&line).count();
    while found() < count && start.elapsed() < Duration::from_secs(10) {
        std::thread::sleep(Duration::from_millis(2));
    }
    assert_eq!(found(), count, "denials of {ugi}");
}

fn start(protection: &[Protection]) -> Server {
    start_with(protection, Limits { max_frame: 256 << 10, ..Limits::default() })
}

fn start_with(protection: &[Protection], limits: Limits) -> Server {
    static LOGGING: Once = Once::new();
    LOGGING.call_once(|| {
        tracing_subscriber::fmt().with_env_filter("audit=info").with_writer(|| LogWriter).init();
    });
    let backend = MemoryBackend::secure(Security {
        service_accounts: Some(Arc::new(Accounts)),
        protection: protection.to_vec(),
        ..Security::default()
    });
    let settings = Settings { nameservice: "demo".into(), audit_log: true, ..Settings::default() };
    backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    start_backend(backend, limits, Capacity { connections: 1000, memory: 64 << 20 }, 2)
}

fn token(server: &Server, user: &str) -> Token {
    let identity = Identity::new(AuthMethod::ServiceAccount, user, None);
    block_on(tokens::issue(&*server.backend, &identity, user)).unwrap()
}

/// Connects, and announces SASL.
fn connect(server: &Server) -> Client {
    let mut client = Client::connect(server);
    client.stream.set_nodelay(true).unwrap();
    client.send(&[&wire::MAGIC[..], &[wire::VERSION, 0, wire::AUTH_SASL]].concat());
    client
}

fn exchange(client: &mut Client, state: SaslState, message: RpcSaslProto) -> Response {
    client.send(&sasl_frame(&RpcSaslProto { state: state.into(), ..message }));
    client.receive().unwrap()
}

/// Authenticates with `protection`, even if the server does not offer it. Sends no context.
fn log_in(
    server: &Server,
    token: &Token,
    protection: Protection,
) -> Result<Client, (String, String)> {
    let mut client = connect(server);
    let mut offer: RpcSaslProto =
        exchange(&mut client, SaslState::Negotiate, RpcSaslProto::default()).message();
    let challenge = String::from_utf8(offer.auths[0].challenge.take().unwrap()).unwrap();
    let challenge = challenge.replace("qop=\"", "qop=\"auth,auth-int,").into_bytes();
    let [user, password] = [&token.identifier, &token.password].map(|b| BASE64_STANDARD.encode(b));
    let (digest, response) = digest::Client::respond(
        "",
        "default",
        &[protection],
        &user,
        password.as_bytes(),
        &challenge,
    )
    .unwrap();
    offer.token = Some(response);
    let response = exchange(&mut client, SaslState::Initiate, offer);
    if response.body.is_none() {
        assert_closed(&mut client);
        return Err(response.exception());
    }
    client.layer = digest.finish(response.message::<RpcSaslProto>().token()).unwrap();
    Ok(client)
}

pub fn client(server: &Server, user: &str, protection: Protection) -> Client {
    let mut client = log_in(server, &token(server, user), protection).unwrap();
    client.send_context(user);
    client
}

fn root() -> GetFileInfoRequestProto {
    GetFileInfoRequestProto { src: "/".into() }
}

#[track_caller]
fn assert_works(client: &mut Client) {
    assert!(client.call("getFileInfo", &root()).message::<GetFileInfoResponseProto>().fs.is_some());
}

#[track_caller]
fn assert_closed(client: &mut Client) {
    let read = io::Read::read(&mut client.stream, &mut [0]).map_err(|error| error.kind());
    assert!(matches!(read, Ok(0) | Err(io::ErrorKind::ConnectionReset)), "{read:?}");
}
