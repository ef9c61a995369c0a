//! Encodes Raft's values on disk and on the wire: entries, log ids, votes and memberships.
//!
//! Each value starts with a format version. The encoded structs are defined here, so that a new
//! version of openraft cannot change the formats.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf as _, Bytes};
use metafs_format::positional;
use openraft::EntryPayload;
use openraft::vote::RaftLeaderId;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::types::{CommandBytes, Entry, LogId, Membership, Peer, StoredMembership, Vote};

/// Format version of all values that this module encodes.
pub const VERSION: u8 = 1;

/// Why bytes cannot be decoded.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum CodecError {
    /// A newer version wrote them.
    #[error("format version {found}; this program knows up to {VERSION}")]
    Version { found: u8 },
    #[error("malformed {what}: {reason}")]
    Malformed { what: &'static str, reason: String },
}

impl CodecError {
    pub fn malformed(what: &'static str, reason: impl ToString) -> Self {
        Self::Malformed { what, reason: reason.to_string() }
    }
}

impl From<CodecError> for std::io::Error {
    fn from(e: CodecError) -> Self {
        std::io::Error::new(std::io::ErrorKind::InvalidData, e)
    }
}

/// The encoded form of [`LogId`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogIdCode {
    term: u64,
    node: u64,
    index: u64,
}

impl From<LogId> for LogIdCode {
    fn from(id: LogId) -> Self {
        Self { term: id.leader_id.term, node: id.leader_id.node_id, index: id.index }
    }
}

impl From<LogIdCode> for LogId {
    fn from(c: LogIdCode) -> Self {
        LogId::new(RaftLeaderId::new(c.term, c.node), c.index)
    }
}

/// The encoded form of [`Vote`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteCode {
    term: u64,
    node: u64,
    committed: bool,
}

impl From<Vote> for VoteCode {
    fn from(v: Vote) -> Self {
        Self { term: v.leader_id.term, node: v.leader_id.node_id, committed: v.committed }
    }
}

impl From<VoteCode> for Vote {
    fn from(c: VoteCode) -> Self {
        if c.committed { Vote::new_committed(c.term, c.node) } else { Vote::new(c.term, c.node) }
    }
}

/// The encoded form of [`StoredMembership`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembershipCode {
    log_id: Option<LogIdCode>,
    configs: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, Peer>,
}

impl MembershipCode {
    fn new(log_id: Option<LogIdCode>, m: &Membership) -> Self {
        Self {
            log_id,
            configs: m.get_joint_config().clone(),
            nodes: m.nodes().map(|(id, peer)| (*id, peer.clone())).collect(),
        }
    }

    fn membership(self) -> Result<Membership, CodecError> {
        if self.configs.is_empty() && self.nodes.is_empty() {
            return Ok(Membership::default());
        }
        Membership::new(self.configs, self.nodes)
            .map_err(|e| CodecError::malformed("membership", e))
    }
}

impl From<&StoredMembership> for MembershipCode {
    fn from(m: &StoredMembership) -> Self {
        Self::new((*m.log_id()).map(LogIdCode::from), m.membership())
    }
}

impl TryFrom<MembershipCode> for StoredMembership {
    type Error = CodecError;

    fn try_from(code: MembershipCode) -> Result<Self, CodecError> {
        let log_id = code.log_id.map(LogId::from);
        Ok(StoredMembership::new(log_id, code.membership()?))
    }
}

/// Encodes the version byte, followed by a value.
pub fn encode<T: Serialize>(what: &'static str, value: &T) -> Result<Vec<u8>, CodecError> {
    // Nearly all values fit into this. A growing vector would be reallocated several times.
    let mut bytes = Vec::with_capacity(256);
    append(what, value, &mut bytes)?;
    Ok(bytes)
}

/// Like [`encode`], but appends the bytes to `out`.
pub fn append<T: Serialize>(
    what: &'static str,
    value: &T,
    out: &mut Vec<u8>,
) -> Result<(), CodecError> {
    out.push(VERSION);
    positional::append(value, out).map_err(|e| CodecError::malformed(what, e))
}

