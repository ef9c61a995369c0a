//! Estimates what a write costs, before it enters Raft.

use std::sync::Arc;

use metafs_load::{Lane, Load, WritePermit};
use metafs_namespace::{Caller, Mutation};

/// Bytes of content that cost as much as a small write.
const BYTES_PER_WRITE: usize = 4 << 10;
/// The same for the components of a path, each of which may become a directory.
const COMPONENTS_PER_WRITE: usize = 12;

/// Waits until the user has room for the write.
pub(crate) async fn admit(load: &Arc<Load>, caller: &Caller, mutation: &Mutation) -> WritePermit {
    let (lane, extra) = estimate(mutation);
    load.share(lane, &caller.user).admit_write(extra).await
}

/// Returns the lane of a write, and for how many further small writes it counts.
fn estimate(mutation: &Mutation) -> (Lane, u32) {
    let depth =
        |path: &str| path.bytes().filter(|byte| *byte == b'/').count() / COMPONENTS_PER_WRITE;
    let extra = match mutation {
        Mutation::RenewLease { .. } => return (Lane::Urgent, 0),
        Mutation::PutFile { path, content, .. }
        | Mutation::Complete { path, content, .. }
        | Mutation::SetXAttr { path, value: content, .. } => {
            depth(path) + content.len() / BYTES_PER_WRITE
        }
        Mutation::Mkdirs { path, .. }
        | Mutation::Create { path, .. }
        | Mutation::Delete { path, .. } => depth(path),
        Mutation::Rename { src, dst, .. } => depth(src) + depth(dst),
        Mutation::Concat { sources, .. } => sources.len(),
        _ => 0,
    };
    (Lane::Calls, u32::try_from(extra).unwrap_or(u32::MAX))
}
