//! The state machine's database on disk, and Raft's own rows in it.
//!
//! Each generation of the database has a directory `DIR/state/<number>`. The file
//! `DIR/state/CURRENT` contains the number of the generation in use. A received snapshot becomes a
//! new generation, and CURRENT is replaced atomically: after a crash, either the old state or the
//! new one is in use.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use metafs_consensus::codec::{self, LogIdCode, MembershipCode};
use metafs_consensus::corruption;
use metafs_consensus::identity::{sync_dir, write_atomically};
use metafs_consensus::set_aside;
use metafs_consensus::types::{LogId, SnapshotMeta, StoredMembership};
use metafs_namespace::keys::table;
use openraft::LogIdOptionExt;
use parking_lot::Mutex;
use rocksdb::{DB, Options, WriteBatch};

use crate::damage;
use crate::disk::off_worker;

/// Key of the last applied log id.
pub const APPLIED_KEY: [u8; 2] = [table::STORAGE, b'a'];
/// Key of the last applied membership.
const MEMBERSHIP_KEY: [u8; 2] = [table::STORAGE, b'm'];

const CURRENT: &str = "CURRENT";

/// An open generation. A replaced generation discards its files when it is dropped.
pub struct Database {
    // Fields drop in this order: the database is closed before its directory is deleted.
    db: DB,
    dir: Directory,
    /// The index after the last entry whose write has begun. 0: none since the database was opened.
    written_below: AtomicU64,
    /// Held to ingest files. A snapshot that is taken meanwhile could see their rows with the
    /// former applied index, because the rows get the sequence number 0.
    pub ingesting: Mutex<()>,
}

struct Directory {
    path: PathBuf,
    obsolete: AtomicBool,
}

impl Drop for Database {
    /// A query on an async worker may be the last owner of a replaced generation.
    fn drop(&mut self) {
        if self.dir.obsolete.load(Ordering::Acquire) {
            off_worker(|| self.db.cancel_all_background_work(true));
        }
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if self.obsolete.load(Ordering::Acquire)
            && let Err(error) = off_worker(|| discard(&self.path))
        {
            let path = self.path.display();
            tracing::warn!(%error, %path, "could not delete an obsolete state machine database");
        }
    }
}

/// Deletes a generation that is not in use, or sets it aside if it is damaged.
fn discard(generation: &Path) -> io::Result<()> {
    if !damage::is_marked(generation)? {
        return fs::remove_dir_all(generation);
    }
    let volume = generation.ancestors().nth(2).ok_or(io::ErrorKind::NotFound)?;
    let aside = set_aside::place_for(volume, "state")?;
    fs::rename(generation, &aside)?;
    tracing::warn!(path = %aside.display(), "set a damaged state machine aside");
    sync_dir(&set_aside::directory(volume))
}

