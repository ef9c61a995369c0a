//! Produces the report for one request.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use jiff::Timestamp;
use metafs_auth::{Identity, audit};
use metafs_datanodes::{Location, Version};
use metafs_frontend::lost_blocks::{Loss, LostBlocks};
use metafs_frontend::walk::{Entry, Walk};
use metafs_frontend::{Backend, CommittedView, Freshness, deciding_policy};
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::inode::Kind;
use metafs_namespace::policies::PolicyId;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{Caller, ErrorKind, FsError, Mutation, Settings};

use super::options::{Mode, Options};
use super::output::Output;
use super::report::{self, CheckedBlock};
use super::totals::Totals;

pub(super) struct Fsck {
    pub(super) backend: Arc<dyn Backend>,
    pub(super) settings: Arc<Settings>,
    pub(super) identity: Identity,
    pub(super) caller: Caller,
    pub(super) ip: IpAddr,
    pub(super) is_audited: bool,
    /// The id of the block pool.
    pub(super) pool: String,
    pub(super) options: Options,
}

fn require_superuser(caller: &Caller, settings: &Settings) -> Result<(), FsError> {
    if caller.superuser || !settings.permissions_enabled {
        return Ok(());
    }
    let user = &caller.user;
    let message = format!("Access denied for user {user}. Superuser privilege is required");
    Err(FsError::new(ErrorKind::AccessControl, message))
}

impl Fsck {
    pub(super) async fn run(&self, mut out: Output) {
        let path = &self.options.path;
        let (result, policy) = deciding_policy::of(Box::pin(self.report(&mut out))).await;
        let denied = result.as_ref().is_err_and(|error| error.kind == ErrorKind::AccessControl);
        self.log("fsck", path, !denied, policy);
        match result {
            Ok(()) => out.finish("").await,
            Err(FsError { kind: ErrorKind::FileNotFound, message }) => {
                out.finish(&format!("\n\n{message}\n")).await;
            }
            // Clients know this message. Old ones do not, but stop at a cookie that is no number.
            Err(FsError { message, .. }) if denied && self.options.mode == Mode::ListCorrupt => {
                let end = format!("{message}\nCookie:\tnone\n\nFsck on path '{path}' FAILED\n");
                out.finish(&end).await;
            }
            // After any other last line, the client would ask for more files without end.
            Err(error) if self.options.mode == Mode::ListCorrupt => out.abort(error).await,
            Err(FsError { message, .. }) => {
                out.finish(&format!("\n{message}\n\n\nFsck on path '{path}' FAILED\n")).await;
            }
        }
    }

    async fn report(&self, out: &mut Output) -> Result<(), FsError> {
        let (user, ip, path) = (&self.caller.user, self.ip, &self.options.path);
        let now = Timestamp::now();
        out.write(&format!(
            "FSCK started by {user} (auth:{}) from /{ip} for path {path} at {now:.0}\n\n",
            self.identity.method.name()
        ))
        .await?;
        match &self.options.mode {
            Mode::Check => self.check_tree(out).await,
            Mode::ListCorrupt => self.list_corrupt(out).await,
            Mode::Blocks(names) => {
                require_superuser(&self.caller, &self.settings)?;
                for name in names.split_whitespace() {
                    out.write(&self.describe_block(name).await?).await?;
                }
                Ok(())
            }
            Mode::Unsupported(option) => {
                let message = format!("The option -{option} is not supported by metafs");
                Err(FsError::new(ErrorKind::Unsupported, message))
            }
        }
    }

    async fn check_tree(&self, out: &mut Output) -> Result<(), FsError> {
        let (started, path) = (Instant::now(), &self.options.path);
        let mut walk = Walk::new(path).with_snapshots(self.options.snapshots);
        let mut totals = Totals::default();
        while let Some(mut step) = walk.next(&*self.backend, &self.caller).await? {
            while let Some(entry) = step.next_entry() {
                if entry.status.kind == Kind::Directory {
                    totals.directories += 1;
                    if self.options.files {
                        out.write(&format!("{} <dir>\n", entry.path)).await?;
                    }
                } else if entry.status.under_construction
                    && !self.options.open_files
                    && entry.lost_blocks(self.backend.datanodes()).next().is_none()
                {
                    totals.section(&entry.status).open_files += 1;
                } else {
                    self.check_file(entry, &mut totals, out).await?;
                }
            }
            out.keep_alive().await?;
        }
        if metafs_frontend::check_reported(&*self.backend).is_err() {
            out.write("\nThe server has just started, and may not know all replicas yet.\n")
                .await?;
        }
        let mut live = self.backend.datanodes().datanodes(Instant::now());
        live.retain(|datanode| datanode.is_live);
        totals.shows_store =
            self.backend.peek(|view| Ok(view.eras()?.all.is_empty())) == Some(false);
        let mut summary = totals.summary(&live, self.settings.default_replication);
        if self.options.policies {
            summary += &totals.policies.text();
        }
        drop(live);
        let (now, ms, status) = (Timestamp::now(), started.elapsed().as_millis(), totals.status());
        out.write(&format!(
            "{summary}FSCK ended at {now:.0} in {ms} milliseconds\n\n\n\
             The filesystem under path '{path}' is {status}\n"
        ))
        .await
    }

