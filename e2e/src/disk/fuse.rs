//! Serves a [`Volume`] to the kernel's FUSE driver.
//!
//! `fuser` rejects the calls that are missing here. The kernel does without them, and handles file
//! locks by itself.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use fuser::{
    Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation,
    INodeNo, LockOwner, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData,
    ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request,
    SecurityContext, SetAttr, TimeOrNow, WriteFlags,
};
use parking_lot::{Mutex, MutexGuard};

use super::State;
use super::content::PAGE;
use super::volume::{Inode, Kind, Volume};

/// How long the kernel may cache attributes and names. Only the kernel changes them.
const CACHE_TIME: Duration = Duration::from_secs(3600);

/// An open directory: names, inodes and types.
type Listing = Vec<(OsString, u64, FileType)>;

/// A mount of the disk. A power loss replaces it with a new one. Then this one returns errors.
pub struct Mount {
    state: Arc<Mutex<State>>,
    number: u64,
    listings: Mutex<HashMap<u64, Listing>>,
    next_listing: AtomicU64,
}

impl Mount {
    pub fn new(state: Arc<Mutex<State>>, number: u64) -> Self {
        Self { state, number, listings: Mutex::default(), next_listing: AtomicU64::new(1) }
    }

    fn state(&self) -> Result<MutexGuard<'_, State>, Errno> {
        let state = self.state.lock();
        if state.mount == self.number { Ok(state) } else { Err(Errno::EIO) }
    }

    fn with<T>(&self, act: impl FnOnce(&mut Volume) -> Result<T, Errno>) -> Result<T, Errno> {
        act(&mut self.state()?.volume)
    }

    fn sync(&self, inode: INodeNo, reply: ReplyEmpty) {
        let delay = match self.state() {
            Ok(state) => state.sync_delay,
            Err(error) => return reply.error(error),
        };
        if delay.is_zero() {
            return done(self.state().and_then(|mut state| state.sync(inode.0)), reply);
        }
        // Only the disk is slow. Calls that use the page cache continue.
        let (state, number) = (self.state.clone(), self.number);
        std::thread::spawn(move || {
            std::thread::sleep(delay);
            let mut state = state.lock();
            let synced = if state.mount == number { state.sync(inode.0) } else { Err(Errno::EIO) };
            drop(state);
            done(synced, reply);
        });
    }
}

fn done(result: Result<(), Errno>, reply: ReplyEmpty) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(error),
    }
}

fn entry(result: Result<FileAttr, Errno>, reply: ReplyEntry) {
    match result {
        Ok(attributes) => reply.entry(&CACHE_TIME, &attributes, Generation(0)),
        Err(error) => reply.error(error),
    }
}

fn kind(inode: &Inode) -> FileType {
    match inode.kind {
        Kind::File(_) => FileType::RegularFile,
        Kind::Directory { .. } => FileType::Directory,
    }
}

fn attributes(volume: &Volume, number: u64) -> Result<FileAttr, Errno> {
    let inode = volume.get(number)?;
    let (size, pages) = match &inode.kind {
        Kind::File(content) => (content.size(), content.allocated()),
        Kind::Directory { .. } => (PAGE as u64, 1),
    };
    Ok(FileAttr {
        ino: INodeNo(number),
        size,
        blocks: pages * (PAGE as u64 / 512),
        atime: inode.modified,
        mtime: inode.modified,
        ctime: inode.modified,
        crtime: inode.modified,
        kind: kind(inode),
        perm: inode.mode,
        nlink: inode.links,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: PAGE as u32,
        flags: 0,
    })
}

fn permissions(mode: Mode, umask: Mode) -> u16 {
    (mode - umask).bits()
}

