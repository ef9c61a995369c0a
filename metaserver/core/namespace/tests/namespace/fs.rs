//! A namespace in memory, and the mutations that most tests use.

use metafs_namespace::acl::{AclChange, AclEntry, AclScope, AclType};
use metafs_namespace::blocks::{BlockPool, LAST_RESERVED_BLOCK, LAST_RESERVED_STAMP};
use metafs_namespace::command::{CreateOptions, IfExists, Mutation, QuotaChange, RenameMode};
use metafs_namespace::export::{self, Importer};
use metafs_namespace::reply::FileStatus;
use metafs_namespace::xattr::parse_name;
use metafs_namespace::{
    Batch, Caller, Command, ErrorKind, Format, FsError, MemoryRows, Op, Reply, Settings, View,
};

/// A formed namespace, and a clock that advances by a second with each command.
pub struct Fs {
    pub rows: MemoryRows,
    pub now: i64,
    pub settings: Settings,
}

impl Fs {
    pub fn new() -> Self {
        Self::with_settings(Settings::default())
    }

    /// A namespace that was formed at format 4.
    pub fn of_format_4() -> Self {
        Self::formed(Some(Format::V4), Settings::default())
    }

    pub fn with_settings(settings: Settings) -> Self {
        Self::formed(None, settings)
    }

    pub fn formed(format: Option<Format>, settings: Settings) -> Self {
        let mut fs = Self { rows: MemoryRows::default(), now: 0, settings };
        if let Some(format) = format {
            fs.apply(Op::RaiseFormat(format)).unwrap();
        }
        let settings = Box::new(fs.settings.clone());
        fs.apply(Op::SetSettings(settings)).unwrap();
        fs
    }

    pub fn apply(&mut self, op: Op) -> Result<Reply, FsError> {
        self.now += 1000;
        let time_ms = self.now;
        let mut batch = Batch::new(&self.rows).unwrap();
        let reply = batch.apply(&Command { time_ms, op }).unwrap();
        let changes = batch.finish().unwrap();
        self.rows.apply(changes);
        reply
    }

    /// Applies operations in one batch. They must succeed.
    pub fn apply_all(&mut self, ops: impl Iterator<Item = Op>) {
        let mut batch = Batch::new(&self.rows).unwrap();
        for op in ops {
            batch.apply(&Command { time_ms: self.now, op }).unwrap().unwrap();
        }
        let changes = batch.finish().unwrap();
        self.rows.apply(changes);
    }

    pub fn as_user(&mut self, user: &str, mutation: Mutation) -> Result<Reply, FsError> {
        let caller = self.settings.caller(user);
        self.apply(Op::Client(caller, mutation))
    }

    /// Applies a mutation of the superuser.
    pub fn mutate(&mut self, mutation: Mutation) -> Result<Reply, FsError> {
        self.as_user("hdfs", mutation)
    }

    /// Applies a mutation of the superuser, which must succeed.
    pub fn must(&mut self, mutation: Mutation) -> Reply {
        let text = format!("{mutation:?}");
        self.mutate(mutation).unwrap_or_else(|e| panic!("{text}: {e}"))
    }

    /// Imports an export of `source`.
    pub fn import(&mut self, source: &Self) {
        let view = source.view();
        let part = export::part(&view, &[], usize::MAX).unwrap();
        let trailer = export::trailer(&view, part.rows).unwrap();
        let mut importer = Importer::new(self.view().format(), usize::MAX);
        importer.push(&[export::header(&view).unwrap(), part.bytes, trailer].concat()).unwrap();
        self.apply(Op::Import(importer.finish().unwrap())).unwrap();
    }

    pub fn hdfs(&self) -> Caller {
        self.settings.caller("hdfs")
    }

    pub fn view(&self) -> View<'_, MemoryRows> {
        View::new(&self.rows).unwrap()
    }

    pub fn status(&self, path: &str) -> Option<FileStatus> {
        self.view().file_status(&self.hdfs(), path).unwrap()
    }

    pub fn content(&self, path: &str) -> Vec<u8> {
        let content = self.view().read(&self.hdfs(), path, 0, None).unwrap();
        content.data.to_vec()
    }
}

pub fn block_pool() -> BlockPool {
    BlockPool {
        namespace_id: 7,
        cluster_id: "CID-1".into(),
        pool_id: "BP-1-127.0.0.1-1".into(),
        last_block: LAST_RESERVED_BLOCK,
        last_generation_stamp: LAST_RESERVED_STAMP,
        gaps: Vec::new(),
        ..Default::default()
    }
}

pub fn mkdirs(path: &str) -> Mutation {
    Mutation::Mkdirs { path: path.into(), permission: 0o755, unmasked: None, create_parent: true }
}

pub fn options() -> CreateOptions {
    CreateOptions {
        permission: 0o644,
        unmasked: None,
        if_exists: IfExists::Fail,
        create_parent: true,
        replication: 3,
        block_size: 128 << 20,
    }
}

pub fn put(path: &str, content: &'static str) -> Mutation {
    Mutation::PutFile { path: path.into(), options: options(), content: content.into() }
}

pub fn rename(src: &str, dst: &str, mode: RenameMode) -> Mutation {
    Mutation::Rename { src: src.into(), dst: dst.into(), mode }
}

pub fn delete(path: &str, recursive: bool) -> Mutation {
    Mutation::Delete { path: path.into(), recursive }
}

pub fn quota(path: &str, namespace: QuotaChange, space: QuotaChange) -> Mutation {
    Mutation::SetQuota { path: path.into(), namespace, space }
}

/// Default entries for `count` users whose names have `length` bytes.
pub fn default_entries(count: usize, length: usize) -> Vec<AclEntry> {
    let entry = |number| AclEntry {
        scope: AclScope::Default,
        kind: AclType::User,
        name: Some(format!("{number:0length$}")),
        permission: 7,
    };
    (0..count).map(entry).collect()
}

pub fn modify_acl(path: &str, entries: Vec<AclEntry>) -> Mutation {
    Mutation::ModifyAcl { path: path.into(), change: AclChange::Modify(entries) }
}

/// Adds an attribute with a value of `length` bytes.
pub fn set_xattr(path: &str, name: &str, length: usize) -> Mutation {
    Mutation::SetXAttr {
        path: path.into(),
        name: parse_name(name).unwrap(),
        value: vec![b'v'; length].into(),
        create: true,
        replace: false,
    }
}

pub const HOT: u8 = 7;

pub fn set_policy(path: &str, policy: u8) -> Mutation {
    Mutation::SetStoragePolicy { path: path.into(), policy }
}

pub fn chmod(path: &str, permission: u16) -> Mutation {
    Mutation::SetPermission { path: path.into(), permission }
}

#[track_caller]
pub fn assert_error(reply: Result<Reply, FsError>, kind: ErrorKind, message: &str) {
    assert_eq!(reply, Err(FsError::new(kind, message)));
}
