//! The ports of a simulated server. With TLS, its admin API accepts nothing else.

use std::io;
use std::net::{IpAddr, SocketAddr};

use axum::Router;
use axum::serve::Listener;
use metafs_tls::{Stream, Tls};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

pub async fn serve(ip: IpAddr, admin: Router, health: Router, tls: Option<Tls>) -> JoinHandle<()> {
    let admin = axum::serve(AdminPort(TcpListener::bind((ip, 8031)).await.unwrap(), tls), admin);
    let health = axum::serve(TcpListener::bind((ip, 9872)).await.unwrap(), health);
    tokio::spawn(async move {
        tokio::try_join!(admin.into_future(), health.into_future()).unwrap();
    })
}

struct AdminPort(TcpListener, Option<Tls>);

impl Listener for AdminPort {
    type Io = Stream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Stream, SocketAddr) {
        loop {
            let (socket, peer) = Listener::accept(&mut self.0).await;
            let Some(tls) = &self.1 else { return (socket.into(), peer) };
            if let Some(stream) = tls.accept_member(socket).await.ok().filter(Stream::is_tls) {
                return (stream, peer);
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}