    async fn check_file(
        &self,
        file: &Entry,
        totals: &mut Totals,
        out: &mut Output,
    ) -> Result<(), FsError> {
        let (Entry { path, status, .. }, options) = (file, &self.options);
        let blocks: Vec<_> =
            file.blocks.iter().map(|block| self.check_block(block, status.replication)).collect();
        blocks.iter().try_for_each(|block| self.check_awaited(block, path))?;
        totals.section(status).add_file(status.length, &blocks);
        if options.policies {
            let policy = StoragePolicy::of(status.storage_policy);
            for block in &file.blocks {
                let kinds = self.replicas(block).into_iter().map(|replica| replica.kind);
                totals.policies.add(policy.for_striping(block.striping), kinds.collect());
            }
        }
        // The first problem continues the line of the file.
        let mut heading =
            (options.files || status.under_construction).then(|| report::file_heading(file));
        let mut line = |problem: String| {
            heading.take().unwrap_or_else(|| format!("{path}: ")) + &problem + "\n"
        };
        for block in &blocks {
            out.write(&block.problem().map(&mut line).unwrap_or_default()).await?;
        }
        for block in file.blocks.iter().filter(|block| self.is_suspect(block)) {
            totals.section(status).suspect_blocks += 1;
            out.write(&line(report::suspect(block.block.id))).await?;
        }
        for loss in report::losses(&blocks) {
            out.write(&line(loss)).await?;
        }
        let needs_stopped = blocks.iter().any(CheckedBlock::needs_stopped);
        if needs_stopped {
            out.write(&line(report::NEEDS_STOPPED.to_owned())).await?;
        }
        if status.under_construction
            && blocks.last().is_some_and(|last| last.stored.is_being_written() && last.is_lost())
        {
            out.write(&line(report::LOST_LAST_BLOCK.to_owned())).await?;
        }
        if let Some(heading) = heading {
            out.write(&format!("{heading} OK\n")).await?;
        }
        if options.files && options.blocks {
            for (index, block) in blocks.iter().enumerate() {
                let line = block.line(index, &self.replicas(block.stored), options);
                out.write(&line).await?;
            }
            out.write("\n").await?;
        }
        if options.delete && !status.under_construction && blocks.iter().any(|b| b.is_lost()) {
            self.delete(file, needs_stopped, out).await?;
        }
        Ok(())
    }

    /// Ends the report without a verdict if a DataNode that is still awaited may have a lost block.
    fn check_awaited(&self, block: &CheckedBlock<'_>, path: &str) -> Result<(), FsError> {
        if !block.is_lost() || !self.backend.datanodes().awaits_datanodes(Instant::now()) {
            return Ok(());
        }
        let message = format!(
            "{path} cannot be checked yet: since its start, the server waits for DataNodes that \
             may have its blocks. `metactl datanodes list` names them. Try again later"
        );
        Err(FsError::new(ErrorKind::Retriable, message))
    }

    fn check_block<'a>(&'a self, stored: &'a FileBlock, replication: u16) -> CheckedBlock<'a> {
        let tiered = stored.tiered_replicas().filter(|_| self.settings.tiers_blocks());
        let indices = stored.striping.map(|own| match stored.is_being_written() {
            true => u16::from(own.width()),
            false => u16::from(own.needed(stored.block.length) + own.parity),
        });
        let replication = indices.or(tiered).unwrap_or(replication);
        let health = self.backend.datanodes().health(stored, replication, Instant::now());
        let is_in_progress = stored.is_being_written()
            && !self.backend.datanodes().is_recent_block_missing(stored.block.id);
        let known = self.backend.datanodes();
        let store_fault = match known.lost_blocks(stored.block.id, 1) == [stored.block.id] {
            true => self
                .backend
                .peek(|view| Ok(view.eras()?))
                .and_then(|eras| known.store_fault(&eras, stored)),
            false => None,
        };
        let has_excess = match stored.striping {
            Some(_) => {
                known.all_replicas(stored, 1, Instant::now()).iter().any(|(_, excess)| *excess)
            }
            None => health.in_service > usize::from(replication),
        };
        CheckedBlock {
            has_excess,
            store_fault,
            pool: &self.pool,
            stored,
            is_in_progress,
            is_in_store: self.backend.datanodes().is_in_store(stored),
            replication: replication.into(),
            health,
            stopped: match health.leaving {
                0 => 0,
                _ => known.only_on_stopped(stored, Instant::now()),
            },
        }
    }

    /// Whether a block's data comes from replicas that a lost cluster has changed.
    fn is_suspect(&self, stored: &FileBlock) -> bool {
        let (block, datanodes) = (&stored.block, self.backend.datanodes());
        let has_only_newer = !stored.is_being_written()
            && datanodes.has_only_newer(stored, Instant::now())
            && !datanodes.is_in_store(stored);
        let is_suspect = self.backend.peek(|view| {
            // A client may have appended since the file was listed.
            Ok(view.is_cut_back(block.id)?
                || (has_only_newer
                    && view.block_by_id(block.id)?.is_some_and(|now| now.block == *stored)))
        });
        is_suspect == Some(true)
    }

