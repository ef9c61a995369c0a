//! Files and directories with two states each: what programs see, and what the disk has stored.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ffi::{OsStr, OsString};
use std::time::SystemTime;

use fuser::Errno;
use rand::RngExt as _;
use rand::rngs::StdRng;

use super::content::{Content, PAGE};

/// The inode number of the root directory.
pub const ROOT: u64 = 1;

/// Maximum size of a file.
const MAX_FILE: u64 = 64 << 30;

/// The names in a directory and their inodes.
pub type Entries = BTreeMap<OsString, u64>;

/// A change of a name in a directory.
#[derive(Clone, Debug)]
struct Edit {
    directory: u64,
    name: OsString,
    inode: Option<u64>,
}

/// Edits that are atomic: after a power loss, either all of them are stored, or none.
type Change = Vec<Edit>;

#[derive(Debug)]
pub enum Kind {
    File(Content),
    Directory {
        /// What programs see.
        cached: Entries,
        /// What the disk has stored.
        stored: Entries,
    },
}

#[derive(Debug)]
pub struct Inode {
    pub kind: Kind,
    pub mode: u16,
    /// Number of names.
    pub links: u32,
    pub modified: SystemTime,
    /// Number of open handles. The content is kept until the last one is closed.
    opened: u32,
}

impl Inode {
    fn new(kind: Kind, mode: u16) -> Self {
        Self { kind, mode, links: 0, modified: SystemTime::now(), opened: 0 }
    }

    fn is_used(&self) -> bool {
        self.links > 0 || self.opened > 0
    }
}

/// What a power loss has dropped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lost {
    /// Changed pages that were not synced.
    pub pages: usize,
    /// Changes of names that were not synced.
    pub changes: usize,
}

impl std::ops::AddAssign for Lost {
    fn add_assign(&mut self, other: Self) {
        self.pages += other.pages;
        self.changes += other.changes;
    }
}

impl std::fmt::Display for Lost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} pages and {} changes of names", self.pages, self.changes)
    }
}

/// The whole file system, without FUSE. A [`super::fuse::Mount`] gives the kernel access to it.
#[derive(Debug)]
pub struct Volume {
    inodes: HashMap<u64, Inode>,
    next: u64,
    /// Changes of names that are not stored yet, in order.
    journal: Vec<Change>,
    /// Size in pages.
    capacity: u64,
    /// Number of pages that are occupied to make the disk full.
    ballast: u64,
}

impl Volume {
    /// Creates an empty volume of `capacity` bytes.
    pub fn new(capacity: u64) -> Self {
        let empty = Kind::Directory { cached: Entries::new(), stored: Entries::new() };
        let root = Inode { links: 1, ..Inode::new(empty, 0o755) };
        let capacity = capacity / PAGE as u64;
        let inodes = HashMap::from([(ROOT, root)]);
        Self { inodes, next: ROOT + 1, journal: vec![], capacity, ballast: 0 }
    }

    /// Occupies all space but `free` bytes. `None` frees it again.
    pub fn leave_free(&mut self, free: Option<u64>) {
        self.ballast = 0;
        if let Some(free) = free {
            self.ballast = self.space().1.saturating_sub(free / PAGE as u64);
        }
    }

    /// Returns the size and the free space in pages.
    pub fn space(&self) -> (u64, u64) {
        let used = self.inodes.values().filter(|inode| inode.is_used());
        let used: u64 = used
            .map(|inode| match &inode.kind {
                Kind::File(content) => content.allocated(),
                Kind::Directory { .. } => 1,
            })
            .sum();
        (self.capacity, self.capacity.saturating_sub(used + self.ballast))
    }

    pub fn get(&self, inode: u64) -> Result<&Inode, Errno> {
        self.inodes.get(&inode).ok_or(Errno::ENOENT)
    }

    pub fn get_mut(&mut self, inode: u64) -> Result<&mut Inode, Errno> {
        self.inodes.get_mut(&inode).ok_or(Errno::ENOENT)
    }

    pub fn file(&self, inode: u64) -> Result<&Content, Errno> {
        match &self.get(inode)?.kind {
            Kind::File(content) => Ok(content),
            Kind::Directory { .. } => Err(Errno::EISDIR),
        }
    }

