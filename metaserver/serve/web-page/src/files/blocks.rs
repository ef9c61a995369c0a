//! Lists the blocks of a file, missing blocks, and open files.

use std::time::Instant;

use metafs_datanodes::{Datanodes, Location};
use metafs_frontend::{locate, needed_replicas, require_superuser};
use metafs_namespace::Failure;
use metafs_namespace::blocks::FileBlock;
use serde_json::{Value, json};

use super::reader::Scope;

const LIMIT: usize = 100;

/// Lists the blocks from a byte of the file on, with their DataNodes.
pub(crate) fn of_file(at: Scope<'_, '_>, offset: u64) -> Result<Value, Failure> {
    let file = at.view.file_blocks(at.caller, at.path, offset, u64::MAX)?;
    let all = &file.blocks;
    let replica = |Location { datanode, is_corrupt, index, .. }| {
        let own = datanode.registration;
        let name = format!("{}:{}", own.host_name, own.data_port);
        json!({"name": name, "corrupt": is_corrupt, "index": index})
    };
    let blocks = all.iter().take(LIMIT).map(|(offset, stored)| {
        let replicas = places(at.datanodes, stored).into_iter().map(replica);
        json!({
            "name": format!("blk_{}", stored.block.id.cast_signed()),
            "needed": if stored.is_being_written() { 1 } else { needed_replicas(stored) },
            "offset": offset,
            "bytes": file.clip(*offset, stored).length,
            "open": !file.appended.contains_key(offset) && stored.is_being_written(),
            "awaited": at.datanodes.awaits_replicas(Instant::now()),
            "backedUp": stored.backed_up().is_some(),
            "readFromStore": at.datanodes.is_read_from_store(stored, Instant::now()),
            "replicas": Value::from_iter(replicas),
        })
    });
    Ok(json!({"blocks": Value::from_iter(blocks), "next": all.get(LIMIT).map(|next| next.0)}))
}

/// Returns the pipeline of a block, or all its replicas. Clients get only those that they should
/// read, with one verdict for all.
fn places(datanodes: &Datanodes, stored: &FileBlock) -> Vec<Location> {
    if stored.is_being_written() {
        return locate(datanodes, stored, Instant::now());
    }
    let all = datanodes.all_replicas(stored, usize::MAX, Instant::now());
    all.into_iter().map(|(location, _)| location).collect()
}

/// Lists the first missing blocks. Only the leader knows them; elsewhere the count is null.
pub(crate) fn lost(at: Scope<'_, '_>) -> Result<Value, Failure> {
    check_superuser(at)?;
    let mut files = Vec::new();
    for id in at.datanodes.first_missing() {
        if let Some(stored) = at.view.block_by_id(id)?
            && let Some(path) = at.view.visible_path(stored.file)?
        {
            files.push(json!({"path": path, "detail": format!("blk_{}", id.cast_signed())}));
        }
    }
    Ok(json!({"count": at.datanodes.blocks_status().map(|blocks| blocks.missing), "files": files}))
}

/// Lists the oldest files that are open for writing, with their writers.
pub(crate) fn open_files(at: Scope<'_, '_>) -> Result<Value, Failure> {
    check_superuser(at)?;
    let (ids, mut files) = (at.view.open_files(0)?, Vec::new());
    for &id in ids.iter().take(LIMIT) {
        if let Some(path) = at.view.short_path_of(id)?
            && let Some(open) = at.view.file_end(id)?.and_then(|end| end.file.lease)
        {
            files.push(json!({"path": path, "detail": open.holder}));
        }
    }
    Ok(json!({"count": ids.len(), "files": files}))
}

/// These lists have paths from the whole namespace.
fn check_superuser(at: Scope<'_, '_>) -> Result<(), Failure> {
    if at.view.settings().is_none_or(|settings| settings.permissions_enabled) {
        require_superuser(at.caller)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use metafs_datanodes::{Registration, Replica, ReplicaEvent, ReplicaState, StorageKind};
    use metafs_frontend::Backend as _;
    use metafs_namespace::blocks::{Block, BlockPool, Target};
    use metafs_namespace::{Mutation, Op, Reply};

    use super::*;
    use crate::files::tests::{Tree, options};

    const CELL: u64 = 1 << 20;

    /// Writes `/f` with a full stripe of RS-6-3. The DataNode `n` has the index `n`.
    fn write_group(tree: &Tree) -> Vec<Block> {
        let pool = BlockPool { namespace_id: 1, pool_id: "BP-1".into(), ..Default::default() };
        tree.0.apply(Op::CreateBlockPool(Box::new(pool))).unwrap();
        let (path, holder) = (|| "/f".to_owned(), || "c".to_owned());
        let Reply::Opened(file) = tree.change(Mutation::Create {
            path: path(),
            options: options(),
            holder: holder(),
            host: None,
            key: None,
            ec_policy: None,
        }) else {
            panic!("no file was opened")
        };
        let target = |n: u8| Target { datanode: n.to_string(), storage: n.to_string() };
        let (inode, pipeline) = (file.inode, (0..9).map(target).collect());
        let add =
            Mutation::AddBlock { path: path(), inode, holder: holder(), previous: None, pipeline };
        let Reply::BlockAdded(added) = tree.change(add) else { panic!("no group was added") };
        let last = Some(Block { length: 6 * CELL, ..added.block });
        tree.change(Mutation::CompleteBlocks { path: path(), inode, holder: holder(), last });
        let report = |n: u8| {
            let (known, uuid) = (tree.0.datanodes(), n.to_string());
            let registration = Registration {
                uuid: uuid.clone(),
                ip: [10, 0, 0, n].into(),
                host_name: uuid.clone(),
                data_port: 9866,
                http_port: 9864,
                https_port: 0,
                rpc_port: 9867,
                version: "3.4.2".into(),
            };
            known.register(registration, Instant::now()).unwrap();
            let Block { id, generation_stamp, .. } = added.block;
            let (id, state) = (id + u64::from(n), ReplicaState::Finalized);
            let replica = Replica { block: id, generation_stamp, length: CELL, state };
            let events = [(replica, ReplicaEvent::Received)];
            known.incremental_report(&uuid, &uuid, StorageKind::Disk, &events).unwrap();
            Block { id, generation_stamp, length: CELL }
        };
        (0..9).map(report).collect()
    }

    #[test]
    fn only_the_damaged_blocks_of_a_group_are_shown_as_damaged() {
        let tree = Tree::new();
        tree.change(Mutation::SetEcPolicy {
            path: "/".into(),
            policy: Some("RS-6-3-1024k".into()),
        });
        // The fourth makes the group unreadable.
        for (n, block) in write_group(&tree).iter().enumerate().take(4) {
            assert!(tree.0.datanodes().mark_damaged(&n.to_string(), block, Instant::now()));
            let listed = tree.read("/f", |at| of_file(at, 0));
            let replicas = listed["blocks"][0]["replicas"].as_array().unwrap().iter();
            let shown = Vec::from_iter(replicas.map(|own| json!([own["index"], own["corrupt"]])));
            assert_eq!(shown, Vec::from_iter((0..9).map(|index| json!([index, index <= n]))));
        }
    }
}
