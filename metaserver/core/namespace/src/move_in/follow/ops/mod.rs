//! Applies the edits of a NameNode; see [`crate::move_in::follow`].
//!
//! No permission, quota or lease is checked. Each edit first checks that it fits the rows, and
//! only then changes them. So one that does not fit changes nothing, and stops the following.

mod attributes;
mod blocks;
mod coding;
mod entries;
mod tokens;

use std::cmp::Ordering;

use crate::batch::Batch;
use crate::blocks::BlockPool;
use crate::blocks::block_ids::Counters;
use crate::error::{ErrorKind, Failure};
use crate::features::LATER_IMAGE;
use crate::inode::Inode;
use crate::move_in::MoveIn;
use crate::move_in::follow::{Action, Attribute, Capture, Change, Edit, Edits};
use crate::ops::fail;
use crate::path;
use crate::path::reserved::real_path;
use crate::path::resolve::{ResolvedPath, lookup_path};
use crate::reply::Reply;
use crate::rows::Rows;

/// HDFS counts its ids, stamps and bytes up from small numbers. Below this, no sum overflows.
const MAX_NUMBER: u64 = 1 << 53;

/// Limit of a path in the reason for a stop, characters.
const MAX_SHOWN: usize = 300;

fn misfit<T>(problem: impl Into<String>) -> Result<T, Failure> {
    fail(ErrorKind::Io, problem.into())
}

fn check_number(what: &str, number: u64) -> Result<(), Failure> {
    if number < MAX_NUMBER { Ok(()) } else { misfit(format!("the {what} {number} is too large")) }
}