    fn file_mut(&mut self, inode: u64) -> Result<&mut Content, Errno> {
        let inode = self.get_mut(inode)?;
        inode.modified = SystemTime::now();
        match &mut inode.kind {
            Kind::File(content) => Ok(content),
            Kind::Directory { .. } => Err(Errno::EISDIR),
        }
    }

    pub fn entries(&self, directory: u64) -> Result<&Entries, Errno> {
        match &self.get(directory)?.kind {
            Kind::Directory { cached, .. } => Ok(cached),
            Kind::File(_) => Err(Errno::ENOTDIR),
        }
    }

    /// Returns the inode that a name stands for.
    pub fn lookup(&self, directory: u64, name: &OsStr) -> Result<u64, Errno> {
        self.entries(directory)?.get(name).copied().ok_or(Errno::ENOENT)
    }

    pub fn create(&mut self, directory: u64, name: &OsStr, mode: u16) -> Result<u64, Errno> {
        self.make(directory, name, Inode::new(Kind::File(Content::default()), mode))
    }

    pub fn mkdir(&mut self, directory: u64, name: &OsStr, mode: u16) -> Result<u64, Errno> {
        let empty = Kind::Directory { cached: Entries::new(), stored: Entries::new() };
        self.make(directory, name, Inode::new(empty, mode))
    }

    fn make(&mut self, directory: u64, name: &OsStr, inode: Inode) -> Result<u64, Errno> {
        if self.space().1 == 0 {
            return Err(Errno::ENOSPC);
        }
        let number = self.next;
        self.check_name_is_free(directory, name)?;
        self.next += 1;
        self.inodes.insert(number, inode);
        self.change(vec![Edit { directory, name: name.to_owned(), inode: Some(number) }]);
        Ok(number)
    }

    fn check_name_is_free(&self, directory: u64, name: &OsStr) -> Result<(), Errno> {
        match self.entries(directory)?.contains_key(name) {
            true => Err(Errno::EEXIST),
            false => Ok(()),
        }
    }

    /// Gives a file an additional name.
    pub fn link(&mut self, inode: u64, directory: u64, name: &OsStr) -> Result<(), Errno> {
        self.file(inode)?;
        self.check_name_is_free(directory, name)?;
        self.change(vec![Edit { directory, name: name.to_owned(), inode: Some(inode) }]);
        Ok(())
    }

    /// Removes a name of a file, or an empty directory if `is_directory`.
    pub fn remove(
        &mut self,
        directory: u64,
        name: &OsStr,
        is_directory: bool,
    ) -> Result<(), Errno> {
        let inode = self.lookup(directory, name)?;
        match &self.get(inode)?.kind {
            Kind::File(_) if is_directory => return Err(Errno::ENOTDIR),
            Kind::Directory { .. } if !is_directory => return Err(Errno::EISDIR),
            Kind::Directory { cached, .. } if !cached.is_empty() => return Err(Errno::ENOTEMPTY),
            _ => {}
        }
        self.change(vec![Edit { directory, name: name.to_owned(), inode: None }]);
        self.remove_unreachable();
        Ok(())
    }

    /// Renames a file or directory. If `replace`, it may replace an existing one.
    pub fn rename(
        &mut self,
        from: (u64, &OsStr),
        to: (u64, &OsStr),
        replace: bool,
    ) -> Result<(), Errno> {
        let inode = self.lookup(from.0, from.1)?;
        if let Ok(old) = self.lookup(to.0, to.1) {
            match (&self.get(inode)?.kind, &self.get(old)?.kind) {
                _ if !replace => return Err(Errno::EEXIST),
                _ if old == inode => return Ok(()),
                (Kind::File(_), Kind::Directory { .. }) => return Err(Errno::EISDIR),
                (Kind::Directory { .. }, Kind::File(_)) => return Err(Errno::ENOTDIR),
                (_, Kind::Directory { cached, .. }) if !cached.is_empty() => {
                    return Err(Errno::ENOTEMPTY);
                }
                _ => {}
            }
        }
        self.entries(to.0)?;
        self.change(vec![
            Edit { directory: from.0, name: from.1.to_owned(), inode: None },
            Edit { directory: to.0, name: to.1.to_owned(), inode: Some(inode) },
        ]);
        self.remove_unreachable();
        Ok(())
    }

