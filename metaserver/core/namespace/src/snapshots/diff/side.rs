//! One version of the compared tree: where its inodes are, and whether the caller may see them.

use std::collections::HashMap;
use std::iter::successors;
use std::sync::Arc;

use smol_str::SmolStr;

use super::READ_BYTES;
use super::climb::{Climbs, MAX_DEPTH, too_deep};
use crate::error::{Failure, RowsError};
use crate::inode::Inode;
use crate::permission::access::Access;
use crate::permission::{Checker, Checks, Denied, Grants, Subject, find_denial};
use crate::rows::Rows;
use crate::snapshots::versions::Version;
use crate::{keys, path};

struct Place {
    parent: u64,
    name: SmolStr,
    /// The highest directory, from the top to this inode, that the caller may not list.
    closed: Option<(u64, Denied)>,
    /// What can grant rights on its entries.
    grants: Grants,
}

impl Place {
    fn closed(inode: &Inode) -> Self {
        let closed = Some((inode.id, Denied::Other));
        Self { parent: inode.parent, name: inode.name.clone(), closed, grants: Grants::Policies }
    }
}

/// The highest directory of a side.
pub(super) struct Top {
    pub id: u64,
    pub real_path: String,
    /// What can grant rights on it.
    pub grants: Grants,
}

pub(super) struct Side<'a, R: ?Sized> {
    pub rows: Version<'a, R>,
    caller: &'a Checker<'a>,
    top: u64,
    /// The number of directories below the top.
    directories: u64,
    /// The path of the top in errors.
    top_path: String,
    /// The path of the top for policies.
    real_path: String,
    /// The inodes that were looked for, with their places if they are in the tree.
    places: HashMap<u64, Option<Place>>,
    /// The inode that was looked for last, as it is stored.
    last: Option<Arc<Inode>>,
    /// See [`READ_BYTES`].
    pub work: usize,
    pub climbs: Climbs,
}

/// Appends a relative path, which may be empty.
pub(super) fn below(top: &str, relative: &str) -> String {
    if relative.is_empty() { top.to_owned() } else { path::join(top, relative) }
}

impl<'a, R: Rows + ?Sized> Side<'a, R> {
    /// A version that lacks the compared directory.
    pub fn empty(rows: Version<'a, R>, caller: &'a Checker<'a>) -> Self {
        let (top_path, real_path, places, climbs) = Default::default();
        Self {
            rows,
            caller,
            top: 0,
            directories: 0,
            top_path,
            real_path,
            places,
            last: None,
            work: 0,
            climbs,
        }
    }

    pub fn new(
        rows: Version<'a, R>,
        caller: &'a Checker<'a>,
        Top { id: top, real_path, grants }: Top,
        top_path: String,
    ) -> Result<Self, RowsError> {
        let mut side = Self { top, top_path, real_path, ..Self::empty(rows, caller) };
        let inode = side.inode(top)?;
        side.directories = inode.directory().map_or(0, |body| body.below.directories);
        let place = side.checked_place(&inode, "", grants)?;
        side.places.insert(top, Some(place));
        Ok(side)
    }

    /// `relative`: the path below the top, which only policies need.
    fn checked_place(
        &self,
        inode: &Inode,
        relative: &str,
        grants: Grants,
    ) -> Result<Place, RowsError> {
        let path = &mut || Ok(below(&self.real_path, relative));
        let list = Checks::on_target(Access::READ_EXECUTE).by(grants);
        let denied = match inode.is_directory() {
            true => find_denial(self.caller, Subject::Inode { inode, path }, list)?,
            false => None,
        };
        let (closed, grants) =
            (denied.map(|it| (inode.id, it)), self.caller.grants_below(grants, inode));
        Ok(Place { parent: inode.parent, name: inode.name.clone(), closed, grants })
    }

    /// Policies need the path of a directory, which is known only once its parent has a place.
    fn place_by_path(&mut self, id: u64, grants: Grants) -> Result<Place, RowsError> {
        let inode = self.inode(id)?;
        let relative = format!("{}/{}", self.path(inode.parent), inode.name);
        if path::is_too_long(&relative) {
            return Ok(Place::closed(&inode));
        }
        self.checked_place(&inode, relative.trim_start_matches('/'), grants)
    }

