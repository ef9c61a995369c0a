//! The requests and answers between members, and their encoding.
//!
//! A message gains a field in its tail ([`Form`]). An append request ends with its entries, so it
//! gains one through a new request type. A sender may use either once its volume has the format.

use bytes::Bytes;
use metafs_format::{Form, form, positional};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use crate::codec::{self, CodecError, LogIdCode, MembershipCode, VoteCode};
use crate::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig, Vote};

/// Request types.
pub mod request {
    /// An append request of a stream: the number of the stream (`u64`), then the request. The
    /// answers come in order.
    pub const APPEND_STREAM: u8 = 16;
    /// A single append request, usually a heartbeat: the cluster's time (`i64`, in ms since the
    /// epoch; 0 if the leader does not know it), then the request.
    pub const APPEND: u8 = 17;
    pub const VOTE: u8 = 18;
    pub const PRE_VOTE: u8 = 19;
    /// The leader transfers the leadership to the receiver.
    pub const TRANSFER: u8 = 20;
    /// Starts a snapshot. The body is its [`Manifest`](super::Manifest); the answer is the
    /// receiver's vote.
    pub const SNAPSHOT_BEGIN: u8 = 21;
    /// Bytes of the current file. No answer.
    pub const SNAPSHOT_DATA: u8 = 22;
    /// End of the current file. The body is its checksum. No answer.
    pub const SNAPSHOT_FILE_END: u8 = 23;
    /// End of the snapshot. The answer comes when it is installed.
    pub const SNAPSHOT_FINISH: u8 = 24;
    /// Reads the receiver's current vote, for ReadIndex. The body is empty; the answer is an
    /// optional vote. The receiver keeps it for [`crate::log::VOTE_PROMISE`].
    pub const GET_VOTE: u8 = 25;
    /// The body has encoded high-water marks. The answer is empty.
    pub const HIGH_WATER: u8 = 26;
    /// Asks whether a leader is gone. The body is its vote; the answer is an optional
    /// [`LossReport`](super::LossReport). From format 5 on.
    pub const REPORT_LOSS: u8 = 27;
    /// Asks what the receiver has of a snapshot that has begun. The body is empty; the answer has a
    /// [`Kept`](crate::snapshot::Kept) for each file. From format 7 on.
    pub const SNAPSHOT_KEPT: u8 = 28;
    /// The current file starts with the kept bytes. The body is empty. No answer.
    pub const SNAPSHOT_RESUME: u8 = 29;
}

/// Answer types.
pub mod answer {
    pub const OK: u8 = 0;
    /// The body is an error message.
    pub const ERROR: u8 = 1;
    /// Like [`ERROR`], because the volume is full.
    pub const FULL: u8 = 2;
    /// The start of an [`ERROR`] after which the sender of a snapshot verifies its own state.
    /// Members of all releases send and expect this text, so it must not change.
    pub const DAMAGED: &str = "the leader's snapshot is damaged";
}

type Decoded<T> = Result<T, CodecError>;

form!(AppendAnswer);
form!(LossReport);
form!(Manifest);
form!(SnapshotAnswer);
form!(TransferMessage);
form!(VoteAnswer);
form!(VoteCode);
form!(VoteMessage);

pub fn encode<T: Form>(what: &'static str, value: &T) -> Decoded<Vec<u8>> {
    let mut bytes = codec::encode(what, value)?;
    value.write_tail(&mut bytes).map_err(|e| CodecError::malformed(what, e))?;
    Ok(bytes)
}

pub fn decode<T: Form>(what: &'static str, body: &[u8]) -> Decoded<T> {
    metafs_format::decode(codec::body(what, body)?).map_err(|e| CodecError::malformed(what, e))
}

#[derive(Serialize, Deserialize)]
struct AppendHead {
    vote: VoteCode,
    prev: Option<LogIdCode>,
    commit: Option<LogIdCode>,
    entries: u32,
}

fn malformed(reason: &str) -> CodecError {
    CodecError::Malformed { what: "append request", reason: reason.into() }
}

/// Encodes an append request into `out`: a head, then the length and the record of each entry.
pub fn encode_append(request: &AppendEntriesRequest<TypeConfig>, out: &mut Vec<u8>) -> Decoded<()> {
    let too_many = |_| malformed("too many entries");
    let head = AppendHead {
        vote: request.vote.into(),
        prev: request.prev_log_id.map(Into::into),
        commit: request.leader_commit.map(Into::into),
        entries: request.entries.len().try_into().map_err(too_many)?,
    };
    out.extend_from_slice(&codec::encode("append request", &head)?);
    codec::encode_entries(&request.entries, out)
}

