//! Creates directories, and missing parents of new inodes, with the rules of `FSDirMkdirOp`.

use std::sync::Arc;

use smallvec::SmallVec;

use super::{fail, verify_entry};
use crate::acl::storage;
use crate::batch::{Actor, Batch};
use crate::differences::Differences;
use crate::error::{ErrorKind, Failure, FsError};
use crate::events::ops::created;
use crate::inode::layout::Layout;
use crate::inode::{Body, DirectoryBody, FileBody, Inode, Usage};
use crate::path;
use crate::path::resolve::{ResolvedPath, resolve_path};
use crate::permission::access::Access;
use crate::permission::{Checks, check_access};
use crate::quota::usage::{Delta, verify_quota};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::settings::Settings;

/// Limit of the inherited ACLs that one request writes, bytes. A file's content has the same.
const MAX_INHERITED: usize = 1 << 20;

/// Mode bits after the client's umask, and those before it if the client sends them.
pub(crate) type Mode = (u16, Option<u16>);

/// The new inode at the end of a path.
pub(crate) enum Leaf {
    Directory,
    File(FileBody),
}

impl Leaf {
    fn usage(&self) -> Usage {
        match self {
            Self::Directory => Usage { directories: 1, ..Usage::default() },
            Self::File(file) => {
                let space = Layout::of_new(file).space(file.length);
                Usage { directories: 0, files: 1, length: file.length, space }
            }
        }
    }
}

/// The mode of missing parents (`addImplicitUwx`): the caller gets the rights to create entries in
/// them. They get no sticky bit.
pub(super) fn with_implicit_uwx((permission, unmasked): Mode) -> Mode {
    ((permission & 0o777) | 0o300, unmasked)
}

/// Checks names, directory sizes and quotas for the missing part of a path.
pub(crate) fn verify_insert(
    settings: &Settings,
    resolved: &ResolvedPath<'_>,
    leaf: &Leaf,
    in_format_1: bool,
) -> Result<(), FsError> {
    let existing = resolved.inodes.len();
    let above = resolved.ancestors();
    let mut parent_end = 0;
    for (index, name) in resolved.names.iter().enumerate() {
        if index + 1 >= existing {
            let parent = resolved.inodes.get(index).map(|inode| &**inode);
            let parent_path = resolved.path.get(..parent_end.max(1)).unwrap_or_default();
            verify_entry(settings, parent_path, parent, name)?;
        }
        parent_end += 1 + name.len();
    }
    let missing = resolved.names.len() + 1 - existing;
    if !in_format_1 {
        verify_inherited(resolved, missing)?;
    }
    let missing = missing as i64;
    let added = Delta { directories: missing - 1, ..Delta::default() }.plus(leaf.usage().delta());
    if verify_quota(above, 0, added).is_ok() {
        return Ok(());
    }
    // HDFS creates one directory after the other, then the file, then its content. The error is
    // about the first of them that exceeds a quota.
    let verify_directories = |directories| {
        verify_quota(above, 0, Delta { directories, ..Delta::default() }).map(|()| directories)
    };
    let (mut fit, mut end) = (0, missing);
    while end - fit > 1 {
        match verify_directories(fit + (end - fit) / 2) {
            Ok(directories) => fit = directories,
            Err(_) => end = fit + (end - fit) / 2,
        }
    }
    if end < missing {
        verify_directories(end)?;
    }
    verify_quota(above, 0, Delta { length: 0, space: 0, ..added })?;
    verify_quota(above, 0, added)
}

