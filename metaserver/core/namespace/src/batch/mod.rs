//! Applies commands to committed rows, and collects the changes.
//!
//! [`crate::ops`] implements the operations. Each one first checks everything, in HDFS's order, and
//! then changes the overlay. So a command that fails changes nothing. The one exception is that of
//! HDFS: a client that gets a RecoveryInProgressException may have started this recovery.

pub(crate) mod checksum;
pub(crate) mod ended;
pub(crate) mod journal;
pub(crate) mod layer;
pub(crate) mod load;
mod overlay;
mod retry_cache;
mod slots;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use metafs_format::{Form, Format};

use self::ended::Ended;
use self::layer::Layer;
use self::overlay::Overlay;
use crate::backup;
use crate::blocks::{BlockChanges, FileBlock};
use crate::caller::{CallId, Caller};
use crate::command::{Command, Mutation, Op};
use crate::error::{Failure, FsError, RowsError};
use crate::events::Event;
use crate::features::{EMPTY_TRASH, RESERVED_PATHS};
use crate::inode::{Dentry, Inode};
use crate::keys;
use crate::path::resolve::{Tree, not_formed};
use crate::permission::hidden_names::conceal_quota;
use crate::permission::principal::check_name;
use crate::permission::{self, AllowedBy, Checker};
use crate::policies::PolicyId;
use crate::reply::Reply;
use crate::restrictions::Action;
use crate::rows::{Changes, RetryCacheUse, Rows};
use crate::settings::{BackupMode, Settings};
use crate::state::State;
use crate::subtree::MAX_ENTRIES_IN_APPLY;
use crate::user_limits::accounts::{Account, Holder};

/// A batch with so many bytes of changed rows, before and after, is full.
const MAX_SIZE: usize = 16 << 20;

/// Commands that are applied together.
pub struct Batch<'a, R: Rows + ?Sized> {
    pub(crate) overlay: Overlay<'a, R>,
    /// Its checksums are outdated; see [`Overlay::checksums`].
    pub(crate) state: State,
    pub(crate) settings: Option<Arc<Settings>>,
    pub(crate) settings_changed: bool,
    /// How the current command checks the permissions below a directory that it removes.
    pub(crate) removal_check: RemovalCheck,
    pub(crate) max_entries_in_apply: u64,
    /// Whether the current command follows the rules in `format_1/replay.rs`.
    pub(crate) in_format_1: bool,
    /// Set if a command recorded how far the backup is complete.
    pub(crate) backed_up_index: Option<u64>,
    pub(crate) block_changes: BlockChanges,
    retry_cache_use: RetryCacheUse,
    /// The blocks that the current command has removed, and that snapshots may need.
    pub(crate) removed_blocks: BTreeMap<u64, FileBlock>,
    /// Those of the current command.
    pub(crate) events: Vec<Event>,
    /// Those that the commands have used, with their changes.
    pub(crate) accounts: BTreeMap<Holder, Account>,
    /// See [`Batch::allowing_policy`].
    pub(crate) allowed_by: Option<PolicyId>,
}

/// How a command checks the permissions below a directory that it removes; see [`crate::subtree`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RemovalCheck {
    /// Walks a small tree, and does not remove a large one.
    #[default]
    SmallTree,
    /// Like [`RemovalCheck::SmallTree`], but registers a check of a large tree.
    Register,
    /// The leader has checked everything below this directory.
    Finished(u64),
}

impl Op {
    /// Whether it brings rows of another namespace, or makes room for them. It must be the only
    /// command of its batch, because that does not derive the rows of large ACLs from their inodes.
    pub fn is_bulk_load(&self) -> bool {
        matches!(self, Op::Import(_) | Op::Restore(_) | Op::MakeRoom { .. })
    }
}

/// The caller and the settings of a client's mutation.
pub(crate) struct Actor<'c> {
    /// The user who sends the mutation, and who owns new inodes.
    pub caller: &'c Caller,
    /// The caller for permission checks; see [`permission::effective_caller`].
    pub effective: &'c Checker<'c>,
    pub settings: &'c Settings,
    /// Whether the client has named a path below `/.reserved/raw`.
    pub is_raw: bool,
}

