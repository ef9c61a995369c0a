//! Decides which DataNodes a writer must not get.
//!
//! A writer excludes each DataNode that has failed it. If that included restarted pods, it would
//! have no DataNode left after a rolling restart. So a DataNode that has moved gets another chance.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use metafs_types::wall_clock::now_ms;
use parking_lot::Mutex;

use crate::call::Call;
use crate::proto::hdfs::DatanodeInfoProto;

const MAX_ABANDONED: usize = 1024;

/// The last files whose writers have abandoned a block, and have not asked for another one yet.
/// Each comes with the block that this has removed, if any.
#[derive(Default)]
pub(crate) struct Abandoned(Mutex<VecDeque<(u64, Option<u64>)>>);

impl Abandoned {
    pub(crate) fn add(&self, inode: u64, removed: Option<u64>) {
        let mut files = self.0.lock();
        files.push_front((inode, removed));
        files.truncate(MAX_ABANDONED);
    }

    pub(crate) fn contains(&self, inode: u64, block: u64) -> bool {
        self.0.lock().contains(&(inode, Some(block)))
    }

    pub(crate) fn take(&self, inode: u64) -> bool {
        let mut files = self.0.lock();
        files.iter().position(|(file, _)| *file == inode).and_then(|at| files.remove(at)).is_some()
    }
}

/// Returns the UUIDs of the `failed` DataNodes that have not moved, and of those out of reach.
///
/// `is_retry`: the last pipeline has failed. Hadoop's client keeps its first entry for an address,
/// so the list does not show a DataNode that has failed again behind its external address.
pub(crate) fn excluded(
    call: &Call<'_>,
    failed: &[DatanodeInfoProto],
    is_retry: bool,
) -> Vec<String> {
    let (known, now) = (call.backend().datanodes(), Instant::now());
    let has_moved = |seen: &DatanodeInfoProto| {
        let Some((ip, since)) = known.address_of(&seen.id.datanode_uuid, now) else { return false };
        if call.server.limits.external_port.is_some() && seen.id.ip_addr == seen.id.host_name {
            // An external address outlasts its pod, so the age of the client's knowledge decides.
            let age =
                Duration::from_millis(now_ms().cast_unsigned().saturating_sub(seen.last_update()));
            return !is_retry && seen.last_update() > 0 && age > since + Duration::from_secs(1);
        }
        seen.id.ip_addr.trim_matches(['[', ']']).parse().is_ok_and(|seen: IpAddr| seen != ip)
    };
    let unmoved = failed.iter().filter(|datanode| !has_moved(datanode));
    let mut uuids = Vec::from_iter(unmoved.map(|datanode| datanode.id.datanode_uuid.clone()));
    // The cause of a pod's retry can be an outside DataNode that does not reach the next one.
    if call.is_outside() || is_retry && known.has_outside() {
        uuids.extend(known.unreachable_from_outside());
    }
    uuids
}
