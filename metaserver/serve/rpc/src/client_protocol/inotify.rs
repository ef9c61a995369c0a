//! inotify: the events of the namespace, as batches with transaction ids.
//!
//! Only the active server answers. An observer may be behind a txid that a reader has stored, and
//! would report a gap.

use metafs_frontend::Freshness;
use metafs_namespace::events::Event;
use metafs_namespace::events::log::{EventBatch, EventPage};
use metafs_namespace::xattr::XAttr;
use prost::Message;

use super::convert;
use crate::call::{Call, CallResult, decode, encode};
use crate::error::RpcError;
use crate::proto::hdfs::{
    AppendEventProto, CloseEventProto, CreateEventProto, EventBatchProto, EventProto, EventType,
    EventsListProto, FsPermissionProto, GetCurrentEditLogTxidResponseProto,
    GetEditsFromTxidRequestProto, GetEditsFromTxidResponseProto, INodeType,
    MetadataUpdateEventProto, MetadataUpdateType, RenameEventProto, TruncateEventProto,
    UnlinkEventProto,
};

/// A response ends with the batch that reaches this number of events
/// (dfs.namenode.inotify.max.events.per.rpc).
const MAX_EVENTS: usize = 1000;

/// Stands for a txid, a time or a length that is not set.
const NONE: i64 = -1;

async fn page(call: &Call<'_>, from: u64, limit: usize) -> Result<EventPage, RpcError> {
    call.backend().catch_up(Freshness::Linearizable).await?;
    // Events have the paths and the attributes of all users.
    metafs_frontend::require_superuser(&*call.caller()?)?;
    Ok(metafs_load::disk::read(|| call.backend().events(from, limit)).await?)
}

pub(super) async fn current_txid(call: &mut Call<'_>, _request: &[u8]) -> CallResult {
    encode(&GetCurrentEditLogTxidResponseProto { txid: signed(page(call, 0, 0).await?.sync) })
}

pub(super) async fn edits(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetEditsFromTxidRequestProto { txid } = decode(request)?;
    let from = u64::try_from(txid).unwrap_or(0);
    let page = page(call, from, MAX_EVENTS).await?;
    let has_news = page.has_news(from);
    let [first_txid, last_txid] =
        [page.first, page.last].map(|txid| if has_news { signed(txid) } else { NONE });
    let batch = page.batches.into_iter().map(|EventBatch { txid, events }| EventBatchProto {
        txid: signed(txid),
        events: events.into_iter().map(event).collect(),
    });
    let (sync_txid, batch) = (signed(page.sync), batch.collect());
    let events_list = EventsListProto { first_txid, last_txid, sync_txid, batch };
    encode(&GetEditsFromTxidResponseProto { events_list })
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn typed(kind: EventType, message: &impl Message) -> EventProto {
    EventProto { r#type: kind.into(), contents: message.encode_to_vec() }
}

/// Returns the event about an attribute. `set` fills in its fields.
fn metadata(
    path: String,
    kind: MetadataUpdateType,
    set: impl FnOnce(&mut MetadataUpdateEventProto),
) -> EventProto {
    let mut update = MetadataUpdateEventProto { path, r#type: kind.into(), ..Default::default() };
    set(&mut update);
    typed(EventType::EventMetadata, &update)
}

fn event(event: Event) -> EventProto {
    use MetadataUpdateType::*;
    match event {
        Event::Create {
            path,
            is_directory,
            time_ms,
            owner,
            group,
            permission,
            replication,
            block_size,
            overwrite,
            is_striped,
        } => {
            let kind = if is_directory { INodeType::ITypeDirectory } else { INodeType::ITypeFile };
            let create = CreateEventProto {
                r#type: kind.into(),
                path,
                ctime: time_ms,
                owner_name: owner,
                group_name: group,
                perms: FsPermissionProto { perm: permission.into() },
                replication: Some(replication.into()),
                symlink_target: None,
                overwrite: Some(overwrite),
                default_block_size: Some(signed(block_size)),
                erasure_coded: (!is_directory).then_some(is_striped),
            };
            typed(EventType::EventCreate, &create)
        }
        Event::Close { path, length, time_ms: timestamp } => {
            let file_size = length.map_or(NONE, signed);
            typed(EventType::EventClose, &CloseEventProto { path, file_size, timestamp })
        }
        Event::Append { path, new_block } => {
            typed(EventType::EventAppend, &AppendEventProto { path, new_block: Some(new_block) })
        }
        Event::Rename { path: src_path, destination: dest_path, time_ms: timestamp } => {
            typed(EventType::EventRename, &RenameEventProto { src_path, dest_path, timestamp })
        }
        Event::Unlink { path, time_ms: timestamp } => {
            typed(EventType::EventUnlink, &UnlinkEventProto { path, timestamp })
        }
        Event::Truncate { path, length, time_ms: timestamp } => {
            let file_size = signed(length);
            typed(EventType::EventTruncate, &TruncateEventProto { path, file_size, timestamp })
        }
        Event::Times { path, mtime, atime } => metadata(path, MetaTypeTimes, |update| {
            (update.mtime, update.atime) = (mtime.or(Some(NONE)), atime.or(Some(NONE)));
        }),
        Event::Replication { path, replication } => metadata(path, MetaTypeReplication, |update| {
            update.replication = Some(replication.into());
        }),
        Event::Owner { path, owner, group } => metadata(path, MetaTypeOwner, |update| {
            (update.owner_name, update.group_name) = (owner, group);
        }),
        Event::Permission { path, permission } => metadata(path, MetaTypePerms, |update| {
            update.perms = Some(FsPermissionProto { perm: permission.into() });
        }),
        Event::Acl { path, entries } => metadata(path, MetaTypeAcls, |update| {
            update.acls = entries.into_iter().map(convert::acl_entry_proto).collect();
        }),
        Event::XAttr { path, name, value } => metadata(path, MetaTypeXattrs, |update| {
            update.x_attrs_removed = Some(value.is_none());
            update.x_attrs = vec![convert::xattr(XAttr { name, value: value.unwrap_or_default() })];
        }),
    }
}