    /// Applies a change to what programs see, and appends it to the journal.
    fn change(&mut self, change: Change) {
        for Edit { directory, name, inode } in &change {
            let Ok(parent) = self.get_mut(*directory) else { continue };
            parent.modified = SystemTime::now();
            let Kind::Directory { cached, .. } = &mut parent.kind else { continue };
            let old = match inode {
                Some(inode) => cached.insert(name.clone(), *inode),
                None => cached.remove(name),
            };
            if let Some(new) = inode.and_then(|inode| self.inodes.get_mut(&inode)) {
                new.links += 1;
            }
            if let Some(old) = old.and_then(|old| self.inodes.get_mut(&old)) {
                old.links -= 1;
            }
        }
        self.journal.push(change);
    }

    pub fn open(&mut self, inode: u64) -> Result<(), Errno> {
        self.get_mut(inode)?.opened += 1;
        Ok(())
    }

    pub fn close(&mut self, inode: u64) {
        if let Ok(open) = self.get_mut(inode) {
            open.opened = open.opened.saturating_sub(1);
            if !open.is_used() {
                self.remove_unreachable();
            }
        }
    }

    pub fn write(&mut self, inode: u64, offset: u64, data: &[u8]) -> Result<(), Errno> {
        if offset + data.len() as u64 > MAX_FILE {
            return Err(Errno::EFBIG);
        }
        let free = self.space().1;
        let content = self.file_mut(inode)?;
        // Overwriting needs no space. Filling a hole does, but that is ignored here.
        let end = offset + data.len() as u64;
        let room = content.allocated().max(content.size().div_ceil(PAGE as u64)) + free;
        if end.div_ceil(PAGE as u64) > room {
            return Err(Errno::ENOSPC);
        }
        content.write(offset, data);
        Ok(())
    }

    pub fn truncate(&mut self, inode: u64, size: u64) -> Result<(), Errno> {
        if size > MAX_FILE {
            return Err(Errno::EFBIG);
        }
        self.file_mut(inode)?.truncate(size);
        Ok(())
    }

    /// Reserves space for a file up to `end`. Extends the file to it, unless `keep_size`.
    pub fn allocate(&mut self, inode: u64, end: u64, keep_size: bool) -> Result<(), Errno> {
        let free = self.space().1;
        let content = self.file_mut(inode)?;
        if end > MAX_FILE || end.div_ceil(PAGE as u64) > content.allocated() + free {
            return Err(Errno::ENOSPC);
        }
        if !keep_size && end > content.size() {
            content.truncate(end);
        }
        content.reserve(end);
        Ok(())
    }

    /// Stores the content of a file or the names in a directory, and the path to it.
    pub fn sync(&mut self, inode: u64) -> Result<(), Errno> {
        let mut directories = HashSet::new();
        match &mut self.get_mut(inode)?.kind {
            Kind::File(content) => content.sync(),
            Kind::Directory { .. } => {
                directories.insert(inode);
            }
        }
        self.sync_names(directories, HashSet::from([inode]));
        Ok(())
    }

    /// Fails a sync; see [`Content::fail_sync`]. Changes of names stay in the journal.
    pub fn fail_sync(&mut self, inode: u64) {
        if let Ok(Inode { kind: Kind::File(content), .. }) = self.get_mut(inode) {
            content.fail_sync();
        }
    }

    /// Stores the names in `directories`, and the names of the inodes in `reached`.
    ///
    /// Each change needs all earlier changes in the same directories, and the paths to them.
    fn sync_names(&mut self, mut directories: HashSet<u64>, mut reached: HashSet<u64>) {
        let (mut now, mut later) = (Vec::new(), Vec::new());
        for change in std::mem::take(&mut self.journal).into_iter().rev() {
            let needed = change.iter().any(|edit| {
                directories.contains(&edit.directory)
                    || edit.inode.is_some_and(|inode| reached.contains(&inode))
            });
            if needed {
                directories.extend(change.iter().map(|edit| edit.directory));
                reached.extend(change.iter().map(|edit| edit.directory));
                now.push(change);
            } else {
                later.push(change);
            }
        }
        later.reverse();
        self.journal = later;
        for change in now.into_iter().rev() {
            self.store(change);
        }
        self.remove_unreachable();
    }