/// Checks the size of inherited ACLs. Each new directory stores one, so a short path with many
/// levels could become many megabytes.
fn verify_inherited(resolved: &ResolvedPath<'_>, missing: usize) -> Result<(), FsError> {
    let above = resolved.ancestors();
    let each = above.last().map_or(0, |parent| storage::inherited_size(parent));
    if each.saturating_mul(missing) <= MAX_INHERITED {
        return Ok(());
    }
    Err(FsError::new(
        ErrorKind::Acl,
        format!(
            "Cannot create {missing} levels at once in {}: each of them inherits a default ACL of \
             about {each} bytes, and one request may write {MAX_INHERITED} bytes of inherited \
             ACLs. Create fewer levels at a time.",
            resolved.path_of(above.len() - 1)
        ),
    ))
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn mkdirs(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        mode: Mode,
        create_parent: bool,
    ) -> Result<Reply, Failure> {
        path::check_length("mkdirs", path)?;
        let resolved = resolve_path(self, actor.effective, path, true)?;
        match resolved.target() {
            Some(inode) if inode.is_directory() => return Ok(Reply::Bool(true)),
            Some(_) => {
                return fail(
                    ErrorKind::FileAlreadyExists,
                    format!("Path is not a directory: {path}"),
                );
            }
            None => {}
        }
        check_access(
            actor.effective,
            &resolved,
            Checks { ancestor: Some(Access::WRITE), create: true, ..Checks::default() },
        )?;
        if !create_parent {
            resolved.verify_parent()?;
        }
        verify_insert(actor.settings, &resolved, &Leaf::Directory, self.in_format_1)?;
        self.insert(actor, resolved, with_implicit_uwx(mode), mode, Leaf::Directory)?;
        Ok(Reply::Bool(true))
    }

    /// Creates the missing part of a path: directories with the mode `parents`, then the leaf. The
    /// caller has checked everything.
    pub(crate) fn insert(
        &mut self,
        actor: &Actor<'_>,
        resolved: ResolvedPath<'_>,
        parents: Mode,
        mode: Mode,
        leaf: Leaf,
    ) -> Result<Arc<Inode>, Failure> {
        let now = self.now();
        let existing = resolved.inodes.len().min(resolved.names.len());
        let names = SmallVec::<&str, 2>::from(&resolved.names[existing - 1..]);
        let mut parent = resolved.inodes[existing - 1].clone();
        let path = resolved.path;
        let mut end = path.len().saturating_sub(names.iter().map(|name| 1 + name.len()).sum());
        let above = resolved.into_ancestor_ids();
        let mut added = leaf.usage();
        added.directories += names.len() as u64 - 1;
        self.add_usage(&above, added.delta())?;
        let user = actor.caller.user.as_str();
        // Cached inodes then share the memory of a long name.
        let owner = if *parent.owner == *user { parent.owner.clone() } else { user.into() };
        self.touch_directory(parent.id, 1, self.time_of_entry(parent.id, names[0]))?;
        let mut leaf = Some(leaf);
        let mut previous_mode = None;
        let (mut first, earlier_events) = (None, self.events.len());
        for (index, name) in names.iter().enumerate() {
            let last = index + 1 == names.len();
            let body = match leaf.take_if(|_| last) {
                Some(Leaf::File(file)) => Body::File(file),
                directory => {
                    // `added` becomes the usage below this directory.
                    added.directories -= 1;
                    Body::Directory(DirectoryBody {
                        children: u32::from(directory.is_none()),
                        below: added,
                        quota: None,
                        space_quota: None,
                        scheme: Default::default(),
                    })
                }
            };
            let mode = if last { mode } else { parents };
            let directory = matches!(body, Body::Directory(_));
            let (permission, acl) = if directory && previous_mode == Some(mode) {
                // The parent has just inherited the same. The clone shares its memory.
                (parent.permission, parent.acl.clone())
            } else {
                storage::inherit(&parent, mode.0, mode.1, directory)
            };
            previous_mode = Some(mode);
            let inode = Arc::new(Inode {
                id: self.new_id(),
                parent: parent.id,
                name: (*name).into(),
                owner: owner.clone(),
                // Like in BSD, new inodes get the group of their directory.
                group: parent.group.clone(),
                permission,
                mtime: now,
                atime: if directory { 0 } else { now },
                acl: acl.map(|acl| acl.placed(self.in_format_1)),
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
            });
            self.link(&inode)?;
            self.overlay.new_inode(inode.clone());
            self.mark(parent.id, Differences::between(&parent, &inode))?;
            let start = end;
            end += 1 + name.len();
            if directory {
                let follows_parent = self.events.len() > earlier_events;
                self.emit(|time_ms| {
                    let own = path.get(start..end).and_then(|own| own.strip_prefix('/'));
                    let relative = own.filter(|own| follows_parent && own == name);
                    let path = relative.or(path.get(..end)).unwrap_or(path);
                    created(path.into(), &inode, time_ms, false)
                });
            }
            first.get_or_insert(inode.id);
            parent = inode;
        }
        if let Some(first) = first {
            self.entry_added(&above, first, &[])?;
        }
        Ok(parent)
    }
}