impl<R: Rows + ?Sized> Tree for Batch<'_, R> {
    fn inode(&mut self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        self.overlay.inode(id)
    }

    fn child(&mut self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        self.overlay.child(parent, name)
    }

    fn entries(
        &mut self,
        parent: u64,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Dentry)>, RowsError> {
        self.overlay.children(parent, after, limit)
    }

    fn first_row(
        &mut self,
        prefix: &[u8],
        from: &[u8],
    ) -> Result<Option<(Vec<u8>, Bytes)>, RowsError> {
        Ok(self.overlay.scan_raw_from(prefix, from, 1)?.pop())
    }

    fn dentry(&mut self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        self.overlay.dentry(parent, name)
    }

    fn row<T: Form>(&mut self, key: &[u8]) -> Result<Option<T>, RowsError> {
        self.overlay.raw(key)?.map(|value| keys::decode(key, &value)).transpose()
    }
}

impl<'a, R: Rows + ?Sized> Batch<'a, R> {
    /// Creates an empty batch over `rows`.
    ///
    /// # Errors
    /// If the state or the settings cannot be read.
    pub fn new(rows: &'a R) -> Result<Self, RowsError> {
        Ok(Self {
            overlay: Overlay::new(rows),
            state: rows.state()?.into_owned(),
            settings: rows.settings()?.into_owned(),
            settings_changed: false,
            removal_check: RemovalCheck::default(),
            max_entries_in_apply: MAX_ENTRIES_IN_APPLY,
            in_format_1: false,
            backed_up_index: None,
            block_changes: BlockChanges::default(),
            retry_cache_use: RetryCacheUse::default(),
            removed_blocks: BTreeMap::new(),
            events: Vec::new(),
            accounts: BTreeMap::new(),
            allowed_by: None,
        })
    }

    /// Allocates the memory that so many usual commands need.
    pub fn reserve(&mut self, commands: usize) {
        self.overlay.reserve(commands);
    }

    /// Whether the next command needs a new batch.
    ///
    /// That is so if this one is large enough, or contains rows of an import or a restore: other
    /// commands must read those from committed rows.
    pub fn is_full(&self) -> bool {
        self.overlay.size() >= MAX_SIZE || self.overlay.is_bulk_load()
    }

    /// Replaces [`MAX_ENTRIES_IN_APPLY`], so that small trees count as large in tests.
    pub fn set_max_entries_in_apply(&mut self, entries: u64) {
        self.max_entries_in_apply = entries;
    }

    /// The replicated settings after the commands so far.
    pub fn settings(&self) -> Option<&Arc<Settings>> {
        self.settings.as_ref()
    }

    /// See [`State::state_id_base`].
    pub fn state_id_base(&self) -> u64 {
        self.state.state_id_base
    }

