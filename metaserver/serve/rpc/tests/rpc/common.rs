//! A test server and a simple client.

use std::collections::VecDeque;
use std::future::pending;
use std::io::{Read, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use metafs_memory_backend::MemoryBackend;
use metafs_namespace::{Op, Settings};
use metafs_ports::{Capacity, Connections};
use metafs_rpc::proto::common::rpc_response_header_proto::RpcStatusProto as Status;
use metafs_rpc::proto::common::rpc_sasl_proto::SaslState;
use metafs_rpc::proto::common::{
    IpcConnectionContextProto, RpcRequestHeaderProto, RpcResponseHeaderProto, RpcSaslProto,
    UserInformationProto,
};
use metafs_rpc::{Limits, RpcMetrics, RpcServer, serve, serve_datanodes, wire};
use metafs_sasl::Layer;
use prometheus_client::registry::Registry;
use prost::Message;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

pub const CLIENT: &str = "org.apache.hadoop.hdfs.protocol.ClientProtocol";
pub const HA: &str = "org.apache.hadoop.ha.HAServiceProtocol";

/// A running server. It stops when it is dropped.
pub struct Server {
    pub addr: SocketAddr,
    /// The port for DataNodes.
    pub datanode_addr: SocketAddr,
    pub backend: Arc<MemoryBackend>,
    pub load: Arc<metafs_load::Load>,
    metrics: RpcMetrics,
    stop: Option<oneshot::Sender<()>>,
    runtime: Option<Runtime>,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.stop.take().map(|stop| stop.send(()));
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(Duration::from_secs(5));
        }
    }
}