/// Decodes an append request. The entries share the memory of `body`.
pub fn decode_append(body: Bytes) -> Decoded<AppendEntriesRequest<TypeConfig>> {
    let Some((&codec::VERSION, versionless)) = body.split_first() else {
        return Err(malformed("empty or of another version"));
    };
    let (head, rest): (AppendHead, &[u8]) =
        positional::take(versionless).map_err(|e| malformed(&e.to_string()))?;
    let entries = codec::decode_entries(body.slice_ref(rest))?;
    if entries.len() != head.entries as usize {
        return Err(malformed("wrong number of entries"));
    }
    let prev_log_id: Option<LogId> = head.prev.map(Into::into);
    let first = prev_log_id.map_or(0, |prev| prev.index.saturating_add(1));
    if (first..).zip(&entries).any(|(expected, entry)| entry.log_id.index != expected) {
        return Err(malformed("entries out of order"));
    }
    Ok(AppendEntriesRequest {
        vote: head.vote.into(),
        prev_log_id,
        leader_commit: head.commit.map(Into::into),
        entries,
    })
}

/// The answer to an append request.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendAnswer {
    /// All entries of the request are durable.
    Success,
    /// The entries up to this one are durable.
    Partial(Option<LogIdCode>),
    /// The follower does not have the entry before the request.
    Conflict,
    /// The follower's vote is higher than the leader's.
    HigherVote(VoteCode),
}

impl From<AppendResult<TypeConfig>> for AppendAnswer {
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(id) => Self::Partial(id.map(Into::into)),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote.into()),
        }
    }
}

/// A vote or pre-vote request.
#[derive(Serialize, Deserialize)]
pub struct VoteMessage {
    vote: VoteCode,
    last: Option<LogIdCode>,
    transfer: bool,
}

impl From<&VoteRequest<TypeConfig>> for VoteMessage {
    fn from(r: &VoteRequest<TypeConfig>) -> Self {
        Self {
            vote: r.vote.into(),
            last: r.last_log_id.map(Into::into),
            transfer: r.leadership_transfer_from.is_some(),
        }
    }
}

impl VoteMessage {
    /// `own` is the receiver's vote. A message does not say which leader has ordered a transfer, so
    /// any transfer ends openraft's lease. No read depends on that lease.
    pub fn into_request(self, own: Vote) -> VoteRequest<TypeConfig> {
        VoteRequest {
            vote: self.vote.into(),
            last_log_id: self.last.map(Into::into),
            leadership_transfer_from: self.transfer.then_some(own),
        }
    }
}

/// The answer to a vote or pre-vote request.
#[derive(Serialize, Deserialize)]
pub struct VoteAnswer {
    vote: VoteCode,
    last: Option<LogIdCode>,
    granted: bool,
}

impl From<VoteResponse<TypeConfig>> for VoteAnswer {
    fn from(r: VoteResponse<TypeConfig>) -> Self {
        Self { vote: r.vote.into(), last: r.last_log_id.map(Into::into), granted: r.vote_granted }
    }
}

impl From<VoteAnswer> for VoteResponse<TypeConfig> {
    fn from(a: VoteAnswer) -> Self {
        Self::new(Vote::from(a.vote), a.last.map(Into::into), a.granted)
    }
}

/// A leadership transfer. The answer is empty or an error message.
#[derive(Serialize, Deserialize)]
pub struct TransferMessage {
    from: VoteCode,
    to: u64,
    last: Option<LogIdCode>,
}

impl From<&TransferLeaderRequest<TypeConfig>> for TransferMessage {
    fn from(r: &TransferLeaderRequest<TypeConfig>) -> Self {
        Self {
            from: (*r.from_leader()).into(),
            to: *r.to_node_id(),
            last: r.last_log_id().map(|id| (*id).into()),
        }
    }
}

impl From<TransferMessage> for TransferLeaderRequest<TypeConfig> {
    fn from(m: TransferMessage) -> Self {
        Self::new(m.from.into(), m.to, m.last.map(Into::into))
    }
}

