//! Clients that write files of one block: create, addBlock and complete. No data flows.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::TIMEOUT;
use metafs_e2e::rpc::{Connection, Session, create_request};
use metafs_e2e::sasl::Login;
use metafs_rpc::proto::hdfs::{
    AddBlockRequestProto, AddBlockResponseProto, CompleteRequestProto, CompleteResponseProto,
    CreateRequestProto, CreateResponseProto, ExtendedBlockProto,
};
use tokio::time::Instant;

use super::datanodes::{DATANODES, DataNodes};
use super::load::{Outcome, Shared, Until, measure};
use super::target::Target;
use crate::user::USER;

/// Time between the reports of a block and each call of complete.
///
/// The NameNode does not wait for the reports, so a client that is too early must call again.
const REPORT_LEAD: Duration = Duration::from_millis(1);

/// Registers the DataNodes with all servers, and measures the clients.
pub async fn run(
    target: &Target,
    root: &str,
    clients: usize,
    until: Until,
) -> anyhow::Result<Outcome> {
    let datanodes = DataNodes::register(target).await?;
    let login = target.login(USER);
    write(target.active, login, &datanodes, root, clients, until, &target.pids()).await
}

/// Measures the clients of a server whose DataNodes are registered.
pub async fn write(
    server: SocketAddr,
    login: Option<Login>,
    datanodes: &DataNodes,
    root: &str,
    clients: usize,
    until: Until,
    pids: &[u32],
) -> anyhow::Result<Outcome> {
    let (shared, mut writers) = (Rc::new(Shared::default()), Vec::new());
    for number in 0..clients {
        // The login is not part of the measurement.
        let session = Session::new(USER).with_login(login.clone());
        let connection = Connection::open(&session, server).await?;
        let (root, datanodes, shared) = (root.to_owned(), datanodes.clone(), Rc::clone(&shared));
        writers.push(write_files(session, root, number, connection, datanodes, shared));
    }
    measure(writers, &shared, until, pids).await
}

/// Writes files until the load is stopped. Returns their number.
async fn write_files(
    mut session: Session,
    root: String,
    client: usize,
    mut connection: Connection,
    datanodes: DataNodes,
    shared: Rc<Shared>,
) -> anyhow::Result<u64> {
    let mut files = 0;
    while !shared.stop.get() {
        let (start, src) = (Instant::now(), format!("{root}/{client}/{files}"));
        let retried = write_file(&mut session, &mut connection, &datanodes, src, client).await?;
        shared.retried.set(shared.retried.get() + retried);
        shared.count(start);
        files += 1;
    }
    Ok(files)
}

/// Writes one file. Returns how often it has repeated complete.
pub async fn write_file(
    session: &mut Session,
    connection: &mut Connection,
    datanodes: &DataNodes,
    src: String,
    client: usize,
) -> anyhow::Result<u64> {
    let (start, mut retried) = (Instant::now(), 0);
    let create = CreateRequestProto { src, ..create_request(&format!("writer-{client}")) };
    let CreateResponseProto { fs } = connection.call(session, "create", &create).await??;
    let file_id = fs.context("create returned no status")?.file_id;

    let CreateRequestProto { src, client_name, .. } = create;
    let add = AddBlockRequestProto { src, client_name, file_id, ..Default::default() };
    let AddBlockResponseProto { block } = connection.call(session, "addBlock", &add).await??;
    ensure!(block.locs.len() == DATANODES as usize, "too few DataNodes in {block:?}");
    let last = ExtendedBlockProto { num_bytes: Some(512), ..block.b };
    datanodes.report(&last)?;

    let AddBlockRequestProto { src, client_name, .. } = add;
    let complete = CompleteRequestProto { src, client_name, last: Some(last), file_id };
    loop {
        tokio::time::sleep(REPORT_LEAD).await;
        let response = connection.call(session, "complete", &complete).await??;
        if let CompleteResponseProto { result: true } = response {
            return Ok(retried);
        }
        ensure!(start.elapsed() < TIMEOUT, "{} is not closed", complete.src);
        retried += 1;
    }
}
