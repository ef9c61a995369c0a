//! Runs the commands of a batch of log entries. It writes nothing.

use std::borrow::Borrow;
use std::io;
use std::time::{Duration, Instant};

use metafs_consensus::codec::CodecError;
use metafs_consensus::corruption;
use metafs_consensus::types::{Entry, LogId, Outcome, StoredMembership};
use metafs_namespace::events::log::Recorder;
use metafs_namespace::{Batch, Command, Ended, Rows};
use openraft::EntryPayload;

use crate::command::{self, CommandResult};
use crate::rows::io_error;

/// Number of entries between two pauses. They take some tens of microseconds.
const ENTRIES_PER_STEP: usize = 16;

/// A log entry with its decoded payload.
pub(super) struct Decoded {
    log_id: LogId,
    payload: Payload,
}

enum Payload {
    Blank,
    Membership(StoredMembership),
    Command { command: Command, is_format_1: bool },
    Malformed(CodecError),
}

impl Decoded {
    pub fn new(entry: &Entry) -> Self {
        let payload = match &entry.payload {
            EntryPayload::Blank => Payload::Blank,
            EntryPayload::Membership(members) => {
                Payload::Membership(StoredMembership::new(Some(entry.log_id), members.clone()))
            }
            EntryPayload::Normal(bytes) => match command::decode_with_rules(&bytes.0) {
                Ok((command, is_format_1)) => Payload::Command { command, is_format_1 },
                Err(error) => Payload::Malformed(error),
            },
        };
        Self { log_id: entry.log_id, payload }
    }

    pub fn is_load(&self) -> bool {
        matches!(&self.payload, Payload::Command { command, .. } if command.op.is_bulk_load())
    }
}

/// What a batch continues, besides the rows.
pub(super) struct Start {
    /// The entry before it.
    pub after: Option<LogId>,
    pub events: Recorder,
}

/// A batch whose commands have run, and that is not published yet.
pub(super) struct Computed {
    pub ended: Ended,
    pub events: Recorder,
    pub last: LogId,
    pub membership: Option<StoredMembership>,
    pub started: Instant,
}

impl Computed {
    pub fn start_of_next(&self) -> Start {
        Start { after: Some(self.last), events: self.events.next_batch() }
    }
}

/// Takes as many entries as fit into one batch of the namespace, and adds their `outcomes`.
/// `None`: not even the first does.
pub(super) fn compute(
    Start { after, mut events }: Start,
    rows: &impl Rows,
    entries: impl ExactSizeIterator<Item: Borrow<Decoded>>,
    time_limit: Option<Duration>,
    pause: &dyn Fn(),
    outcomes: &mut Vec<Outcome>,
) -> io::Result<Option<Computed>> {
    let started = Instant::now();
    let mut batch = Batch::new(rows).map_err(|e| io_error(&e))?;
    batch.reserve(entries.len());
    let (mut last, mut membership) = (None, None);
    for entry in entries {
        let Decoded { log_id, payload } = entry.borrow();
        let at = |e| corruption::at(&format_args!("log entry {}", log_id.index), e);
        // A survivor skips the indexes that the lost members may have used.
        let mut is_gap = last.or(after).is_some_and(|id: LogId| id.index + 1 != log_id.index);
        outcomes.push(match payload {
            Payload::Blank => None,
            Payload::Membership(members) => {
                membership = Some(members.clone());
                None
            }
            Payload::Malformed(error) => return Err(at(io::Error::other(error.clone()))),
            Payload::Command { command, is_format_1 } => {
                let needs_new_batch = command.op.is_bulk_load() && last.is_some();
                if needs_new_batch || time_limit.is_some() && !batch.is_short(command) {
                    break;
                }
                let applied =
                    if *is_format_1 { batch.apply_format_1(command) } else { batch.apply(command) };
                let reply: CommandResult = applied.map_err(|e| at(io_error(&e)))?;
                is_gap |= command.op.is_bulk_load() && reply.is_ok();
                Some(crate::reply::pack(reply, batch.allowing_policy()))
            }
        });
        events.record(&mut batch, log_id.index, is_gap).map_err(|e| io_error(&e))?;
        last = Some(*log_id);
        if outcomes.len().is_multiple_of(ENTRIES_PER_STEP) {
            pause();
        }
        let is_late = time_limit.is_some_and(|limit| started.elapsed() > limit);
        if batch.is_full() || events.is_full() || is_late {
            break;
        }
    }
    let Some(last) = last else { return Ok(None) };
    let ended = batch.end().map_err(|e| io_error(&e))?;
    Ok(Some(Computed { ended, events, last, membership, started }))
}