impl Database {
    /// Opens the generation in use below `root`, or creates the first one.
    ///
    /// Discards all other generations: they are left over from interrupted installations.
    pub fn open(root: &Path, options: &Options) -> io::Result<Self> {
        let name = match fs::read(root.join(CURRENT)) {
            Ok(name) => check_name(root, String::from_utf8_lossy(&name).trim())?.to_owned(),
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                let name = directory_name(0);
                write_atomically(&root.join(CURRENT), name.as_bytes())?;
                name
            }
            Err(e) => return Err(context(&root.join(CURRENT), e)),
        };
        let exists = fs::exists(root.join(&name))?;
        for entry in fs::read_dir(root)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() && entry.file_name() != name.as_str() {
                if !exists {
                    let reason = format!("there is no generation {name}");
                    return Err(context(&root.join(CURRENT), corruption::error(reason)));
                }
                discard(&entry.path()).map_err(|e| context(&entry.path(), e))?;
            }
        }
        Self::open_generation(root.join(name), options)
    }

    /// Durably makes the received database at `dir` the generation in use.
    ///
    /// Checks first that it contains the state that `meta` describes.
    pub fn install(
        root: &Path,
        dir: &Path,
        meta: &SnapshotMeta,
        options: &Options,
    ) -> io::Result<Self> {
        let current = fs::read_to_string(root.join(CURRENT))?;
        let number: u64 = check_name(root, current.trim())?.parse().map_err(io::Error::other)?;
        let name = directory_name(number + 1);
        let path = root.join(&name);
        fs::rename(dir, &path).map_err(|e| context(&path, e))?;
        sync_dir(root)?;
        let database = Self::open_generation(path, options)?;
        database.dir.obsolete.store(true, Ordering::Release);
        let found = database.meta()?;
        if found != *meta {
            let message = format!("the snapshot contains {found}, not {meta}");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        write_atomically(&root.join(CURRENT), name.as_bytes())?;
        database.dir.obsolete.store(false, Ordering::Release);
        Ok(database)
    }

    fn open_generation(path: PathBuf, options: &Options) -> io::Result<Self> {
        let mut options = options.clone();
        options.set_disable_auto_compactions(damage::forbids_compactions(&path));
        let db = DB::open(&options, &path).map_err(|e| context(&path, io::Error::other(e)))?;
        let dir = Directory { path, obsolete: AtomicBool::new(false) };
        Ok(Self { db, dir, written_below: AtomicU64::new(0), ingesting: Mutex::default() })
    }

    pub fn db(&self) -> &DB {
        &self.db
    }

    /// Call it before the changes up to the entry `last` are written.
    pub fn begin_write(&self, last: LogId) {
        self.written_below.store(Some(last).next_index(), Ordering::SeqCst);
    }

    /// Whether an earlier read or snapshot may have met changes of entries after `applied`.
    pub fn is_ahead_of(&self, applied: Option<LogId>) -> bool {
        self.written_below.load(Ordering::SeqCst) > applied.next_index()
    }

    /// Discards the files when this generation is dropped.
    pub fn retire(&self) {
        self.dir.obsolete.store(true, Ordering::Release);
    }

    /// Reads the last applied entry and membership.
    pub fn meta(&self) -> io::Result<SnapshotMeta> {
        read_meta(&self.db)
    }
}

/// Reads the last applied entry and membership of the checkpoint at `dir`, without writing to it.
pub fn inspect(dir: &Path, options: &Options) -> io::Result<SnapshotMeta> {
    let db = DB::open_for_read_only(options, dir, false)
        .map_err(|e| context(dir, io::Error::other(e)))?;
    read_meta(&db)
}

/// Adds the applied log id, and the membership if it changed, to a batch.
pub fn put_meta(
    batch: &mut WriteBatch,
    applied: LogId,
    membership: Option<&StoredMembership>,
) -> io::Result<()> {
    batch.put(APPLIED_KEY, codec::encode("applied log id", &LogIdCode::from(applied))?);
    if let Some(membership) = membership {
        batch.put(MEMBERSHIP_KEY, codec::encode("membership", &MembershipCode::from(membership))?);
    }
    Ok(())
}

/// Decodes the row of [`APPLIED_KEY`].
pub fn decode_applied(row: Option<&[u8]>) -> io::Result<Option<LogId>> {
    let code: Option<LogIdCode> =
        row.map(|row| codec::decode("applied log id", row)).transpose()?;
    Ok(code.map(LogId::from))
}

fn read_meta(db: &DB) -> io::Result<SnapshotMeta> {
    let row = |key: &[u8]| db.get(key).map_err(io::Error::other);
    let last_log_id = decode_applied(row(&APPLIED_KEY)?.as_deref())?;
    let membership = match row(&MEMBERSHIP_KEY)? {
        Some(bytes) => {
            let code: MembershipCode = codec::decode("membership", &bytes)?;
            StoredMembership::try_from(code)?
        }
        None => StoredMembership::default(),
    };
    Ok(SnapshotMeta { last_log_id, last_membership: membership })
}

pub fn directory_name(number: u64) -> String {
    format!("{number:08}")
}

/// Checks that the content of CURRENT is a number, so that it cannot lead out of `root`.
fn check_name<'a>(root: &Path, name: &'a str) -> io::Result<&'a str> {
    if name.is_empty() || !name.bytes().all(|b| b.is_ascii_digit()) {
        let path = root.join(CURRENT);
        let reason = format!("{name:?} is not a generation number");
        return Err(context(&path, corruption::error(reason)));
    }
    Ok(name)
}

fn context(path: &Path, error: io::Error) -> io::Error {
    corruption::at(&path.display(), error)
}
