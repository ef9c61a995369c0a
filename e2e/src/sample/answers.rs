//! Asks a server everything about the content of a sample, and compares answers.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{EventsFrom, EventsRequest};
use metafs_namespace::striping::GroupId;
use metafs_rpc::proto::hdfs::{
    BlockProto, GetBlockLocationsRequestProto, GetBlockLocationsResponseProto,
    ListOpenFilesRequestProto, ListOpenFilesResponseProto,
};
use serde_json::{Value, json};

use super::content::{BLOCKS, ROOTS, WITH_HOST};
use crate::cluster::{SUPERUSER, TIMEOUT};
use crate::http::Connection;
use crate::server::Server;
use crate::simulated_datanode::Reporter;
use crate::{sessions, webhdfs};

/// All that a server says about each path.
pub type Answers = BTreeMap<String, Value>;

pub async fn ask(server: &Server) -> anyhow::Result<Answers> {
    let mut client = webhdfs::Client::of(server.webhdfs_address(), SUPERUSER);
    let mut answers = walk(server, &ROOTS).await?;
    for (path, answer) in answers.iter_mut().filter(|(_, answer)| is_file(answer)) {
        if path.ends_with(WITH_HOST) {
            answer["writer"] = writer(server, path).await?;
        }
        if path.contains(BLOCKS) {
            answer["blocks"] = blocks(server, path).await?;
            answer["suspect"] = is_suspect(server, path).await?.into();
        } else {
            answer["content"] = client.open(path).await?.escape_ascii().to_string().into();
        }
    }
    Ok(answers)
}

pub(super) fn is_file(answer: &Value) -> bool {
    answer["FileStatus"]["type"] != "DIRECTORY"
}

/// Asks for the metadata of these trees, and of their snapshots.
pub(super) async fn walk(server: &Server, roots: &[&str]) -> anyhow::Result<Answers> {
    let mut client = webhdfs::Client::of(server.webhdfs_address(), SUPERUSER);
    let mut answers = Answers::new();
    let mut paths = Vec::from_iter(roots.iter().copied().map(String::from));
    while let Some(path) = paths.pop() {
        let mut answer = serde_json::Map::new();
        for op in ["GETFILESTATUS", "GETACLSTATUS", "GETXATTRS&encoding=hex", "GETCONTENTSUMMARY"] {
            let response = client.call("GET", &path, &format!("op={op}"), b"").await;
            let body = response.with_context(|| format!("{op} of {path}"))?.body;
            answer.append(&mut serde_json::from_slice(&body)?);
        }
        let (answer, dir) = (Value::Object(answer), path.trim_end_matches('/'));
        if answer["FileStatus"]["snapshotEnabled"] == true {
            let snapshots = client.list(&format!("{dir}/.snapshot")).await?;
            paths.extend(snapshots.iter().map(|entry| format!("{dir}/.snapshot/{}", entry.name)));
        }
        if !is_file(&answer) {
            let entries = client.list(&path).await?;
            paths.extend(entries.iter().map(|entry| format!("{dir}/{}", entry.name)));
        }
        answers.insert(path, answer);
    }
    Ok(answers)
}

/// The whole event log.
pub async fn events(server: &Server) -> anyhow::Result<Value> {
    let (mut from, mut all) = (EventsFrom::Oldest, Vec::new());
    loop {
        let page = server.admin().events(&EventsRequest { from, path: "/".into() }).await?;
        all.extend(page.events);
        if page.last.0 >= page.newest.0 {
            return Ok(json!(all));
        }
        from = EventsFrom::After(page.last);
    }
}

/// The client that has a file open, and its host.
async fn writer(server: &Server, path: &str) -> anyhow::Result<Value> {
    let request = ListOpenFilesRequestProto { path: Some("/".into()), ..Default::default() };
    let mut client = sessions::Client::new(&[server.rpc_address()]);
    let ListOpenFilesResponseProto { entries, .. } =
        client.call_active("listOpenFiles", &request).await?;
    let open = entries.into_iter().find(|entry| entry.path == path);
    Ok(json!(open.map(|open| [open.client_name, open.client_machine])))
}