    fn store(&mut self, change: Change) {
        for Edit { directory, name, inode } in change {
            let Ok(Inode { kind: Kind::Directory { stored, .. }, .. }) = self.get_mut(directory)
            else {
                continue;
            };
            match inode {
                Some(inode) => stored.insert(name, inode),
                None => stored.remove(&name),
            };
        }
    }

    /// Deletes inodes that neither programs nor the disk can reach.
    fn remove_unreachable(&mut self) {
        if self.inodes.values().all(Inode::is_used) {
            return;
        }
        let mut needed: HashSet<u64> =
            self.journal.iter().flatten().filter_map(|edit| edit.inode).collect();
        for inode in self.inodes.values() {
            if let Kind::Directory { stored, .. } = &inode.kind {
                needed.extend(stored.values());
            }
        }
        self.inodes.retain(|number, inode| inode.is_used() || needed.contains(number));
    }

    /// Returns to what the disk has stored. No program may use the volume.
    ///
    /// With `random`, some of the unsynced data was stored: the oldest changes of names, and any
    /// pages of files.
    pub fn lose_power(&mut self, mut random: Option<&mut StdRng>) -> Lost {
        let changes = std::mem::take(&mut self.journal);
        let survive = random.as_mut().map_or(0, |random| random.random_range(0..=changes.len()));
        let mut lost = Lost { pages: 0, changes: changes.len() - survive };
        for change in changes.into_iter().take(survive) {
            self.store(change);
        }
        // Sorted, so that the result depends only on the seed.
        let mut numbers: Vec<u64> = self.inodes.keys().copied().collect();
        numbers.sort_unstable();
        for number in &numbers {
            let Some(inode) = self.inodes.get_mut(number) else { continue };
            (inode.opened, inode.links) = (0, 0);
            match &mut inode.kind {
                Kind::File(content) => {
                    lost.pages += content.unsynced();
                    content.lose_power(random.as_deref_mut());
                }
                Kind::Directory { cached, stored } => cached.clone_from(stored),
            }
        }
        self.count_links();
        self.inodes.retain(|_, inode| inode.is_used());
        lost
    }

