//! Applies the edits that add, move and remove directory entries and snapshots.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::attributes::{check_policy, check_xattrs, with_acl};
use super::{check_number, misfit};
use crate::batch::Batch;
use crate::blocks::MAX_BLOCKS;
use crate::differences::Differences;
use crate::erasure_coding::EcPolicy;
use crate::error::Failure;
use crate::inode::{Body, DirectoryBody, FileBody, Inode, OpenFile, Striped, Usage};
use crate::move_in::follow::{NewInode, SnapshotChange};
use crate::ops::create::verify_replication;
use crate::ops::ids;
use crate::ops::leases::check_holder;
use crate::path;
use crate::path::resolve::{ResolvedPath, lookup_path};
use crate::permission::access::PERMISSION_MASK;
use crate::permission::principal::check_name;
use crate::quota::usage::{Delta, verify_total};
use crate::reply::{FileStatus, Reply};
use crate::rows::Rows;
use crate::snapshots::versions::find_snapshot;
use crate::snapshots::{DOT_SNAPSHOT, Snapshot};

/// Returns the directory for a new entry, and checks the entry's name.
fn directory_of<'a>(at: &'a ResolvedPath<'_>) -> Result<&'a Arc<Inode>, Failure> {
    let Some(parent) = at.parent().filter(|parent| parent.is_directory()) else {
        return misfit(format!("the directory above {} does not exist", at.path));
    };
    path::check_component(path::parent(at.path).unwrap_or("/"), at.name())?;
    Ok(parent)
}