    fn replicas(&self, block: &FileBlock) -> Vec<Location> {
        metafs_frontend::locate(self.backend.datanodes(), block, Instant::now())
    }

    /// Deletes a file that has lost a block.
    async fn delete(
        &self,
        file: &Entry,
        needs_stopped: bool,
        out: &mut Output,
    ) -> Result<(), FsError> {
        let (path, datanodes) = (&file.path, self.backend.datanodes());
        if file.is_in_snapshot() {
            return out.write(&format!("{path}: not deleted, because it is in a snapshot\n")).await;
        }
        if needs_stopped {
            let message = format!("{path} was not deleted: {}", report::NEEDS_STOPPED);
            return Err(FsError::new(ErrorKind::Io, message));
        }
        let striping = file.status.ec_policy.map(|policy| policy.striping);
        let may_return = |block| {
            datanodes.may_return(
                Version { block, striping },
                file.status.replication,
                Instant::now(),
            )
        };
        if datanodes.blocks_status().is_none_or(|status| status.paused)
            || file.lost_blocks(datanodes).any(may_return)
        {
            let message = format!(
                "{path} was not deleted: DataNodes with its blocks may still return. Try again \
                 later, or remove the file with hadoop fs -rm"
            );
            return Err(FsError::new(ErrorKind::Io, message));
        }
        metafs_frontend::await_former_leaders_blocks(&*self.backend, file.blocks.iter()).await;
        // The report may have waited long for the client since the file was read.
        let mut present = match Walk::new(path).next(&*self.backend, &self.caller).await {
            Err(error) if error.kind == ErrorKind::FileNotFound => return Ok(()),
            entries => entries?.unwrap_or_default(),
        };
        let is_unchanged =
            present.next_entry().is_some_and(|present| present.blocks == file.blocks);
        if !is_unchanged || file.lost_blocks(datanodes).next().is_none() {
            return Ok(());
        }
        let delete = Mutation::Delete { path: path.clone(), recursive: false };
        self.backend.mutate(self.caller.clone(), delete, None).await?;
        self.log("delete", path, true, None);
        out.write(&format!("{path}: deleted\n")).await
    }

    /// Lists all lost blocks in one response. HDFS needs a request for each page.
    async fn list_corrupt(&self, out: &mut Output) -> Result<(), FsError> {
        require_superuser(&self.caller, &self.settings)?;
        let path = &self.options.path;
        let mut lost =
            LostBlocks::new(&*self.backend, Walk::new(path), self.options.snapshots).await;
        let mut rest = "no";
        while let Some(losses) = lost.next(&*self.backend, &self.caller).await? {
            for Loss { path, blocks } in losses {
                for block in blocks {
                    rest = "no more";
                    out.write(&format!("blk_{}\t{path}\n", block.id.cast_signed())).await?;
                }
            }
            out.keep_alive().await?;
        }
        out.write(&format!("\n\nThe filesystem under path '{path}' has {rest} CORRUPT files\n"))
            .await
    }

    /// Describes a block with a name such as `blk_1073741825`. A generation stamp may follow.
    async fn describe_block(&self, name: &str) -> Result<String, FsError> {
        let id = name.strip_prefix("blk_").and_then(|rest| rest.split('_').next()?.parse().ok());
        let Some(id) = id.map(i64::cast_unsigned) else {
            return Ok(format!("Incorrect blockId format: {name}\n"));
        };
        let find = |view: &CommittedView<'_>| {
            self.backend.datanodes().follow_marks(|| view.damaged_replicas(), Instant::now())?;
            let Some(stored) = view.block_by_id(id)? else { return Ok(None) };
            if let Some(path) = view.visible_path(stored.file)? {
                return Ok(Some((path, stored)));
            }
            let is_kept = view.is_kept(stored.file)?;
            Ok(is_kept.then(|| ("a deleted file that is kept for undelete".to_owned(), stored)))
        };
        Ok(match self.backend.query(Freshness::Linearizable, find).await? {
            Some((path, stored)) => {
                let checked = self.check_block(&stored.block, stored.replication);
                self.check_awaited(&checked, &path)?;
                let (known, now) = (self.backend.datanodes(), Instant::now());
                let replicas = match checked.is_in_progress {
                    true => {
                        self.replicas(&stored.block).into_iter().map(|at| (at, false)).collect()
                    }
                    false => known.all_replicas(&stored.block, checked.replication, now),
                };
                checked.details(&path, &replicas)
            }
            None => format!("Block {name} does not exist\n"),
        })
    }

    fn log(&self, command: &str, path: &str, allowed: bool, policy: Option<PolicyId>) {
        if self.is_audited {
            let entry = audit::Entry::of(&self.identity, self.ip, command, "webhdfs");
            audit::log(&audit::Entry { allowed, src: path, policy, ..entry });
        }
    }
}