    /// Applies a command. If it fails, it changes at most replicated time.
    ///
    /// # Errors
    /// The outer error is a failure of the server, which must stop. The inner one is the answer to
    /// the client.
    pub fn apply(&mut self, command: &Command) -> Result<Result<Reply, FsError>, RowsError> {
        let before_ms = self.state.time_ms;
        self.state.time_ms = before_ms.max(command.time_ms);
        self.events.clear();
        self.allowed_by = None;
        if let Err(error) = self.state.format.require(command.op.needs()) {
            return Ok(Err(error.into()));
        }
        if !command.op.is_bulk_load() {
            self.watch_for_snapshots()?;
        }
        let result = match &command.op {
            Op::Client(caller, mutation) => self.apply_mutation(caller, mutation),
            Op::SetSettings(settings) => self.set_settings(settings),
            Op::Reap { max_inodes } => {
                self.if_allowed(Action::CleanUp, |batch| batch.reap(*max_inodes))
            }
            Op::ExpireLeases { max_files } => {
                self.if_allowed(Action::Maintain, |batch| batch.expire_leases(*max_files))
            }
            Op::Import(chunk) => self.if_allowed(Action::Import, |batch| batch.import(chunk)),
            Op::AtMostOnce(call, caller, mutation) => self.at_most_once(*call, caller, mutation),
            Op::ForceRole { name, role } => self.force_role(name, *role),
            Op::ClearForcedRoles => self.clear_forced_roles(),
            Op::Restore(step) => self.restore(step),
            Op::RecordUpload(progress) => self.record_upload(*progress).map_err(Failure::from),
            Op::RemoveSubtree { check, call, caller, mutation } => {
                self.remove_subtree(*check, *call, caller, mutation)
            }
            Op::RestartLeases => {
                self.state.leases_restarted_ms = self.state.time_ms;
                Ok(Reply::Done)
            }
            Op::EndSubtreeCheck { check } => {
                self.end_subtree_check(*check);
                Ok(Reply::Done)
            }
            Op::Admit(admission) => self.admit(*admission),
            Op::CreateBlockPool(pool) => {
                self.if_allowed(Action::Maintain, |batch| batch.create_block_pool(pool))
            }
            Op::Blocks(op) => self.manage_blocks(op),
            Op::RaiseFormat(format) => self.raise_format(*format),
            Op::Survey(step) => self.if_allowed(Action::CleanUp, |batch| batch.survey(step)),
            Op::RecordAccess { inode } => {
                self.if_allowed(Action::Maintain, |batch| batch.record_access(*inode))
            }
            Op::Tokens(op) => self.change_tokens(op),
            Op::RecordTime { jumped_from_ms } => {
                if let Some(from_ms) = *jumped_from_ms {
                    self.state.leases_restarted_ms = self.state.time_ms;
                    // A leader that has just started may not have applied its whole log.
                    let from_ms = from_ms.max(before_ms);
                    self.record_time_jump(from_ms)?;
                    self.skip_jump_in_retry_cache(from_ms);
                }
                Ok(Reply::Done)
            }
            Op::ExpireKept => self.if_allowed(Action::Maintain, Self::expire_kept),
            Op::CloseKept { files } => {
                self.if_allowed(Action::Maintain, |batch| batch.close_kept(files))
            }
            Op::MergeSnapshots { max_rows } => {
                self.if_allowed(Action::CleanUp, |batch| batch.merge_snapshots(*max_rows))
            }
            Op::MoveIn(op) => self.change_move(op),
            Op::Follow(edits) => self.follow(edits),
            Op::Policies(op) => self.change_policies(op),
            Op::RecordKeyDates(dates) => {
                self.if_allowed(Action::Maintain, |batch| batch.record_key_dates(dates))
            }
            Op::MoveOut(op) => self.change_move_out(op),
            Op::MakeRoom { image, max_rows } => {
                self.if_allowed(Action::Import, |batch| batch.make_room(image, *max_rows))
            }
            Op::Census { max_rows } => {
                self.if_allowed(Action::CleanUp, |batch| batch.continue_census(*max_rows))
            }
        };
        if !matches!(result, Err(Failure::Rows(_))) {
            self.save_for_snapshots()?;
            self.count_writes(command.op.is_bulk_load())?;
            if let Op::Client(caller, _)
            | Op::AtMostOnce(_, caller, _)
            | Op::RemoveSubtree { caller, .. } = &command.op
            {
                self.count_events(&caller.user, Some(caller.superuser), 0)?;
            }
        }
        match result {
            Ok(reply) => Ok(Ok(reply)),
            Err(Failure::Fs(error)) => Ok(Err(error)),
            Err(Failure::Rows(fatal)) => Err(fatal),
        }
    }

    /// Returns the changes, each row once.
    ///
    /// # Errors
    /// If a value cannot be encoded.
    pub fn finish(self) -> Result<Changes, RowsError> {
        let rows = self.overlay.committed();
        self.end()?.encode(&*rows.state()?)
    }

    /// Does the part of [`Self::finish`] that reads rows, and leaves the rest to [`Ended::encode`].
    ///
    /// # Errors
    /// If a row cannot be read.
    pub fn end(mut self) -> Result<Ended, RowsError> {
        self.store_accounts()?;
        let log_for_backup = match self.settings.clone() {
            Some(settings) if settings.backup_mode().is_some() => {
                let restore = self.relevant_restore_state(&settings)?;
                let mode = backup::mode(&settings, self.state.admission, restore.as_ref());
                mode != BackupMode::Recovery
            }
            _ => false,
        };
        let (slots, loaded) = self.overlay.end();
        let changes = Changes {
            settings: self.settings.clone().filter(|_| self.settings_changed),
            log_for_backup,
            backed_up_index: self.backed_up_index,
            blocks: self.block_changes,
            retry_cache: self.retry_cache_use,
            ..Changes::default()
        };
        let layer = Arc::new(Layer { slots, state: self.state, settings: self.settings });
        Ok(Ended { layer, loaded, changes })
    }