/// Checks a new inode, and returns it without xattrs and storage policy.
fn build(
    at: &ResolvedPath<'_>,
    parent: u64,
    new: &NewInode,
    policy: Option<EcPolicy>,
) -> Result<Inode, Failure> {
    check_number("inode id", new.id)?;
    check_name(&new.owner).and(check_name(&new.group))?;
    check_policy(new.storage_policy)?;
    check_xattrs(0, new.xattrs.iter().map(|(name, value)| (name, value.len())))?;
    let body = match &new.file {
        Some(file) => {
            let replication = if policy.is_some() { 1 } else { file.replication };
            verify_replication(at.path, replication)?;
            check_holder(&file.holder)?;
            Body::File(FileBody {
                length: 0,
                replication,
                block_size: file.block_size,
                lease: Some(OpenFile {
                    holder: file.holder.as_str().into(),
                    append: true,
                    host: None,
                }),
                striped: policy.map(Striped::of),
            })
        }
        None => Body::Directory(DirectoryBody {
            children: 0,
            below: Usage::default(),
            quota: None,
            space_quota: None,
            scheme: Default::default(),
        }),
    };
    let mut inode = Inode {
        id: new.id,
        parent,
        name: at.name().into(),
        owner: new.owner.as_str().into(),
        group: new.group.as_str().into(),
        permission: new.permission & PERMISSION_MASK,
        mtime: new.mtime,
        atime: new.atime,
        acl: None,
        xattrs: 0,
        storage_policy: 0,
        reserved: 0,
        disk_below: 0,
        type_quotas: Default::default(),
        types_below: Default::default(),
        counts_by_type: false,
        snapshots: Default::default(),
        has_key: false,
        encryption: None,
        body,
    };
    (inode.permission, inode.acl) = with_acl(&inode, &new.acl, at.path)?;
    Ok(inode)
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn follow_create(
        &mut self,
        at: ResolvedPath<'_>,
        new: &NewInode,
        policy: Option<EcPolicy>,
    ) -> Result<Reply, Failure> {
        let parent = directory_of(&at)?;
        let inode = Arc::new(build(&at, parent.id, new, policy)?);
        if new.id < self.state.next_inode {
            return misfit(format!("the inode id {} was used before", new.id));
        }
        let replaced = at.target().cloned();
        let overwrites = new.file.as_ref().is_some_and(|file| file.overwrites);
        if replaced.as_ref().is_some_and(|replaced| replaced.is_directory() || !overwrites) {
            return misfit("it exists already");
        }
        let differences = Differences::between(parent, &inode);
        let storage_policy = match new.storage_policy {
            0 => at.inherited_storage_policy(),
            own => own,
        };
        let encryption = self.encryption_from(&at, &inode, &new.xattrs)?;
        let above = at.into_ancestor_ids();
        if let Some(replaced) = &replaced {
            self.at_time(new.mtime, |batch| batch.unlink(&above, replaced))?;
            self.discard(replaced)?;
        }
        self.state.next_inode = new.id + 1;
        self.add_usage(&above, Delta::of(&inode))?;
        self.touch_directory(inode.parent, 1, new.mtime)?;
        self.link(&inode)?;
        self.overlay.new_inode(inode.clone());
        self.mark(inode.parent, differences)?;
        self.change_policy(&above, &inode, new.storage_policy)?;
        for (name, value) in &new.xattrs {
            self.store_xattr(new.id, name, Some(value))?;
        }
        let Some(file) = &new.file else { return Ok(Reply::Bool(true)) };
        self.open_lease(&file.holder, new.id)?;
        let status = FileStatus { storage_policy, encryption, ..FileStatus::of(&inode, "") };
        Ok(Reply::Opened(Box::new(status)))
    }

    /// Returns an inode that may leave its directory.
    fn removable(&mut self, at: &ResolvedPath<'_>) -> Result<Arc<Inode>, Failure> {
        let inode = at.existing()?;
        if at.is_root() {
            return misfit("the root cannot be removed");
        }
        self.verify_no_snapshots(inode, at.path)?;
        Ok(inode.clone())
    }

    pub(super) fn follow_delete(&mut self, at: ResolvedPath<'_>) -> Result<(), Failure> {
        let inode = self.removable(&at)?;
        self.unlink(&at.into_ancestor_ids(), &inode)?;
        self.discard(&inode)?;
        Ok(())
    }

    pub(super) fn follow_rename(
        &mut self,
        from: &ResolvedPath<'_>,
        to: &str,
        enters: bool,
    ) -> Result<(), Failure> {
        let source = self.removable(from)?;
        let given = self.path_of_edit(to)?;
        let inside;
        let mut to = lookup_path(self, &given)?;
        if enters && to.path != from.path && to.target().is_some_and(|it| it.is_directory()) {
            inside = path::join(&given, from.name());
            to = lookup_path(self, &inside)?;
        }
        if to.path == from.path {
            return Ok(());
        }
        if path::starts_with(to.path, from.path) {
            return misfit(format!("its destination {} is below it", to.path));
        }
        let parent = directory_of(&to)?;
        Self::verify_not_nested(&source, to.ancestors(), ("rename", from.path, to.path))?;
        if let Some(target) = to.target() {
            if enters || target.directory().is_some_and(|body| body.children > 0) {
                return misfit(format!("its destination {} exists", to.path));
            }
            let replaced = self.removable(&to)?;
            self.unlink(&ids(to.ancestors()), &replaced)?;
            self.discard(&replaced)?;
        }
        self.move_entry(from, &to, &source, parent)
    }

    pub(super) fn follow_concat(
        &mut self,
        to: &ResolvedPath<'_>,
        sources: &[String],
    ) -> Result<(), Failure> {
        let target = to.file()?;
        let is_closed = |inode: &Inode| inode.file().is_some_and(|file| file.lease.is_none());
        if !is_closed(target) {
            return misfit("it is open");
        }
        let (mut parts, mut seen) = (Vec::new(), BTreeSet::from([target.id]));
        let mut blocks = target.block_count();
        for path in sources {
            let path = self.path_of_edit(path)?;
            let part = lookup_path(self, &path)?.file()?.clone();
            blocks += part.block_count();
            if blocks > MAX_BLOCKS {
                return misfit(format!("it would have more than {MAX_BLOCKS} blocks"));
            }
            if part.parent != target.parent
                || part.striping() != target.striping()
                || !is_closed(&part)
                || !seen.insert(part.id)
                || self.is_in_snapshot(part.id)?
            {
                return misfit(format!("{path} cannot be appended to it"));
            }
            parts.push(part);
        }
        let length = parts.iter().chain([target]).map(|file| file.usage().length).sum();
        verify_total(to.ancestors(), Delta::resize(target, length))?;
        Ok(self.join_files(&ids(to.ancestors()), target, &parts)?)
    }

    /// `is_timed`: whether the edit has a time. Only those versions of HDFS set it in a rename.
    pub(super) fn follow_snapshot(
        &mut self,
        at: &ResolvedPath<'_>,
        change: &SnapshotChange,
        is_timed: bool,
    ) -> Result<Reply, Failure> {
        match change {
            SnapshotChange::Allow => self.allow_snapshots(at)?,
            SnapshotChange::Disallow => self.disallow_snapshots(at)?,
            SnapshotChange::Create(name) => {
                self.create_snapshot(at, name, None)?;
                return Ok(Reply::Path(path::join(&path::join(at.path, DOT_SNAPSHOT), name)));
            }
            SnapshotChange::Rename { old, new } => {
                self.rename_snapshot(at, old, new)?;
                if is_timed && old != new {
                    let snapshot = Snapshot { time_ms: self.now(), ..self.named(at, new)? };
                    self.store_snapshot(at.snapshottable()?.id, &snapshot)?;
                }
            }
            SnapshotChange::Delete(name) => {
                let snapshot = self.named(at, name)?;
                self.delete_snapshot(at, &snapshot)?;
            }
        }
        Ok(Reply::Done)
    }

    fn named(&mut self, at: &ResolvedPath<'_>, name: &str) -> Result<Snapshot, Failure> {
        let found = find_snapshot(self, at.snapshottable()?.id, name)?;
        found.map_or_else(|| misfit(format!("it has no snapshot {name}")), Ok)
    }
}