impl Filesystem for Mount {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        entry(self.with(|volume| attributes(volume, volume.lookup(parent.0, name)?)), reply);
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.with(|volume| attributes(volume, inode.0)) {
            Ok(attributes) => reply.attr(&CACHE_TIME, &attributes),
            Err(error) => reply.error(error),
        }
    }

    fn setattr(
        &self,
        _: &Request,
        inode: INodeNo,
        changes: SetAttr,
        _: Option<FileHandle>,
        _kill_suid_gid: bool,
        reply: ReplyAttr,
    ) {
        let changed = self.with(|volume| {
            if let Some(size) = changes.size {
                volume.truncate(inode.0, size)?;
            }
            let changed = volume.get_mut(inode.0)?;
            if let Some(mode) = changes.mode {
                changed.mode = permissions(mode, Mode::empty());
            }
            match changes.mtime {
                Some(TimeOrNow::SpecificTime(time)) => changed.modified = time,
                Some(TimeOrNow::Now) => changed.modified = SystemTime::now(),
                None => {}
            }
            attributes(volume, inode.0)
        });
        match changed {
            Ok(attributes) => reply.attr(&CACHE_TIME, &attributes),
            Err(error) => reply.error(error),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        umask: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let made = self.with(|volume| {
            let made = volume.mkdir(parent.0, name, permissions(mode, umask))?;
            attributes(volume, made)
        });
        entry(made, reply);
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        done(self.with(|volume| volume.remove(parent.0, name, false)), reply);
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        done(self.with(|volume| volume.remove(parent.0, name, true)), reply);
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        if !(flags - RenameFlags::RENAME_NOREPLACE).is_empty() {
            return reply.error(Errno::EINVAL);
        }
        let (from, to) = ((parent.0, name), (new_parent.0, new_name));
        done(self.with(|volume| volume.rename(from, to, flags.is_empty())), reply);
    }

    fn link(
        &self,
        _: &Request,
        inode: INodeNo,
        new_parent: INodeNo,
        new_name: &OsStr,
        reply: ReplyEntry,
    ) {
        let linked = self.with(|volume| {
            volume.link(inode.0, new_parent.0, new_name)?;
            attributes(volume, inode.0)
        });
        entry(linked, reply);
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        umask: Mode,
        _: OpenFlags,
        _kill_suid_gid: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let made = self.with(|volume| {
            let made = volume.create(parent.0, name, permissions(mode, umask))?;
            volume.open(made)?;
            attributes(volume, made)
        });
        match made {
            Ok(attributes) => reply.created(
                &CACHE_TIME,
                &attributes,
                Generation(0),
                FileHandle(0),
                FopenFlags::FOPEN_KEEP_CACHE,
            ),
            Err(error) => reply.error(error),
        }
    }

    fn open(&self, _: &Request, inode: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        match self.with(|volume| volume.open(inode.0)) {
            Ok(()) => reply.opened(FileHandle(0), FopenFlags::FOPEN_KEEP_CACHE),
            Err(error) => reply.error(error),
        }
    }

    fn release(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _flush: bool,
        reply: ReplyEmpty,
    ) {
        let closed = self.with(|volume| {
            volume.close(inode.0);
            Ok(())
        });
        done(closed, reply);
    }

    fn read(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        match self.with(|volume| Ok(volume.file(inode.0)?.read(offset, size as usize))) {
            Ok(data) => reply.data(&data),
            Err(error) => reply.error(error),
        }
    }

    fn write(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        match self.with(|volume| volume.write(inode.0, offset, data)) {
            Ok(()) => reply.written(data.len() as u32),
            Err(error) => reply.error(error),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let keep_size = mode == FallocateFlags::FALLOC_FL_KEEP_SIZE;
        if !keep_size && !mode.is_empty() {
            return reply.error(Errno::EOPNOTSUPP);
        }
        let end = offset.saturating_add(length);
        done(self.with(|volume| volume.allocate(inode.0, end, keep_size)), reply);
    }

    fn fsync(&self, _: &Request, inode: INodeNo, _: FileHandle, _data: bool, reply: ReplyEmpty) {
        self.sync(inode, reply);
    }

    fn fsyncdir(&self, _: &Request, inode: INodeNo, _: FileHandle, _data: bool, reply: ReplyEmpty) {
        self.sync(inode, reply);
    }

    fn opendir(&self, _: &Request, inode: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        // A copy of the names, as programs may delete them while they read the directory.
        let listing = self.with(|volume| {
            let entries = volume.entries(inode.0)?.iter();
            let listed = entries.filter_map(|(name, number)| {
                Some((name.clone(), *number, kind(volume.get(*number).ok()?)))
            });
            let dots = [".", ".."].map(|dot| (dot.into(), inode.0, FileType::Directory));
            Ok(dots.into_iter().chain(listed).collect())
        });
        match listing {
            Ok(listing) => {
                let handle = self.next_listing.fetch_add(1, Ordering::Relaxed);
                self.listings.lock().insert(handle, listing);
                reply.opened(FileHandle(handle), FopenFlags::empty());
            }
            Err(error) => reply.error(error),
        }
    }

    fn readdir(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let listings = self.listings.lock();
        let Some(listing) = listings.get(&handle.0) else { return reply.error(Errno::EBADF) };
        for ((name, number, kind), next) in listing.iter().zip(1..).skip(offset as usize) {
            if reply.add(INodeNo(*number), next, *kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        reply: ReplyEmpty,
    ) {
        self.listings.lock().remove(&handle.0);
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        match self.with(|volume| Ok(volume.space())) {
            Ok((pages, free)) => {
                reply.statfs(pages, free, free, 1 << 20, 1 << 20, PAGE as u32, 255, PAGE as u32)
            }
            Err(error) => reply.error(error),
        }
    }
}
