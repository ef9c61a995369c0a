//! A client that retries what Hadoop's does: broken connections, StandbyException and
//! RetriableException.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use metafs_e2e::rpc::{CLIENT_PROTOCOL, Connection, Exception, Session};
use prost::Message;

/// A call fails after this time. By default, Hadoop's client tries for longer.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The successful calls of all clients.
#[derive(Default)]
pub struct Calls {
    /// With their retries.
    pub times: Vec<Duration>,
    pub retried: u64,
}

pub struct Client {
    /// The current one is first.
    servers: Vec<SocketAddr>,
    session: Session,
    connection: Option<Connection>,
    calls: Rc<RefCell<Calls>>,
}

impl Client {
    pub fn new(user: &str, servers: Vec<SocketAddr>, calls: Rc<RefCell<Calls>>) -> Self {
        let mut session = Session::new(user);
        (session.state_id, session.timeout) = (None, RETRY_TIMEOUT);
        Self { servers, session, connection: None, calls }
    }

    pub async fn call<A: Message + Default>(
        &mut self,
        method: &'static str,
        request: &impl Message,
    ) -> anyhow::Result<A> {
        let (start, id, mut retry) = (Instant::now(), self.session.new_call_id(), 0);
        let answer = loop {
            let (error, fails_over) = match self.attempt(id, retry, method, request).await {
                Ok(Ok(answer)) => break answer,
                Err(error) => (error, true),
                Ok(Err(error)) if error.name() == "StandbyException" => (error.into(), true),
                Ok(Err(error)) if error.name() == "RetriableException" => (error.into(), false),
                Ok(Err(error)) => return Err(error).context(method),
            };
            if start.elapsed() > RETRY_TIMEOUT {
                return Err(error.context(format!("{method} after {retry} retries")));
            }
            if fails_over {
                self.connection = None;
                self.servers.rotate_left(1);
            }
            retry += 1;
            tokio::time::sleep(RETRY_PAUSE).await;
        };
        let mut calls = self.calls.borrow_mut();
        calls.times.push(start.elapsed());
        calls.retried += u64::from(retry > 0);
        Ok(answer)
    }

    async fn attempt<A: Message + Default>(
        &mut self,
        id: i32,
        retry: i32,
        method: &str,
        request: &impl Message,
    ) -> anyhow::Result<Result<A, Exception>> {
        let Self { servers, session, connection, .. } = self;
        let connection = match connection {
            Some(connection) => connection,
            none => none.insert(Connection::open(session, servers[0]).await?),
        };
        connection.call_with_id(session, id, retry, CLIENT_PROTOCOL, method, request).await
    }
}