    /// Counts the names of all inodes that the root leads to.
    fn count_links(&mut self) {
        let mut found = vec![ROOT];
        while let Some(number) = found.pop() {
            let Some(inode) = self.inodes.get_mut(&number) else { continue };
            inode.links += 1;
            if let Kind::Directory { cached, .. } = &inode.kind
                && inode.links == 1
            {
                found.extend(cached.values());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;

    fn name(text: &str) -> &OsStr {
        OsStr::new(text)
    }

    fn names(volume: &Volume, directory: u64) -> Vec<&str> {
        let entries = volume.entries(directory).expect("a directory");
        entries.keys().filter_map(|name| name.to_str()).collect()
    }

    /// Returns a volume with the synced files `a` and `b`.
    fn volume() -> (Volume, u64, u64) {
        let mut volume = Volume::new(1 << 20);
        let a = volume.create(ROOT, name("a"), 0o644).expect("made");
        let b = volume.create(ROOT, name("b"), 0o644).expect("made");
        volume.write(a, 0, b"of a").expect("written");
        volume.write(b, 0, b"of b").expect("written");
        for inode in [a, b, ROOT] {
            volume.sync(inode).expect("synced");
        }
        (volume, a, b)
    }

    #[test]
    fn unsynced_names_are_lost() {
        let (mut volume, a, _) = volume();
        let new = volume.create(ROOT, name("new"), 0o644).expect("made");
        volume.write(new, 0, b"content").expect("written");
        volume.link(a, ROOT, name("link")).expect("linked");
        assert_eq!(volume.get(a).expect("a").links, 2);
        assert_eq!(volume.lose_power(None), Lost { pages: 1, changes: 2 });
        assert_eq!(names(&volume, ROOT), ["a", "b"]);
        assert_eq!(volume.get(a).expect("a").links, 1);
        assert!(volume.get(new).is_err(), "it has no name");
    }

    #[test]
    fn a_synced_file_is_found_under_its_path() {
        let (mut volume, _, _) = volume();
        let directory = volume.mkdir(ROOT, name("directory"), 0o755).expect("made");
        let new = volume.create(directory, name("new"), 0o644).expect("made");
        volume.create(directory, name("later"), 0o644).expect("made");
        volume.sync(new).expect("synced");
        volume.lose_power(None);
        assert_eq!(names(&volume, ROOT), ["a", "b", "directory"]);
        assert_eq!(names(&volume, directory), ["new"]);
    }

    #[test]
    fn a_file_whose_removal_was_not_synced_is_back_with_its_content() {
        let (mut volume, a, b) = volume();
        volume.remove(ROOT, name("a"), false).expect("removed");
        volume.rename((ROOT, name("b")), (ROOT, name("c")), false).expect("renamed");
        assert_eq!(names(&volume, ROOT), ["c"]);
        volume.lose_power(None);
        assert_eq!(names(&volume, ROOT), ["a", "b"]);
        assert_eq!(volume.file(a).expect("a").read(0, 9), b"of a");
        assert_eq!(volume.file(b).expect("b").read(0, 9), b"of b");
    }

    #[test]
    fn a_rename_is_stored_in_both_directories_whichever_is_synced() {
        for synced in ["from", "to"] {
            let (mut volume, _, _) = volume();
            let from = volume.mkdir(ROOT, name("from"), 0o755).expect("made");
            let to = volume.mkdir(ROOT, name("to"), 0o755).expect("made");
            volume.create(from, name("x"), 0o644).expect("made");
            volume.sync(ROOT).expect("synced");
            volume.rename((from, name("x")), (to, name("y")), true).expect("renamed");
            volume.create(from, name("later"), 0o644).expect("made");
            volume.sync(if synced == "from" { from } else { to }).expect("synced");
            volume.lose_power(None);
            let left = if synced == "from" { vec!["later"] } else { vec![] };
            assert_eq!((names(&volume, from), names(&volume, to)), (left, vec!["y"]), "{synced}");
        }
    }

    #[test]
    fn the_oldest_changes_of_names_survive_with_a_seed() {
        let survivors = |seed| {
            let (mut volume, _, _) = volume();
            for number in 0..9 {
                volume.create(ROOT, name(&number.to_string()), 0o644).expect("made");
            }
            volume.lose_power(Some(&mut StdRng::seed_from_u64(seed)));
            names(&volume, ROOT).join("")
        };
        let all: HashSet<String> = (0..50).map(survivors).collect();
        assert!(
            all.len() > 5
                && all.iter().all(|kept| "012345678ab".starts_with(&kept[..kept.len() - 2]))
        );
        assert_eq!(survivors(7), survivors(7));
    }

    #[test]
    fn a_full_volume_rejects_writes_until_there_is_space() {
        let (mut volume, a, b) = volume();
        let page = [1; PAGE];
        volume.leave_free(Some(PAGE as u64));
        volume.write(a, 0, &page).expect("the page was allocated");
        volume.write(a, PAGE as u64, &page).expect("the last page");
        assert_eq!(volume.write(b, PAGE as u64, &page), Err(Errno::ENOSPC));
        assert_eq!(volume.allocate(b, 2 * PAGE as u64, true), Err(Errno::ENOSPC));
        assert_eq!(volume.create(ROOT, name("c"), 0o644), Err(Errno::ENOSPC));
        volume.write(b, 0, b"in place").expect("needs no space");
        volume.open(a).expect("opened");
        volume.remove(ROOT, name("a"), false).expect("removed");
        assert_eq!(volume.space(), (256, 0), "still open");
        volume.close(a);
        assert_eq!(volume.space(), (256, 2));
        volume.write(b, PAGE as u64, &page).expect("there is space");
    }
}
