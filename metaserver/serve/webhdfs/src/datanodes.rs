//! Redirects to DataNodes (`NamenodeWebHdfsMethods.redirectURI`).
//!
//! The DataNode then reads or writes the file as an `hdfs://` client, in the name of the user. So
//! any DataNode can serve any file. One with a replica saves a transfer.

use std::net::SocketAddr;
use std::time::Instant;

use metafs_auth::Identity;
use metafs_datanodes::storage_types::Fallback;
use metafs_datanodes::{Registration, placement};
use metafs_frontend::{check_reported, has_datanodes};
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::striping::block_number;
use metafs_namespace::{ErrorKind, FsError};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::auth::routes::PREFIX;
use crate::error::WebHdfsError;
use crate::opened::{OpenedFile, path_for_datanode};
use crate::ops::Op;
use crate::redirect;
use crate::request::{Call, Outcome};

/// The parameters that a DataNode gets as the client has sent them.
const FORWARDED: [&str; 8] = [
    "buffersize",
    "createflag",
    "createparent",
    "length",
    "offset",
    "overwrite",
    "permission",
    "unmaskedpermission",
];

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_');

/// Redirects to a DataNode with a replica of `block`, or to another one if only that is not
/// excluded.
///
/// `opened`: the file that the client reads.
pub(crate) async fn redirect_to_replica(
    call: &Call<'_>,
    block: &FileBlock,
    opened: Option<OpenedFile>,
) -> Result<Outcome, WebHdfsError> {
    // Until DataNodes have copied a block for a truncation, those of its source serve the client.
    let source = block.copy_of().map(FileBlock::committed);
    let (path, name) = (&call.path, block.block);
    let (datanodes, reads) = (call.backend().datanodes(), call.op != Op::Append);
    if datanodes.is_read_from_store(block, Instant::now())
        && (reads || datanodes.is_in_store(block))
    {
        match choose(call).filter(|datanode| !reads || !needs_relay(call, datanode)) {
            Some(datanode) => return redirect_to(call, &datanode, opened),
            None if reads => return redirect::to_object_relay(call, block_number(name.id), opened),
            None => {}
        }
    }
    let block_with_bytes = source.as_ref().unwrap_or(block);
    metafs_frontend::await_late_report(datanodes, block_with_bytes).await;
    let mut replicas = metafs_frontend::locate(datanodes, block_with_bytes, Instant::now());
    if replicas.is_empty() {
        if datanodes.awaits_first_report(name.id, Instant::now()) {
            check_reported(call.backend())?;
        }
        let message = format!("No live DataNode has the block {name} of {path}");
        if call.op == Op::Append && datanodes.awaits_holder_of(block, Instant::now()) {
            return Err(FsError::new(ErrorKind::Retriable, message).into());
        }
        return Err(WebHdfsError::io(message));
    }
    call.backend().datanodes().sort_for(call.position(), &mut replicas);
    let mut holders = replicas.iter().map(|replica| call.reachable(&replica.datanode.registration));
    let untried = holders.find(|datanode| !is_excluded(call, datanode)).or_else(|| choose(call));
    // A client never takes a name off its list, so one timeout must not rule a DataNode out. The
    // list grows with each attempt, which gives each holder its turn.
    let turn = call.params.get("excludedatanodes").map_or(0, |names| names.split(',').count());
    let again = || call.reachable(&replicas[turn % replicas.len()].datanode.registration);
    redirect_to(call, &untried.unwrap_or_else(again), opened)
}

/// Redirects to a DataNode near the client; `None`: there is none that the client can use.
pub(crate) fn redirect_to_any(call: &Call<'_>) -> Result<Option<Outcome>, WebHdfsError> {
    let datanode = has_datanodes(call.backend())?.then(|| choose(call)).flatten();
    datanode.map(|datanode| redirect_to(call, &datanode, None)).transpose()
}

fn choose(call: &Call<'_>) -> Option<Registration> {
    let (datanodes, now) = (call.backend().datanodes(), Instant::now());
    let writer = Some(call.position());
    let mut request = placement::Request { replicas: 1, writer, ..Default::default() };
    // This DataNode is only the client that writes or reads the blocks.
    request.types.fallback = Fallback::Any;
    let external = datanodes.external();
    let is_fit = |own: &Registration| !is_excluded(call, &call.reachable_in(&external, own));
    datanodes
        .choose_among(&request, is_fit, now)
        .pop()
        .map(|chosen| call.reachable(&chosen.datanode.registration))
}