    fn place(&self, id: u64) -> Option<&Place> {
        self.places.get(&id)?.as_ref()
    }

    fn read(&mut self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        let inode = self.rows.stored_inode(id)?;
        self.work += READ_BYTES + inode.as_ref().map_or(0, |inode| inode.size() / 4);
        Ok(inode)
    }

    /// Whether an inode is in the tree. The following methods know only inodes that this has found.
    ///
    /// For a very deep inode, it fails and starts a climb. It can be repeated after that.
    pub fn find(&mut self, wanted: u64) -> Result<bool, Failure> {
        let (mut id, mut chain) = (wanted, Vec::new());
        while !self.places.contains_key(&id) && !self.climbs.is_outside(id) {
            if chain.len() == MAX_DEPTH {
                self.climbs.start(wanted);
                return Err(too_deep(wanted));
            }
            // Rows of inodes that the version lacks may form a cycle.
            self.places.insert(id, None);
            let Some(inode) = self.read(id)? else { break };
            // The top contains no tree that is as large as its own.
            if chain.len() >= path::MAX_PATH_DEPTH
                && inode.directory().is_some_and(|body| body.below.directories >= self.directories)
            {
                break;
            }
            let needs_path = self.caller.has_policies() && inode.is_directory();
            let place = match needs_path {
                true => Place::closed(&inode),
                false => self.checked_place(&inode, "", Grants::Both)?,
            };
            chain.push((id, place, needs_path));
            id = inode.parent;
            if inode.id == wanted {
                self.last = Some(inode);
            }
        }
        for (id, mut place, needs_path) in chain.into_iter().rev() {
            let Some(&Place { closed, grants, .. }) = self.place(place.parent) else { break };
            let entry = self.rows.dentry(place.parent, place.name.as_bytes())?;
            if entry.is_some_and(|entry| entry.child == id) {
                if needs_path && closed.is_none() {
                    place = self.place_by_path(id, grants)?;
                }
                let closed = closed.or(place.closed);
                self.places.insert(id, Some(Place { closed, ..place }));
            }
        }
        Ok(self.place(wanted).is_some())
    }

    pub fn climb(&mut self) -> Result<(), Failure> {
        self.climbs.advance(&self.rows, self.top, self.directories)
    }

    pub fn inode(&mut self, id: u64) -> Result<Arc<Inode>, RowsError> {
        if self.last.as_ref().is_none_or(|last| last.id != id) {
            self.last = self.read(id)?;
        }
        let missing = || keys::corrupt(&keys::inode(id), "missing".into());
        self.rows.show(self.last.clone().ok_or_else(missing)?)
    }

    /// `None` for the top.
    pub fn parent(&self, id: u64) -> Option<u64> {
        self.place(id).filter(|_| id != self.top).map(|place| place.parent)
    }

    /// The path relative to the top.
    pub fn path(&mut self, id: u64) -> String {
        let below_top = |id| self.place(id).filter(|_| id != self.top);
        let places = successors(below_top(id), |place| below_top(place.parent));
        let mut names = Vec::from_iter(places.map(|place| place.name.as_str()));
        names.reverse();
        let path = names.join("/");
        self.work += path.len();
        path
    }

    /// Whether the caller may list all directories from the top to an inode, including itself.
    pub fn is_open(&self, id: u64) -> bool {
        self.place(id).is_none_or(|place| place.closed.is_none())
    }

    /// Fails unless [`Self::is_open`]. The error names a directory that the caller can see.
    pub fn check(&mut self, id: u64) -> Result<(), Failure> {
        let Some((closed, denied)) = self.place(id).and_then(|place| place.closed) else {
            return Ok(());
        };
        let (inode, relative) = (self.inode(closed)?, self.path(closed));
        let path = below(&self.top_path, &relative);
        Err(denied.error(self.caller, &inode, Access::READ_EXECUTE, &path).into())
    }
}