/// Whether `fsck` says that a block of the file was cut back.
async fn is_suspect(server: &Server, path: &str) -> anyhow::Result<bool> {
    let request = format!("GET /fsck?ugi={SUPERUSER}&path={path} HTTP/1.1\r\nHost: sample\r\n\r\n");
    let mut connection = Connection::open(server.webhdfs_address(), TIMEOUT).await?;
    Ok(connection.call(request.as_bytes()).await?.text().contains("SUSPECT"))
}

pub(super) async fn blocks(server: &Server, path: &str) -> anyhow::Result<Value> {
    let request = GetBlockLocationsRequestProto { src: path.into(), offset: 0, length: 1 << 40 };
    let mut client = sessions::Client::new(&[server.rpc_address()]);
    let GetBlockLocationsResponseProto { locations } =
        client.call_active("getBlockLocations", &request).await?;
    let file = locations.with_context(|| format!("{path} has no locations"))?;
    let blocks = file.blocks.iter().enumerate().map(|(index, block)| {
        json!({
            "pool": block.b.pool_id,
            "id": block.b.block_id,
            "stamp": block.b.generation_stamp,
            "length": block.b.num_bytes,
            "offset": block.offset,
            "replicas": block.locs.len(),
            "complete": file.is_last_block_complete || index + 1 < file.blocks.len(),
        })
    });
    Ok(blocks.collect())
}

/// Registers the simulated DataNode of a sample again, with its complete replicas.
pub async fn report_replicas(server: &Server, answers: &Answers) -> anyhow::Result<()> {
    let blocks = answers.values().filter_map(|answer| answer["blocks"].as_array()).flatten();
    let replicas = blocks.filter(|block| block["complete"] == true).map(|block| {
        Some(BlockProto {
            block_id: block["id"].as_u64()?,
            gen_stamp: block["stamp"].as_u64()?,
            num_bytes: block["length"].as_u64(),
        })
    });
    let replicas: Vec<_> = replicas.collect::<Option<_>>().context("a block lacks a field")?;
    let (groups, replicas): (Vec<_>, Vec<_>) =
        replicas.into_iter().partition(|block| GroupId::of(block.block_id).is_some());
    if !groups.is_empty() {
        super::groups::report(server, &groups).await?;
    }
    if replicas.is_empty() {
        return Ok(());
    }
    Reporter::register(0, server.rpc_address()).await?.report(replicas).await
}

/// Checks that a server has exactly these paths, and gives these answers about them.
pub async fn ensure_given_by(server: &Server, expected: &Answers) -> anyhow::Result<()> {
    report_replicas(server, expected).await?;
    ensure_same(expected, &ask(server).await?)
}

/// Like [`ensure_kept`], but no path may have appeared.
pub fn ensure_same(expected: &Answers, found: &Answers) -> anyhow::Result<()> {
    if let Some(path) = found.keys().find(|path| !expected.contains_key(*path)) {
        anyhow::bail!("{path} has appeared");
    }
    ensure_kept("answers", &json!(expected), &json!(found))
}

/// Checks that a value is the same as before. Only objects may have gained fields.
pub fn ensure_kept(name: &str, before: &Value, now: &Value) -> anyhow::Result<()> {
    if let (Value::Object(fields), Value::Object(_)) = (before, now) {
        return fields
            .iter()
            .try_for_each(|(key, value)| ensure_kept(&format!("{name} {key}"), value, &now[key]));
    }
    if let (Value::Array(before), Value::Array(now)) = (before, now)
        && before.len() == now.len()
    {
        let mut pairs = before.iter().zip(now).enumerate();
        return pairs
            .try_for_each(|(at, (before, now))| ensure_kept(&format!("{name} {at}"), before, now));
    }
    ensure!(before == now, "{name} was {before}, and is now {now}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_field_is_allowed_but_no_changed_or_lost_one() {
        let before = json!({"a": {"b": [1]}});
        assert!(ensure_kept("x", &before, &json!({"a": {"b": [1], "c": 2}})).is_ok());
        for now in [json!({"a": {"b": [1, 2]}}), json!({"a": {}}), json!({"a": 1})] {
            assert!(ensure_kept("x", &before, &now).is_err(), "{now}");
        }
    }
}
