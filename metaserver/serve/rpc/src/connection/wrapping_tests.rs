//! Wrapped reports that exceed the shared memory. A real DataNode would need a KDC.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use metafs_ports::port::{self, Handler, Port};
use metafs_ports::{Capacity, Connection, Connections, PortMetrics};
use metafs_sasl::{Layer, Protection, digest};
use prost::Message as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;

use super::input::Input;
use super::stream::Stream;
use super::wrapping::Wrapping;
use crate::proto::common::RpcSaslProto;
use crate::proto::common::rpc_sasl_proto::SaslState;
use crate::wire;

const SHARED: usize = 1 << 20;

struct HandOver(mpsc::Sender<(TcpStream, Connection)>);

impl Handler for HandOver {
    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        connection: Connection,
        _: CancellationToken,
    ) {
        self.0.send((stream, connection)).await.unwrap();
    }
}

/// Returns the layers of a client and its server.
fn layers() -> (Layer, Layer) {
    let protection = [Protection::Integrity];
    let server = digest::Server::new("", "default", &protection);
    let (client, response) =
        digest::Client::respond("", "default", &protection, "u", b"p", &server.challenge())
            .unwrap();
    let (last, layer) = server.read(&response).unwrap().verify(b"p").unwrap();
    (client.finish(&last).unwrap().unwrap(), layer.unwrap())
}

/// Sends a piece of `size` bytes and reads it. Only a DataNode has `turns`.
async fn receive(size: usize, turns: Option<&Arc<Semaphore>>) -> Result<Stream, io::ErrorKind> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let port = Port {
        connections: Connections::new(Capacity { connections: 10, memory: SHARED }),
        metrics: PortMetrics::default(),
        peer_timeout: Duration::from_secs(60),
        grace: Duration::ZERO,
    };
    let (sender, mut accepted) = mpsc::channel(1);
    tokio::spawn(port::serve(listener, port, Arc::new(HandOver(sender)), pending()));
    let (socket, connection) = accepted.recv().await.unwrap();

    let (mut sending, receiving) = layers();
    let token = Some(sending.wrap(&vec![7; size]).unwrap());
    let message = RpcSaslProto { state: SaslState::Wrap.into(), token, ..Default::default() };
    let (mut frame, header) = (BytesMut::new(), wire::call_header(&[], wire::SASL_CALL, -1));
    wire::put_request(&mut frame, &header, &[&message.encode_to_vec()]);
    tokio::spawn(async move { client.write_all(&frame).await });

    let reservation = || connection.client().reservation();
    let mut wrapping = Wrapping::new(receiving, false, Input::new(0), reservation());
    match turns {
        Some(turns) => wrapping.accept_reports(size, turns.clone()),
        None => wrapping.set_max_request(size),
    }
    let mut stream = Stream { socket, wrapping: Some(Box::new(wrapping)) };
    let mut read = vec![stream.read_u8().await.map_err(|error| error.kind())?; size];
    assert!(reservation().try_resize(SHARED), "the call can have all of the shared memory");
    stream.read_exact(&mut read[1..]).await.unwrap();
    assert!(read == vec![7; size]);
    Ok(stream)
}

#[tokio::test]
async fn reports_that_exceed_the_shared_memory_are_unwrapped_in_turns() {
    let (turns, refused) = (Arc::new(Semaphore::new(1)), Some(io::ErrorKind::OutOfMemory));
    let _open = receive(SHARED * 7 / 4, Some(&turns)).await.unwrap();
    let _next = receive(SHARED / 2, Some(&turns)).await.unwrap();
    assert_eq!(receive(SHARED / 2, None).await.err(), refused);
    assert_eq!(receive(SHARED * 2, Some(&turns)).await.err(), refused);
    let _taken = turns.try_acquire().unwrap();
    assert_eq!(receive(SHARED / 2, Some(&turns)).await.err(), refused);
}
