//! Hadoop's RPC. Each input gets a new server, whose namespace is in memory.

use std::future::pending;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use bytes::BytesMut;
use metafs_frontend::security::Security;
use metafs_memory_backend::MemoryBackend;
use metafs_namespace::{Format, MemoryRows, Settings, View, path};
use metafs_ports::{Capacity, Connections};
use metafs_rpc::proto::common::rpc_sasl_proto::{SaslAuth, SaslState};
use metafs_rpc::proto::common::{IpcConnectionContextProto, RpcSaslProto, UserInformationProto};
use metafs_rpc::{Limits, RpcMetrics, RpcServer, serve, serve_datanodes, wire};
use prost::Message as _;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use crate::namespace::imported;
use crate::{Target, choice, choose, samples};

const CLIENT_ID: [u8; 16] = [9; 16];
const CLIENT_PROTOCOL: &str = "org.apache.hadoop.hdfs.protocol.ClientProtocol";
/// Some calls wait for events.
const TIMEOUT: Duration = Duration::from_millis(300);

fn sample() -> anyhow::Result<MemoryRows> {
    imported(&std::fs::read(samples().join(format!("format-{}/export.bin", Format::NEWEST)))?)
}

struct Server {
    for_clients: SocketAddr,
    for_datanodes: SocketAddr,
    _runtime: Runtime,
}

impl Server {
    fn start(rows: MemoryRows) -> anyhow::Result<Self> {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let backend = MemoryBackend::secure(Security::default());
        backend.set_rows(rows);
        let server = RpcServer::new(Arc::new(backend), Limits::default(), RpcMetrics::default());
        let listen = || runtime.block_on(TcpListener::bind("127.0.0.1:0"));
        let clients = listen()?;
        let datanodes = listen()?;
        let for_clients = clients.local_addr()?;
        let for_datanodes = datanodes.local_addr()?;
        let room = || Connections::new(Capacity { connections: 100, memory: 256 << 20 });
        runtime.spawn(serve(clients, room(), server.clone(), Box::pin(pending())));
        runtime.spawn(serve_datanodes(datanodes, room(), server, Box::pin(pending())));
        Ok(Self { for_clients, for_datanodes, _runtime: runtime })
    }
}

fn send(address: SocketAddr, bytes: &[u8]) -> anyhow::Result<TcpStream> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(bytes)?;
    Ok(stream)
}

/// All that the superuser sends for one call on a new connection.
fn session(protocol: &str, method: &str, request: &[u8]) -> BytesMut {
    let user = UserInformationProto { effective_user: Some("hdfs".into()), real_user: None };
    let context =
        IpcConnectionContextProto { user_info: Some(user), protocol: Some(protocol.into()) };
    let header = |call| wire::call_header(&CLIENT_ID, call, 0);
    let mut out = BytesMut::from(&wire::connection_header()[..]);
    wire::put_request(&mut out, &header(wire::CONTEXT_CALL), &[&context.encode_to_vec()]);
    wire::put_request(&mut out, &header(wire::PING_CALL), &[]);
    wire::put_call(&mut out, &header(0), protocol, method, request);
    out
}

/// A request whose first fields are these texts.
fn texts(texts: &[&String]) -> Vec<u8> {
    let mut out = Vec::new();
    (1..).zip(texts).for_each(|(tag, text)| prost::encoding::string::encode(tag, text, &mut out));
    out
}

/// An input is all that a client sends.
pub struct Frames {
    rows: MemoryRows,
}

impl Frames {
    pub fn new() -> anyhow::Result<Self> {
        Ok(Self { rows: crate::namespace::empty()? })
    }
}

impl Target for Frames {
    fn seeds(&self) -> Vec<Vec<u8>> {
        let mut sasl = BytesMut::from(&wire::MAGIC[..]);
        sasl.extend([wire::VERSION, 0, wire::AUTH_SASL]);
        let method = "TOKEN".into();
        let mechanism = "DIGEST-MD5".into();
        let auths = vec![SaslAuth { method, mechanism, ..SaslAuth::default() }];
        for state in [SaslState::Negotiate, SaslState::Initiate] {
            let state = state.into();
            let auths = auths.clone();
            let token = Some(b"a=b".into());
            let message = RpcSaslProto { state, auths, token, ..RpcSaslProto::default() };
            let header = wire::call_header(&CLIENT_ID, wire::SASL_CALL, -1);
            wire::put_request(&mut sasl, &header, &[&message.encode_to_vec()]);
        }
        let plain = session(CLIENT_PROTOCOL, "getFileInfo", &texts(&[&"/".into()]));
        vec![plain.into(), sasl.into()]
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let server = Server::start(self.rows.clone())?;
        let mut stream = send(server.for_clients, input)?;
        stream.shutdown(Shutdown::Write)?;
        ensure!(stream.read_to_end(&mut Vec::new())? > 0, "no response");
        Ok(())
    }
}

/// An input has up to four calls. Each is a byte that chooses the method, and the request.
pub struct Calls {
    rows: MemoryRows,
    paths: Vec<String>,
    methods: Vec<(&'static str, &'static str)>,
}

impl Calls {
    /// Separates the calls. No text and no small number has this byte.
    const SEPARATOR: u8 = 0xfd;

    pub fn new() -> anyhow::Result<Self> {
        let rows = sample()?;
        let caller = Settings::default().caller("hdfs");
        let view = View::new(&rows)?;
        let mut paths = vec!["/".to_owned()];
        let mut next = 0;
        while let Some(top) = paths.get(next).cloned() {
            if view.find(&caller, &top)?.is_some_and(|inode| inode.is_directory()) {
                let entries =
                    view.list(&caller, &top, None, 8)?.into_iter().flat_map(|it| it.entries);
                paths.extend(entries.map(|entry| path::join(&top, &entry.name)));
            }
            next += 1;
        }
        drop(view);
        Ok(Self { rows, paths, methods: metafs_rpc::methods().collect() })
    }
}

impl Target for Calls {
    fn seeds(&self) -> Vec<Vec<u8>> {
        let mut paths = self.paths.iter().cycle();
        let mut seeds = Vec::new();
        for method in 0..self.methods.len() {
            for count in [0, 1, 1, 1, 2] {
                seeds.push(choice(method, &texts(&Vec::from_iter(paths.by_ref().take(count)))));
            }
        }
        seeds
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let server = Server::start(self.rows.clone())?;
        for call in input.splitn(4, |byte| *byte == Self::SEPARATOR) {
            let ((protocol, method), request) = choose(&self.methods, call)?;
            let is_datanode = protocol.contains("Datanode");
            let address = if is_datanode { server.for_datanodes } else { server.for_clients };
            send(address, &session(protocol, method, request))?.read_exact(&mut [0; 4])?;
        }
        Ok(())
    }
}
