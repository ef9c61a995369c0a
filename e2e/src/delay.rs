//! A TCP proxy that adds latency. It needs neither root nor the kernel's netem.
//!
//! It uses threads, because Tokio's timers round up to whole milliseconds.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::sync_channel;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// Forwards connections until this process exits. Only the bytes towards `server` are delayed.
pub fn forward(address: SocketAddr, server: SocketAddr, delay: Duration) -> io::Result<()> {
    let listener = TcpListener::bind(address)?;
    spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            spawn(move || serve(&client, &TcpStream::connect(server)?, delay));
        }
    });
    Ok(())
}

fn serve(mut client: &TcpStream, mut server: &TcpStream, delay: Duration) -> io::Result<()> {
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (queue, queued) = sync_channel::<(Instant, Vec<u8>)>(256);
    std::thread::scope(|scope| {
        scope.spawn(move || {
            let mut buffer = vec![0; 64 << 10];
            while let Ok(length @ 1..) = client.read(&mut buffer) {
                let _ = queue.send((Instant::now() + delay, buffer[..length].to_vec()));
            }
        });
        scope.spawn(move || {
            let _ = queued.into_iter().try_for_each(|(due, bytes)| {
                sleep(due.saturating_duration_since(Instant::now()));
                server.write_all(&bytes)
            });
            server.shutdown(Shutdown::Write)
        });
        let _ = io::copy(&mut server, &mut client);
        client.shutdown(Shutdown::Both)
    })
}