/// Decodes the output of [`encode`]. Fails if bytes follow the value.
pub fn decode<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, CodecError> {
    let (value, rest) = decode_first(what, bytes)?;
    if !rest.is_empty() {
        return Err(CodecError::malformed(what, format!("{} trailing bytes", rest.len())));
    }
    Ok(value)
}

/// Decodes the value at the start of `bytes`. Returns it with the bytes that follow.
pub fn decode_first<'a, T: DeserializeOwned>(
    what: &'static str,
    bytes: &'a [u8],
) -> Result<(T, &'a [u8]), CodecError> {
    positional::take(body(what, bytes)?).map_err(|e| CodecError::malformed(what, e))
}

/// Checks the version byte, and returns what follows it.
pub fn body<'a>(what: &'static str, bytes: &'a [u8]) -> Result<&'a [u8], CodecError> {
    match bytes.split_first() {
        None => Err(CodecError::malformed(what, "empty")),
        Some((&VERSION, body)) => Ok(body),
        Some((&found, _)) if found > VERSION => Err(CodecError::Version { found }),
        Some((found, _)) => Err(CodecError::malformed(what, format!("version {found}"))),
    }
}

#[derive(Serialize, Deserialize)]
enum PayloadKind {
    Blank,
    Command,
    Membership,
}

#[derive(Serialize, Deserialize)]
struct EntryHead {
    id: LogIdCode,
    kind: PayloadKind,
}

/// Appends an entry's record to `out`: version, head, and the payload up to the end of the record.
pub fn encode_entry(entry: &Entry, out: &mut Vec<u8>) -> Result<(), CodecError> {
    let error = |e| CodecError::malformed("log entry", e);
    let kind = match &entry.payload {
        EntryPayload::Blank => PayloadKind::Blank,
        EntryPayload::Normal(_) => PayloadKind::Command,
        EntryPayload::Membership(_) => PayloadKind::Membership,
    };
    append("log entry", &EntryHead { id: entry.log_id.into(), kind }, out)?;
    match &entry.payload {
        EntryPayload::Blank => {}
        EntryPayload::Normal(command) => out.extend_from_slice(&command.0),
        EntryPayload::Membership(m) => {
            positional::append(&MembershipCode::new(None, m), out).map_err(error)?;
        }
    }
    Ok(())
}

/// Decodes an entry's record. The payload shares the memory of `record`.
pub fn decode_entry(mut record: Bytes) -> Result<Entry, CodecError> {
    const WHAT: &str = "log entry";
    let error = |e| CodecError::malformed(WHAT, e);
    let (head, rest): (EntryHead, _) = decode_first(WHAT, &record)?;
    let payload = match head.kind {
        PayloadKind::Blank if !rest.is_empty() => {
            return Err(CodecError::malformed(WHAT, "a blank entry with a payload"));
        }
        PayloadKind::Blank => EntryPayload::Blank,
        PayloadKind::Command => {
            record.advance(record.len() - rest.len());
            EntryPayload::Normal(CommandBytes(record))
        }
        PayloadKind::Membership => {
            let code: MembershipCode = positional::decode(rest).map_err(error)?;
            EntryPayload::Membership(code.membership()?)
        }
    };
    Ok(Entry { log_id: head.id.into(), payload })
}