impl Server {
    /// Runs a task on the server's threads.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime.as_ref().unwrap().spawn(task);
    }

    /// Starts another frontend for the same namespace, which has nothing in its memory.
    pub fn restarted(&self) -> Self {
        let capacity = Capacity { connections: 1000, memory: 64 << 20 };
        start_backend(self.backend.clone(), limits(), capacity, 2)
    }

    /// Waits until `count` calls are in progress, for at most ten seconds.
    pub fn wait_for_calls(&self, count: usize) {
        let mut registry = Registry::default();
        self.metrics.register(&mut registry);
        let expected = format!("metafs_rpc_in_flight {count}\n");
        let start = Instant::now();
        loop {
            let mut text = String::new();
            prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
            if text.contains(&expected) {
                return;
            }
            assert!(
                start.elapsed() < Duration::from_secs(10),
                "expected {count} calls in progress: {text}"
            );
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

/// Limits with the default timeouts, so that a slow test machine does not look like a slow client.
pub fn limits() -> Limits {
    Limits { max_frame: 64 << 10, ..Limits::default() }
}

pub fn start_with(limits: Limits) -> Server {
    start_with_capacity(limits, Capacity { connections: 1000, memory: 64 << 20 })
}

pub fn start_with_capacity(limits: Limits, capacity: Capacity) -> Server {
    start_with_threads(limits, capacity, 2)
}

pub fn start_with_threads(limits: Limits, capacity: Capacity, threads: usize) -> Server {
    start_backend(MemoryBackend::default(), limits, capacity, threads)
}

pub fn start_backend(
    backend: impl Into<Arc<MemoryBackend>>,
    limits: Limits,
    capacity: Capacity,
    threads: usize,
) -> Server {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(threads)
        .enable_all()
        .build()
        .unwrap();
    let backend: Arc<MemoryBackend> = backend.into();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let addr = listener.local_addr().unwrap();
    let (stop, stopped) = oneshot::channel::<()>();
    let metrics = RpcMetrics::default();
    let server = RpcServer::new(backend.clone(), limits, metrics.clone());
    let second = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let datanode_addr = second.local_addr().unwrap();
    runtime.spawn(serve_datanodes(
        second,
        Connections::new(capacity),
        server.clone(),
        Box::pin(pending()),
    ));
    let connections = Connections::new(capacity);
    let load = connections.load().clone();
    runtime.spawn(serve(
        listener,
        connections,
        server,
        Box::pin(async move {
            let _ = stopped.await;
        }),
    ));
    Server { addr, datanode_addr, backend, load, metrics, stop: Some(stop), runtime: Some(runtime) }
}

/// Starts a server of a formed cluster, whose superuser is `hdfs`.
pub fn start() -> Server {
    let server = start_with(limits());
    server
        .backend
        .apply(Op::SetSettings(Box::new(Settings {
            nameservice: "demo".into(),
            ..Settings::default()
        })))
        .unwrap();
    server
}

#[derive(Debug)]
pub struct Response {
    pub header: RpcResponseHeaderProto,
    pub body: Option<Bytes>,
}

impl Response {
    #[track_caller]
    pub fn message<M: Message + Default>(&self) -> M {
        assert_eq!(self.header.status(), Status::Success, "{:?}", self.header);
        M::decode(self.body.clone().unwrap()).unwrap()
    }

    /// Returns the simple class name and the message of the exception.
    #[track_caller]
    pub fn exception(&self) -> (String, String) {
        assert_ne!(self.header.status(), Status::Success, "{:?}", self.body);
        let class = self.header.exception_class_name.clone().unwrap();
        let name = class.rsplit(['.', '$']).next().unwrap().to_owned();
        (name, self.header.error_msg.clone().unwrap())
    }
}

pub struct Client {
    pub stream: TcpStream,
    pub id: [u8; 16],
    /// The id of the last call.
    pub last_call: i32,
    /// The state id to send with calls.
    pub state_id: Option<i64>,
    /// Wraps all messages, once SASL has agreed on that.
    pub layer: Option<Layer>,
    unwrapped: VecDeque<u8>,
}

impl Client {
    /// Connects without a handshake.
    pub fn connect(server: &Server) -> Self {
        Self::connect_to(server.addr)
    }

    pub fn connect_to(addr: SocketAddr) -> Self {
        let stream = TcpStream::connect(addr).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        Self {
            stream,
            id: unique_id(),
            last_call: 0,
            state_id: None,
            layer: None,
            unwrapped: VecDeque::new(),
        }
    }

    /// Connects as `user`.
    pub fn new(server: &Server, user: &str) -> Self {
        let mut client = Self::connect(server);
        client.send(&wire::connection_header());
        client.send_context(user);
        client
    }

    pub fn send_context(&mut self, user: &str) {
        self.send_context_via(user, None);
    }

    pub fn send_context_via(&mut self, user: &str, real_user: Option<&str>) {
        let context = IpcConnectionContextProto {
            user_info: Some(UserInformationProto {
                effective_user: Some(user.to_owned()),
                real_user: real_user.map(Into::into),
            }),
            protocol: Some(CLIENT.to_owned()),
        };
        let header = wire::call_header(&self.id, wire::CONTEXT_CALL, -1);
        self.send_request(&header, &[&context.encode_to_vec()]);
    }

    pub fn send(&mut self, bytes: &[u8]) {
        let wrapped = self.layer.as_mut().map(|layer| wrap(layer, bytes));
        self.stream.write_all(wrapped.as_deref().unwrap_or(bytes)).unwrap();
    }

    pub fn send_request(&mut self, header: &RpcRequestHeaderProto, parts: &[&[u8]]) {
        let mut out = BytesMut::new();
        wire::put_request(&mut out, header, parts);
        self.send(&out);
    }

    /// Sends a call without waiting for its response. Returns the id of the call.
    pub fn send_call(&mut self, protocol: &str, method: &str, request: &impl Message) -> i32 {
        self.last_call += 1;
        let mut header = wire::call_header(&self.id, self.last_call, 0);
        header.state_id = self.state_id;
        let mut out = BytesMut::new();
        wire::put_call(&mut out, &header, protocol, method, &request.encode_to_vec());
        self.send(&out);
        self.last_call
    }

    /// Receives the next response. `None`: the server closed the connection.
    pub fn receive(&mut self) -> Option<Response> {
        let Some(layer) = &mut self.layer else { return read_response(&mut self.stream) };
        if self.unwrapped.is_empty() {
            let piece: RpcSaslProto = read_response(&mut self.stream)?.message();
            self.unwrapped = layer.unwrap(piece.token()).unwrap().into();
        }
        read_response(&mut self.unwrapped)
    }

    #[track_caller]
    pub fn call_protocol(
        &mut self,
        protocol: &str,
        method: &str,
        request: &impl Message,
    ) -> Response {
        let call = self.send_call(protocol, method, request);
        let response = self.receive().expect("a response");
        assert_eq!(response.header.call_id, call.cast_unsigned());
        assert_eq!(response.header.client_id.as_deref(), Some(&self.id[..]));
        assert!(response.header.state_id.is_some(), "every response has a state id");
        response
    }

    #[track_caller]
    pub fn call(&mut self, method: &str, request: &impl Message) -> Response {
        self.call_protocol(CLIENT, method, request)
    }
}

fn read_response(stream: &mut impl Read) -> Option<Response> {
    let mut length = [0; 4];
    if stream.read_exact(&mut length).is_err() {
        return None;
    }
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).unwrap();
    let mut frame = Bytes::from(frame);
    let header = wire::take_message(&mut frame).unwrap();
    let body = (!frame.is_empty()).then(|| wire::take(&mut frame).unwrap());
    Some(Response { header, body })
}

pub fn sasl_frame(message: &RpcSaslProto) -> BytesMut {
    let (mut out, header) = (BytesMut::new(), wire::call_header(&[], wire::SASL_CALL, -1));
    wire::put_request(&mut out, &header, &[&message.encode_to_vec()]);
    out
}

pub fn wrap(layer: &mut Layer, bytes: &[u8]) -> BytesMut {
    let token = Some(layer.wrap(bytes).unwrap());
    sasl_frame(&RpcSaslProto { state: SaslState::Wrap.into(), token, ..Default::default() })
}

fn unique_id() -> [u8; 16] {
    use std::sync::atomic::{AtomicU64, Ordering};
    static NEXT: AtomicU64 = AtomicU64::new(1);
    let mut id = [0; 16];
    id[..8].copy_from_slice(&NEXT.fetch_add(1, Ordering::Relaxed).to_be_bytes());
    id
}