/// How well a voter would lead after an early election, with the worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Candidacy {
    /// It only votes.
    Unfit,
    /// It would hand the leadership over.
    Observer,
    /// A standby that cannot serve all calls yet.
    Unprepared,
    #[default]
    Ready,
}

/// A voter's statement that the leader is gone.
#[derive(Debug, Serialize, Deserialize)]
pub struct LossReport {
    /// The voter's last log entry.
    pub last: Option<LogIdCode>,
    pub candidacy: Candidacy,
}

/// Describes a snapshot: the state that it contains, and its files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The sending leader's vote.
    pub vote: VoteCode,
    applied: LogIdCode,
    membership: MembershipCode,
    /// The files in the order in which they are sent.
    pub files: Vec<FileEntry>,
}

/// A file of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileEntry {
    /// Name without a directory.
    pub name: String,
    pub length: u64,
}

impl Manifest {
    /// Creates the manifest of a snapshot. Returns `None` if the snapshot is empty.
    pub fn new(vote: Vote, meta: &SnapshotMeta, files: Vec<FileEntry>) -> Option<Self> {
        Some(Self {
            vote: vote.into(),
            applied: meta.last_log_id?.into(),
            membership: (&meta.last_membership).into(),
            files,
        })
    }

    /// The last applied entry and membership of the snapshot.
    pub fn meta(&self) -> Decoded<SnapshotMeta> {
        Ok(SnapshotMeta {
            last_log_id: Some(self.applied.into()),
            last_membership: StoredMembership::try_from(self.membership.clone())?,
        })
    }

    /// Total size of the files in bytes.
    pub fn total(&self) -> u64 {
        self.files.iter().fold(0, |sum, file| sum.saturating_add(file.length))
    }
}

/// The answer to the start and to the end of a snapshot: the receiver's vote.
#[derive(Serialize, Deserialize)]
pub struct SnapshotAnswer {
    vote: VoteCode,
}

impl From<SnapshotResponse<TypeConfig>> for SnapshotAnswer {
    fn from(r: SnapshotResponse<TypeConfig>) -> Self {
        Self { vote: r.vote.into() }
    }
}

impl From<SnapshotAnswer> for SnapshotResponse<TypeConfig> {
    fn from(a: SnapshotAnswer) -> Self {
        Self::new(a.vote.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{CommandBytes, Entry, Vote};
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId;
    use proptest::prelude::*;

    fn id(index: u64) -> LogId {
        LogId::new(RaftLeaderId::new(2, 5), index)
    }

    fn append(count: u64) -> AppendEntriesRequest<TypeConfig> {
        let entry = |i| Entry {
            log_id: id(i),
            payload: EntryPayload::Normal(CommandBytes(vec![7; i as usize].into())),
        };
        AppendEntriesRequest {
            vote: Vote::new_committed(2, 5),
            prev_log_id: Some(id(10)),
            leader_commit: None,
            entries: (11..11 + count).map(entry).collect(),
        }
    }

    #[test]
    fn append_request_survives_a_round_trip() {
        for count in [0, 1, 5] {
            let request = append(count);
            let mut bytes = Vec::new();
            encode_append(&request, &mut bytes).unwrap();
            let back = decode_append(bytes.clone().into()).unwrap();
            assert_eq!(back.entries, request.entries);
            assert_eq!(back.prev_log_id, request.prev_log_id);
            assert_eq!(back.vote, request.vote);
            bytes.push(0);
            assert!(decode_append(bytes.into()).is_err());
        }
    }

    #[test]
    fn request_with_missing_entries_is_an_error() {
        let mut request = append(3);
        request.entries.remove(1);
        let mut bytes = Vec::new();
        encode_append(&request, &mut bytes).unwrap();
        assert!(decode_append(bytes.into()).is_err());
    }

    proptest! {
        /// A damaged request must never cause a panic.
        #[test]
        fn damaged_request_is_an_error(cut in 0usize..200, flip in 0usize..200, bit in 0u8..8) {
            let mut bytes = Vec::new();
            encode_append(&append(4), &mut bytes).unwrap();
            let length = bytes.len();
            bytes.truncate(cut);
            if let Some(byte) = bytes.get_mut(flip) {
                *byte ^= 1 << bit;
            }
            let result = decode_append(bytes.into());
            prop_assert!(result.is_err() || cut >= length);
        }
    }
}