/// Appends the records of `entries` to `out`, each after its length.
pub fn encode_entries(entries: &[Entry], out: &mut Vec<u8>) -> Result<(), CodecError> {
    out.reserve(entries.iter().map(entry_size).sum());
    for entry in entries {
        let at = out.len();
        out.extend_from_slice(&[0; 4]);
        encode_entry(entry, out)?;
        let length = u32::try_from(out.len() - at - 4);
        let length = length.map_err(|_| CodecError::malformed("log entry", "too long"))?;
        out[at..at + 4].copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

/// Decodes the output of [`encode_entries`]. The payloads share the memory of `records`.
pub fn decode_entries(mut records: Bytes) -> Result<Vec<Entry>, CodecError> {
    let mut entries = Vec::new();
    while !records.is_empty() {
        let length = records.try_get_u32().ok().map(|length| length as usize);
        let length = length.filter(|length| *length <= records.len());
        let length = length.ok_or_else(|| CodecError::malformed("log entry", "incomplete"))?;
        entries.push(decode_entry(records.split_to(length))?);
    }
    Ok(entries)
}

/// Approximate size of an entry in memory and on the wire, in bytes.
pub fn entry_size(entry: &Entry) -> usize {
    const HEAD: usize = 40;
    HEAD + match &entry.payload {
        EntryPayload::Blank => 0,
        EntryPayload::Normal(command) => command.0.len(),
        EntryPayload::Membership(_) => 512,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(index: u64) -> LogId {
        LogId::new(RaftLeaderId::new(3, 7), index)
    }

    fn peer(name: &str) -> Peer {
        let at = |port: u16| format!("{name}:{port}");
        Peer { name: name.into(), raft: at(8030), admin: at(8031), web: at(9870) }
    }

    fn membership() -> Membership {
        let voters = BTreeSet::from([1, 2]);
        let nodes = BTreeMap::from([(1, peer("a")), (2, peer("b")), (3, peer("c"))]);
        Membership::new(vec![voters], nodes).unwrap()
    }

    /// Encodes an entry and checks that it decodes to the same.
    fn round_trip(entry: Entry) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode_entry(&entry, &mut bytes).unwrap();
        assert_eq!(decode_entry(bytes.clone().into()).unwrap(), entry);
        bytes
    }

    /// A change here is a change of the on-disk format.
    #[test]
    fn encoding_has_the_bytes_of_format_version_1() {
        let blank = Entry { log_id: id(5), payload: EntryPayload::Blank };
        assert_eq!(round_trip(blank), [1, 3, 7, 5, 0]);

        let encoded = CommandBytes(Bytes::from_static(&[1, 2, 2, 9]));
        let normal = Entry { log_id: id(300), payload: EntryPayload::Normal(encoded) };
        assert_eq!(round_trip(normal), [1, 3, 7, 0xac, 2, 1, 1, 2, 2, 9]);

        let entry = Entry { log_id: id(1), payload: EntryPayload::Membership(membership()) };
        let bytes = round_trip(entry);
        assert_eq!(&bytes[..12], [1, 3, 7, 1, 2, 0, 1, 2, 1, 2, 3, 1]);

        let vote = VoteCode::from(Vote::new_committed(2, 9));
        assert_eq!(encode("vote", &vote).unwrap(), [1, 2, 9, 1]);
        let log_id = LogIdCode::from(id(4));
        assert_eq!(encode("log id", &log_id).unwrap(), [1, 3, 7, 4]);
    }

    #[test]
    fn stored_membership_survives_a_round_trip() {
        for stored in
            [StoredMembership::default(), StoredMembership::new(Some(id(2)), membership())]
        {
            let bytes = encode("membership", &MembershipCode::from(&stored)).unwrap();
            let code: MembershipCode = decode("membership", &bytes).unwrap();
            assert_eq!(StoredMembership::try_from(code).unwrap(), stored);
        }
    }

    #[test]
    fn newer_and_broken_bytes_are_errors() {
        assert_eq!(
            decode_entry(Bytes::from_static(&[2, 3, 7, 5, 0])),
            Err(CodecError::Version { found: 2 })
        );
        for bytes in [&[][..], &[0, 1], &[1], &[1, 3, 7], &[1, 3, 7, 5, 9], &[1, 3, 7, 5, 0, 0]] {
            assert!(
                matches!(
                    decode_entry(Bytes::copy_from_slice(bytes)),
                    Err(CodecError::Malformed { .. })
                ),
                "{bytes:?}"
            );
        }
        assert!(decode::<LogIdCode>("log id", &[1, 3, 7, 4, 0]).is_err());
    }
}