    pub(crate) fn apply_mutation(
        &mut self,
        caller: &Caller,
        mutation: &Mutation,
    ) -> Result<Reply, Failure> {
        let Some(settings) = self.settings.clone() else {
            return Err(not_formed().into());
        };
        self.check_writable(mutation)?;
        if !self.in_format_1 {
            check_name(&caller.user)?;
            mutation.check()?;
        }
        let effective = permission::effective_caller(caller, &settings, Some(mutation));
        if self.state.policies.is_none() {
            settings.admit_without_policies(&effective)?;
        }
        let allowed_by = AllowedBy::none();
        let effective = self.checker(&effective)?.reporting_to(&allowed_by);
        let actor = Actor { caller, effective: &effective, settings: &settings, is_raw: false };
        self.verify_events(&actor, mutation)?;
        let result = match self.state.format.has(RESERVED_PATHS) && mutation.has_reserved_path() {
            true => self.mutate_reserved(actor, mutation),
            false => self.mutate(&actor, mutation),
        };
        self.allowed_by = allowed_by.get();
        result.map_err(|failure| match mutation {
            Mutation::Complete { path, inode, .. }
            | Mutation::AddBlock { path, inode, .. }
            | Mutation::CompleteBlocks { path, inode, .. } => {
                conceal_quota(self, &effective, (path, *inode), failure)
            }
            _ => failure,
        })
    }

    /// Removes a large tree if the leader has checked it, or registers a check.
    fn remove_subtree(
        &mut self,
        check: Option<u64>,
        call: Option<CallId>,
        caller: &Caller,
        mutation: &Mutation,
    ) -> Result<Reply, Failure> {
        self.removal_check = match check.and_then(|id| self.end_subtree_check(id)) {
            Some(check) if check.caller == *caller => RemovalCheck::Finished(check.directory),
            _ => RemovalCheck::Register,
        };
        let reply = match call {
            Some(call) => self.at_most_once(call, caller, mutation),
            None => self.apply_mutation(caller, mutation),
        };
        self.removal_check = RemovalCheck::default();
        reply
    }

    fn raise_format(&mut self, format: Format) -> Result<Reply, Failure> {
        if format > Format::NEWEST {
            return Err(RowsError::NewerFormat(format).into());
        }
        let former = self.state.format;
        self.state.format = former.max(format);
        self.raise_retry_cache(former);
        self.leave_out_open_files(former)?;
        self.settle_settings()?;
        Ok(Reply::Done)
    }

    /// Applies new settings. The first ones also create the root directory.
    fn set_settings(&mut self, settings: &Settings) -> Result<Reply, Failure> {
        if !self.in_format_1 {
            settings.check_at(self.state.format).map_err(FsError::from)?;
        }
        // The admin API hides this note, so a caller that changes another setting omits it.
        let noted = self.settings.as_ref().and_then(|present| present.authenticates);
        let authenticates = settings.authenticates.or(noted);
        // Without it, no client could read an encryption zone. So only "" removes it.
        let kept = self.settings.as_ref().and_then(|present| present.key_provider.clone());
        let key_provider = settings.key_provider.clone().or(kept.filter(|uri| !uri.is_empty()));
        let settings = &Settings { authenticates, key_provider, ..self.inherit_blocks(settings)? };
        match &self.settings {
            Some(present) if settings.generation < present.generation => return Ok(Reply::Done),
            Some(present) if **present == *settings => return Ok(Reply::Done),
            Some(_) => self.check_mode_change(settings)?,
            None => {
                let root = Inode::root(settings, self.state.time_ms);
                self.overlay.new_inode(Arc::new(root));
                self.start_survey()?;
                if self.state.format.has(EMPTY_TRASH) {
                    self.overlay.set_raw(keys::TRASH_KEY, Some(keys::PRESENT))?;
                }
            }
        }
        let (first, restore_started) = (self.settings.is_none(), self.restore_state()?.is_some());
        self.state.admission = self.state.admission.with(settings, first, restore_started);
        self.state.drain_started_ms.take_if(|_| settings.backup_mode().is_none());
        self.record_move(settings)?;
        self.settle_user_limits(settings);
        let former = self.settings.replace(Arc::new(settings.clone()));
        self.settings_changed = true;
        self.settle_settings()?;
        if settings.events.is_some() && former.as_ref().is_none_or(|it| it.events.is_none()) {
            // So a reader of another cluster finds a gap.
            self.raise_state_id();
        }
        // Clients could not renew leases if the namespace was read-only until now. Besides, a
        // shorter limit must not end leases at once.
        self.state.leases_restarted_ms = self.state.time_ms;
        let record = |batch: &mut Self| {
            batch.record_retention(former.as_deref())?;
            Ok(Reply::Done)
        };
        match self.if_allowed(Action::Maintain, record) {
            // The rows must stay those of the backup or the export. The settings apply anyway.
            Err(Failure::Fs(_)) => Ok(Reply::Done),
            other => other,
        }
    }
}