/// Returns the inode from before the edit, if it is that of an open file.
fn open_file<'r>(at: &'r ResolvedPath<'_>) -> Result<Option<&'r Inode>, Failure> {
    let inode: &Inode = at.existing()?;
    Ok(inode.file().and_then(|body| body.lease.as_ref()).map(|_| inode))
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn follow(&mut self, edits: &Edits) -> Result<Reply, Failure> {
        let mut record = self.following()?;
        let own = self.block_pool()?.namespace_id;
        if edits.namespace_id != own {
            let message = format!(
                "These edits are of another HDFS: its namespaceID is {}, and that of the imported \
                 image is {own}",
                edits.namespace_id
            );
            return fail(ErrorKind::IllegalArgument, message);
        }
        let before = record.txid;
        if !record.has_diverged {
            self.apply_edits(&mut record, edits)?;
        }
        record.known_txid = record.known_txid.max(edits.known_txid).max(record.txid);
        // A follower that fails at the next edit repeats the last one at each of its starts.
        if edits.edits.is_empty() || record.txid > before {
            record.followed_ms = Some(self.now());
        }
        self.set_move_in(&record)?;
        // Only some of the shared changes have events, and readers could not tell which.
        self.events.clear();
        Ok(Reply::Done)
    }

    /// Applies edits up to the first one that stops the following.
    fn apply_edits(&mut self, record: &mut MoveIn, edits: &Edits) -> Result<(), Failure> {
        let next = record.txid.saturating_add(1);
        if edits.first_txid > next {
            record.stopped.get_or_insert_with(|| {
                format!(
                    "The edits {next} to {} are missing. Follow a directory that has them: that \
                     of another NameNode, or of a JournalNode",
                    edits.first_txid - 1
                )
            });
            return Ok(());
        }
        for (txid, edit) in (edits.first_txid..u64::MAX).zip(&edits.edits) {
            match txid.cmp(&record.txid) {
                Ordering::Equal if record.checksum.is_some_and(|own| own != edit.checksum) => {
                    record.has_diverged = true;
                    let place =
                        if self.state.format.has(LATER_IMAGE) { "" } else { " into a new cluster" };
                    record.stopped = Some(format!(
                        "Two directories have different edits with the id {txid}. Import a newer \
                         image{place}"
                    ));
                    break;
                }
                Ordering::Less | Ordering::Equal => {}
                Ordering::Greater => match self.apply_edit(edit, edits.capture) {
                    Ok(()) => {
                        (record.txid, record.checksum) = (txid, Some(edit.checksum));
                        record.stopped = None;
                    }
                    Err(Failure::Fs(error)) => {
                        let place = match &edit.change {
                            Change::At(path, _) => format!(" of {path:.MAX_SHOWN$}"),
                            _ => String::new(),
                        };
                        record.stopped = Some(format!(
                            "The edit {txid}{place} cannot be applied: {:.1000}",
                            error.message
                        ));
                        break;
                    }
                    Err(fatal) => return Err(fatal),
                },
            }
        }
        Ok(())
    }

    /// Each edit has a journal of its own, because the one before may have made a snapshot.
    fn apply_edit(&mut self, edit: &Edit, capture: Capture) -> Result<(), Failure> {
        if let Some(coding) = &edit.coding
            && self.follows_coding()?
        {
            return self.apply_call(edit, |batch| batch.follow_coding(coding));
        }
        match &edit.change {
            Change::None => Ok(()),
            Change::Token(edit) => Ok(self.follow_token(edit)?),
            Change::Unsupported(reason) => misfit(reason),
            Change::Counters(used) => {
                check_number("block id or generation stamp", used.block.max(used.stamp))?;
                self.raise_counters(*used)
            }
            Change::At(path, action) => {
                self.apply_call(edit, |batch| batch.apply_action(path, action, capture))
            }
        }
    }

    /// Runs the `change` of an edit, and keeps its reply for a client that repeats the call.
    fn apply_call(
        &mut self,
        edit: &Edit,
        change: impl FnOnce(&mut Self) -> Result<Reply, Failure>,
    ) -> Result<(), Failure> {
        self.watch_for_snapshots()?;
        let reply = change(self)?;
        let reply = self.opened_from(edit.host, reply)?;
        self.save_for_snapshots()?;
        if let Some(call) = edit.call
            && self.cached_reply(call)?.is_none()
        {
            self.cache_reply(call, &reply)?;
        }
        Ok(())
    }

    /// Returns the reply that the call would have got from metafs.
    fn apply_action(
        &mut self,
        path: &str,
        action: &Action,
        capture: Capture,
    ) -> Result<Reply, Failure> {
        let path = self.path_of_edit(path)?;
        let at = lookup_path(self, &path)?;
        match action {
            Action::Create(new) => return self.follow_create(at, new, None),
            Action::Append { holder, new_block } => {
                return self.follow_append(&at, holder, *new_block);
            }
            Action::Snapshot { change, time } => {
                let is_timed = time.is_some();
                let time = time.unwrap_or(self.now());
                return self.at_time(time, |batch| batch.follow_snapshot(&at, change, is_timed));
            }
            Action::Delete { time } => self.at_time(*time, |batch| batch.follow_delete(at))?,
            Action::Rename { to, enters, time } => {
                self.at_time(*time, |batch| batch.follow_rename(&at, to, *enters))?;
            }
            Action::Concat { sources, time } => {
                self.at_time(*time, |batch| batch.follow_concat(&at, sources))?;
            }
            Action::AddBlock { previous, block } => {
                self.follow_add_block(&at, *previous, *block)?;
                self.grow_snapshots(&at, capture)?;
            }
            Action::SetBlocks(blocks) => {
                self.follow_blocks(&at, blocks)?;
                self.grow_snapshots(&at, capture)?;
            }
            Action::Recover => {
                self.follow_recovery(&at)?;
                self.grow_snapshots(&at, capture)?;
            }
            Action::Close { blocks, mtime, atime } => {
                self.follow_last_blocks(&at, blocks)?;
                self.grow_snapshots(&at, capture)?;
                self.follow_close(&at, (*mtime, *atime))?;
            }
            Action::Truncate { length, block, time } => {
                self.follow_truncate(&at, *length, *block, *time)?;
            }
            Action::Set(attribute) => {
                self.follow_attribute(&at, attribute)?;
                let is_read = matches!(attribute, Attribute::Times { mtime: None, .. });
                if is_read && capture == Capture::NotAtRead {
                    self.grow_snapshots(&at, capture)?;
                } else if let Some(file) = open_file(&at)? {
                    self.end_growth(file.id)?;
                }
            }
        }
        Ok(Reply::Bool(true))
    }

    /// Shows the changes that the edit has made so far in the snapshots that grow with the file.
    fn grow_snapshots(&mut self, at: &ResolvedPath<'_>, capture: Capture) -> Result<(), Failure> {
        if let Some(file) = open_file(at)?.filter(|_| capture != Capture::AtOnce) {
            self.save_growth(file)?;
            self.watch_for_snapshots()?;
        }
        Ok(())
    }

    /// Some edits have the path as the client gave it.
    fn path_of_edit(&mut self, given: &str) -> Result<String, Failure> {
        let normal = path::normalize(given)?;
        if path::is_reserved(&normal) { Ok(real_path(self, &normal)?.into()) } else { Ok(normal) }
    }

    /// Runs changes that clients' operations share, with the time of an edit as the present.
    fn at_time<T>(&mut self, time_ms: i64, change: impl FnOnce(&mut Self) -> T) -> T {
        let present = std::mem::replace(&mut self.state.time_ms, time_ms);
        let result = change(self);
        self.state.time_ms = present;
        result
    }

    fn raise_counters(&mut self, used: Counters) -> Result<(), Failure> {
        let pool = self.block_pool()?;
        let last = Counters::of(&pool).max(used);
        if last != Counters::of(&pool) {
            let (last_block, last_generation_stamp) = (last.block, last.stamp);
            self.set_block_pool(&BlockPool { last_block, last_generation_stamp, ..pool })?;
        }
        Ok(())
    }
}
