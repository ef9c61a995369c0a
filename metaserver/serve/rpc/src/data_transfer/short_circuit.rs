//! Declines a short-circuit read of an inline file, so that the client keeps those of other files.
//!
//! The older local reader takes a server on its machine for a DataNode, and asks it for the path of
//! the block. Each error but `InvalidToken` turns that reader off for good.
//!
//! After `InvalidToken`, Hadoop 3 reads the block over TCP. Older clients may only ask again, with
//! pauses, until their read fails. So one that has not come for the block gets another error.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use metafs_namespace::ErrorKind;
use parking_lot::Mutex;

use crate::call::{Call, CallResult, decode};
use crate::error::RpcError;
use crate::proto::hdfs::BaseHeaderProto;

const MAX_DECLINED: usize = 256;
/// A client that turns to TCP does so within this time. The pauses of the others are longer.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// The clients and blocks of the last requests that no read has followed, the newest first.
#[derive(Default)]
pub(crate) struct Declined(Mutex<VecDeque<((IpAddr, u64), Instant)>>);

impl Declined {
    /// Records a request. Returns false instead if an earlier one has not led to a read.
    fn add(&self, client: IpAddr, block: u64, now: Instant) -> bool {
        let (mut all, key) = (self.0.lock(), (client.to_canonical(), block));
        if all.iter().any(|(own, time)| *own == key && now >= *time + READ_TIMEOUT) {
            all.retain(|(own, _)| *own != key);
            return false;
        }
        all.push_front((key, now));
        all.truncate(MAX_DECLINED);
        true
    }

    pub(super) fn note_read(&self, client: IpAddr, block: u64) {
        let (mut all, key) = (self.0.lock(), (client.to_canonical(), block));
        if let Some(at) = all.iter().position(|(own, _)| *own == key) {
            all.remove(at);
        }
    }
}

pub(crate) fn asks_for_path(protocol: &str, method: &str) -> bool {
    protocol == "org.apache.hadoop.hdfs.protocol.ClientDatanodeProtocol"
        && method == "getBlockLocalPathInfo"
}

/// Returns the error for a call that [`asks_for_path`].
pub(crate) fn decline(call: &Call<'_>, request: &[u8]) -> CallResult {
    // The request has the same fields: a block and a token.
    let BaseHeaderProto { block, .. } = decode(request)?;
    let kind = match call.server.declined.add(call.context.ip, block.block_id, Instant::now()) {
        true => ErrorKind::InvalidToken,
        false => ErrorKind::Io,
    };
    // The error has no kind, because it is no denial for the audit log.
    Err(RpcError::application(kind.java_class(), "This block has no local file; read it over TCP"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_client_that_does_not_turn_to_tcp_loses_its_local_reader() {
        let (declined, now) = (Declined::default(), Instant::now());
        let [new, old] = [1, 2].map(|last: u8| IpAddr::from([10, 0, 0, last]));
        for client in [new, old, new, old] {
            assert!(declined.add(client, 7, now));
        }
        declined.note_read(new, 7);
        declined.note_read(new, 7);
        assert!(declined.add(new, 7, now + READ_TIMEOUT));
        assert!(!declined.add(old, 7, now + READ_TIMEOUT));
    }
}