/// Whether `excludedatanodes` has the host of a DataNode, alone or with one of its ports.
fn is_excluded(call: &Call<'_>, datanode: &Registration) -> bool {
    /// A client adds one name for each failed attempt.
    const MAX_NAMES: usize = 100;
    let Some(names) = call.params.get("excludedatanodes") else { return false };
    let ip = datanode.ip.to_string();
    let is_host = |host: &str| host == datanode.host_name || host.trim_matches(['[', ']']) == ip;
    let ports = [datanode.http_port, datanode.https_port, datanode.data_port];
    let is_port = |port: u32| ports.contains(&port);
    let is_address = |(host, port): (&str, &str)| is_host(host) && port.parse().is_ok_and(is_port);
    let mut names = names.split(',').take(MAX_NAMES).map(str::trim);
    names.any(|name| is_host(name) || name.rsplit_once(':').is_some_and(is_address))
}

fn web_port(call: &Call<'_>, datanode: &Registration) -> u32 {
    if call.origin.is_tls { datanode.https_port } else { datanode.http_port }
}

/// Whether a server must take the place of a DataNode for this client.
fn needs_relay(call: &Call<'_>, datanode: &Registration) -> bool {
    // A DataNode without Kerberos ignores tokens.
    let has_token = call.tokens.is_some() && call.backend().security().kerberos.is_some();
    call.server.limits.relay_contents
        || call.origin.sender.is_some() && !has_token
        || web_port(call, datanode) == 0 && (call.origin.may_be_relayed() || call.is_outside())
}

fn redirect_to(
    call: &Call<'_>,
    datanode: &Registration,
    opened: Option<OpenedFile>,
) -> Result<Outcome, WebHdfsError> {
    if needs_relay(call, datanode) {
        return redirect::to_relay(call, opened);
    }
    let (port, tokens) = (web_port(call, datanode), call.tokens.as_ref());
    let (scheme, authority) = (call.origin.scheme(), authority(datanode, port));
    let path = path_for_datanode(call, opened);
    let (path, op) = (utf8_percent_encode(&path, ENCODED), call.op.name());
    let mut location = format!("{scheme}://{authority}{PREFIX}{path}?op={op}");
    let mut add = |name: &str, value: &str| {
        location.extend(["&", name, "="]);
        location.extend(utf8_percent_encode(value, ENCODED));
    };
    let Identity { user, real_user, .. } = call.identity;
    match (tokens, real_user) {
        (Some(tokens), _) => add("delegation", &tokens.datanode),
        (None, None) => add("user.name", user),
        (None, Some(real_user)) => {
            add("user.name", real_user);
            add("doas", user);
        }
    }
    add("namenoderpcaddress", &rpc_name(&call.settings.nameservice, call.server.limits.ports));
    if call.op == Op::Create {
        // The DataNode would use its own defaults, not those of the cluster.
        let options = crate::write::create_options(call)?;
        add("replication", &options.replication.to_string());
        add("blocksize", &options.block_size.to_string());
    }
    for name in FORWARDED {
        if let Some(value) = call.params.get(name) {
            add(name, value);
        }
    }
    redirect::redirect_to(call, location)
}

/// Returns the name of the cluster for hdfs://. In `metaserver dev`, the nameservice is no logical
/// name, but the address of WebHDFS.
fn rpc_name(nameservice: &str, (web_port, rpc_port): (u16, u16)) -> String {
    match nameservice.rsplit_once(':') {
        Some((host, port)) if port.parse() == Ok(web_port) => format!("{host}:{rpc_port}"),
        _ => nameservice.to_owned(),
    }
}

/// Returns the HTTP address of a DataNode, with its IP address if its name does not fit into a URL.
fn authority(datanode: &Registration, port: u32) -> String {
    let name = &datanode.host_name;
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-');
    match !name.is_empty() && name.bytes().all(is_valid) {
        true => format!("{name}:{port}"),
        false => SocketAddr::new(datanode.ip, u16::try_from(port).unwrap_or(0)).to_string(),
    }
}
