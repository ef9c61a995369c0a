//! High-water marks: the last committed log entry that each member has confirmed to have on disk.
//!
//! They detect a member that has lost confirmed entries: its log ends below its mark. Then its
//! volume was restored from an older copy, or its disk lost synced data. Its vote could elect a
//! leader that lacks acknowledged writes. Members that know its mark therefore reject its
//! connections: see [`crate::net::handshake`].
//!
//! The leader learns the marks from the answers to its append requests. It sends them to all
//! members ([`crate::node`]), which store them in their logs. If the leader fails, the marks of its
//! last moments may be lost with it. See `docs/adr/0020-high-water-marks.md`.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::codec::{self, CodecError, LogIdCode};
use crate::types::LogId;

/// The known marks by node id.
#[derive(Debug, Default)]
pub struct HighWaterMarks(Mutex<BTreeMap<u64, LogId>>);

impl HighWaterMarks {
    /// Merges `marks` into the known ones. A mark is never lowered.
    pub fn raise(&self, marks: impl IntoIterator<Item = (u64, LogId)>) {
        let mut known = self.0.lock();
        for (node, mark) in marks {
            let present = known.entry(node).or_insert(mark);
            *present = mark.max(*present);
        }
    }

    pub fn get(&self, node: u64) -> Option<LogId> {
        self.0.lock().get(&node).copied()
    }

    /// Encodes all marks for the disk and the network.
    pub fn encode(&self) -> Result<Vec<u8>, CodecError> {
        let marks: BTreeMap<u64, LogIdCode> =
            self.0.lock().iter().map(|(node, mark)| (*node, (*mark).into())).collect();
        codec::encode("high-water marks", &marks)
    }

    /// Like [`HighWaterMarks::raise`], for marks from [`HighWaterMarks::encode`].
    pub fn raise_encoded(&self, bytes: &[u8]) -> Result<(), CodecError> {
        let marks: BTreeMap<u64, LogIdCode> = codec::decode("high-water marks", bytes)?;
        self.raise(marks.into_iter().map(|(node, mark)| (node, mark.into())));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId;

    use super::*;

    fn id(term: u64, index: u64) -> LogId {
        LogId::new(RaftLeaderId::new(term, 1), index)
    }

    #[test]
    fn marks_are_never_lowered() {
        let marks = HighWaterMarks::default();
        marks.raise([(1, id(2, 10)), (2, id(2, 11))]);
        marks.raise([(1, id(1, 20)), (2, id(2, 12))]);
        assert_eq!(
            [marks.get(1), marks.get(2), marks.get(3)],
            [Some(id(2, 10)), Some(id(2, 12)), None]
        );
        let copy = HighWaterMarks::default();
        copy.raise([(2, id(3, 1))]);
        copy.raise_encoded(&marks.encode().unwrap()).unwrap();
        assert_eq!([copy.get(1), copy.get(2)], [Some(id(2, 10)), Some(id(3, 1))]);
        assert!(copy.raise_encoded(&[1, 9]).is_err());
    }
}
