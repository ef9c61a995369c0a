//! Generates random steps, and runs them on the namespace and on the model.

use bytes::Bytes;
use metafs_namespace::blocks::{Block, FileBlock, Target};
use metafs_namespace::command::{CreateOptions, IfExists, QuotaChange, RenameMode};
use metafs_namespace::settings::Settings;
use metafs_namespace::xattr::{XAttrName, XAttrNamespace};
use metafs_namespace::{Command, Mutation, Op};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use crate::model::{self, Model, ModelResult, Outcome, User};

pub const USERS: [User; 3] = [
    User { name: "hdfs", groups: &["supergroup"], superuser: true },
    User { name: "ann", groups: &["ann", "staff"], superuser: false },
    User { name: "bob", groups: &["bob", "staff"], superuser: false },
];
pub const NAMES: [&str; 5] = ["a", "b", "c", "d", "é"];
const HOLDERS: [&str; 2] = ["c1", "c2"];

/// Settings that match the constants of the model.
pub fn settings() -> Settings {
    Settings {
        generation: 1,
        groups: USERS
            .iter()
            .map(|u| (u.name.to_owned(), u.groups.iter().map(|g| (*g).into()).collect()))
            .collect(),
        inline_limit: model::INLINE_LIMIT as u32,
        max_directory_items: model::MAX_ITEMS as u32,
        max_xattrs_per_inode: model::MAX_XATTRS as u16,
        lease_soft_limit_seconds: (model::SOFT_LIMIT_MS / 1000) as u32,
        lease_hard_limit_seconds: (model::HARD_LIMIT_MS / 1000) as u32,
        ..Settings::default()
    }
}

/// One step of a sequence. It refers to open files by position, the last opened first.
#[derive(Clone, Debug)]
pub struct Step {
    pub user: usize,
    pub pause_ms: i64,
    pub action: Action,
}

#[derive(Clone, Debug)]
pub enum Action {
    Mkdirs(String, u16, bool),
    Put(String, u16, bool, bool, u16, Vec<u8>),
    Create(String, bool, usize),
    Append(String, usize, bool),
    /// Position of the file, whether the holder is the right one, and the content.
    Complete(usize, bool, Vec<u8>),
    Abandon(usize, bool),
    /// Like [`Action::Complete`], with the last block, and the number of DataNodes.
    AddBlock(usize, bool, Claim, usize),
    /// Whether to abandon the last block, or another one.
    AbandonBlock(usize, bool, bool),
    CompleteBlocks(usize, bool, Claim),
    SyncBlock(usize, bool, u64),
    NewStamp(usize, bool),
    /// Whether the generation stamp is new, and the length.
    UpdatePipeline(usize, bool, bool, u64),
    Renew(usize),
    Recover(String, usize),
    Rename(String, String, RenameMode),
    Delete(String, bool),
    Truncate(String, u64),
    Concat(String, Vec<String>),
    SetPermission(String, u16),
    SetOwner(String, Option<usize>, Option<usize>),
    SetTimes(String, Option<i64>, Option<i64>),
    SetReplication(String, u16),
    SetQuota(String, Option<Option<u64>>, Option<Option<u64>>),
    SetXAttr(String, usize, Vec<u8>, bool, bool),
    RemoveXAttr(String, usize),
    Expire,
    Reap(u32),
}

/// Which block a client takes for the last one of its file.
#[derive(Clone, Copy, Debug)]
pub enum Claim {
    /// The last block with this length; none if there is none.
    Last(u64),
    /// The block before the last one.
    Penultimate,
    Unknown,
}

impl Claim {
    fn block(self, blocks: &[FileBlock]) -> Option<Block> {
        match self {
            Self::Last(length) => blocks.last().map(|last| Block { length, ..last.block }),
            Self::Penultimate => blocks.iter().rev().nth(1).map(|block| block.block),
            Self::Unknown => Some(Block { id: 7, generation_stamp: 7, length: 7 }),
        }
    }
}

/// The id of the last block, or an unknown one.
fn last_id(blocks: &[FileBlock]) -> u64 {
    blocks.last().map_or(7, |last| last.block.id)
}

/// A new version of the last block.
fn next_version(model: &Model, blocks: &[FileBlock], newer: bool, length: u64) -> Block {
    let present = blocks.last().map_or(1, |last| last.block.generation_stamp);
    let generation_stamp = if newer { model.last_stamp } else { present };
    Block { id: last_id(blocks), generation_stamp, length }
}

fn pipeline(targets: usize) -> Vec<Target> {
    let target = |number| Target { datanode: format!("n{number}"), storage: "s".into() };
    (0..targets).map(target).collect()
}

fn path() -> impl Strategy<Value = String> {
    let name = prop::sample::select(&NAMES[..]);
    let depth = prop_oneof![1 => Just(0_usize), 6 => Just(1), 16 => Just(2), 6 => Just(3)];
    (vec(name, 3), depth).prop_map(|(names, depth)| format!("/{}", names[..depth].join("/")))
}

/// A path that exists in many sequences.
fn likely_path() -> impl Strategy<Value = String> {
    let known = prop::sample::select(vec!["/a", "/a/c", "/a/d", "/a/b/c", "/b"]);
    prop_oneof![2 => known.prop_map(str::to_owned), 1 => path()]
}

/// Up to four paths in one directory.
fn siblings() -> impl Strategy<Value = Vec<String>> {
    let parent = prop_oneof![Just("/a"), Just("/a/b"), Just("/b")];
    let names = prop::sample::subsequence(&NAMES[..], 2..4).prop_shuffle();
    (parent, names)
        .prop_map(|(parent, names)| names.iter().map(|name| format!("{parent}/{name}")).collect())
}

fn mostly_true() -> impl Strategy<Value = bool> {
    prop::bool::weighted(0.85)
}

fn mode() -> impl Strategy<Value = u16> {
    prop_oneof![
        4 => Just(0o777_u16),
        2 => Just(0o755),
        2 => Just(0o770),
        1 => Just(0o700),
        1 => Just(0o1777),
        1 => Just(0o500),
        1 => Just(0o644),
    ]
}

fn data() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![2 => vec(any::<u8>(), 0..12), 1 => vec(any::<u8>(), 0..50)]
}

/// Length of a block. A few are too long.
fn block_length() -> impl Strategy<Value = u64> {
    prop_oneof![5 => Just(model::BLOCK_SIZE), 5 => 0..model::BLOCK_SIZE + 2]
}

fn claim() -> impl Strategy<Value = Claim> {
    prop_oneof![
        12 => block_length().prop_map(Claim::Last),
        2 => Just(Claim::Penultimate),
        1 => Just(Claim::Unknown),
    ]
}

fn quota() -> impl Strategy<Value = Option<Option<u64>>> {
    option::of(prop_oneof![
        1 => Just(None),
        2 => (0_u64..8).prop_map(Some),
        1 => (0_u64..120).prop_map(Some),
    ])
}

fn action() -> impl Strategy<Value = Action> {
    let rename = prop_oneof![
        Just(RenameMode::Legacy),
        Just(RenameMode::NoReplace),
        Just(RenameMode::Overwrite),
        Just(RenameMode::ToTrash)
    ];
    let holder = || 0..HOLDERS.len();
    let file = || prop_oneof![2 => Just(0_usize), 1 => 0_usize..3];
    let time = || option::of(0_i64..10_000_000);
    prop_oneof![
        8 => (path(), mode(), any::<bool>()).prop_map(|(p, m, c)| Action::Mkdirs(p, m, c)),
        8 => (path(), mode(), any::<bool>(), any::<bool>(), 0_u16..4, data())
            .prop_map(|(p, m, o, c, r, d)| Action::Put(p, m, o, c, r.max(1), d)),
        4 => (path(), any::<bool>(), holder()).prop_map(|(p, o, h)| Action::Create(p, o, h)),
        4 => (path(), holder(), any::<bool>()).prop_map(|(p, h, c)| Action::Append(p, h, c)),
        4 => (0_usize..3, mostly_true(), data()).prop_map(|(i, h, d)| Action::Complete(i, h, d)),
        2 => (0_usize..3, mostly_true()).prop_map(|(i, h)| Action::Abandon(i, h)),
        9 => (file(), mostly_true(), claim(), 1_usize..3)
            .prop_map(|(i, h, c, n)| Action::AddBlock(i, h, c, n)),
        2 => (file(), mostly_true(), mostly_true())
            .prop_map(|(i, h, l)| Action::AbandonBlock(i, h, l)),
        3 => (file(), mostly_true(), claim())
            .prop_map(|(i, h, c)| Action::CompleteBlocks(i, h, c)),
        2 => (file(), mostly_true(), block_length())
            .prop_map(|(i, h, n)| Action::SyncBlock(i, h, n)),
        2 => (file(), mostly_true()).prop_map(|(i, h)| Action::NewStamp(i, h)),
        5 => (file(), mostly_true(), mostly_true(), block_length())
            .prop_map(|(i, h, s, n)| Action::UpdatePipeline(i, h, s, n)),
        1 => holder().prop_map(Action::Renew),
        1 => (path(), holder()).prop_map(|(p, h)| Action::Recover(p, h)),
        10 => (path(), path(), rename).prop_map(|(s, d, m)| Action::Rename(s, d, m)),
        6 => (path(), any::<bool>()).prop_map(|(p, r)| Action::Delete(p, r)),
        4 => (likely_path(), prop_oneof![0_u64..8, 0_u64..50])
            .prop_map(|(p, n)| Action::Truncate(p, n)),
        1 => (path(), vec(path(), 0..3)).prop_map(|(t, s)| Action::Concat(t, s)),
        4 => siblings().prop_map(|mut all| {
            let target = all.pop().unwrap_or_default();
            Action::Concat(target, all)
        }),
        3 => (path(), mode()).prop_map(|(p, m)| Action::SetPermission(p, m)),
        2 => (path(), option::of(0_usize..3), option::of(0_usize..3))
            .prop_map(|(p, o, g)| Action::SetOwner(p, o, g)),
        1 => (path(), time(), time()).prop_map(|(p, m, a)| Action::SetTimes(p, m, a)),
        2 => (path(), 0_u16..5).prop_map(|(p, r)| Action::SetReplication(p, r)),
        4 => (path(), quota(), quota()).prop_map(|(p, n, s)| Action::SetQuota(p, n, s)),
        3 => (likely_path(), 0_usize..3, vec(any::<u8>(), 0..4), mostly_true(), any::<bool>())
            .prop_map(|(p, n, v, c, r)| Action::SetXAttr(p, n, v, c, r)),
        4 => (likely_path(), 0_usize..2).prop_map(|(p, n)| Action::RemoveXAttr(p, n)),
        1 => Just(Action::Expire),
        2 => (1_u32..5).prop_map(Action::Reap),
    ]
}

/// Directories and files for the start of a sequence. Each sequence omits some of them.
fn initial_actions() -> Vec<Action> {
    let put =
        |path: &str, length| Action::Put(path.into(), 0o666, true, true, 2, vec![b'x'; length]);
    vec![
        Action::SetPermission("/".into(), 0o777),
        Action::Mkdirs("/a".into(), 0o777, true),
        Action::Mkdirs("/a/b".into(), 0o770, true),
        Action::Mkdirs("/b".into(), 0o1777, true),
        Action::SetOwner("/a".into(), Some(1), Some(1)),
        put("/a/b/c", 5),
        put("/a/b/d", 7),
        put("/a/c", 20),
        put("/a/d", 9),
        put("/b/a", 0),
        Action::SetOwner("/a/c".into(), Some(1), None),
        Action::SetXAttr("/a/c".into(), 0, vec![1], true, false),
        Action::SetQuota("/a".into(), Some(Some(7)), Some(Some(100))),
        Action::Create("/b/b".into(), false, 0),
        Action::AddBlock(0, true, Claim::Last(0), 2),
        Action::AddBlock(0, true, Claim::Last(model::BLOCK_SIZE), 1),
    ]
}

/// A sequence of steps. Most of them are the superuser's, so that trees grow.
pub fn steps(length: usize) -> impl Strategy<Value = Vec<Step>> {
    let user = prop_oneof![3 => Just(0_usize), 2 => Just(1_usize), 1 => Just(2_usize)];
    let pause = prop_oneof![
        9 => 0_i64..50,
        1 => Just(model::SOFT_LIMIT_MS + 1),
        1 => Just(model::HARD_LIMIT_MS + 1),
    ];
    let step = (user, pause, action()).prop_map(|(user, pause_ms, action)| Step {
        user,
        pause_ms,
        action,
    });
    let kept = vec(prop::bool::weighted(0.9), initial_actions().len());
    (kept, vec(step, 1..length)).prop_map(|(kept, steps)| {
        let initial = initial_actions().into_iter().zip(kept).filter(|(_, kept)| *kept);
        let initial = initial.map(|(action, _)| Step { user: 0, pause_ms: 1, action });
        initial.chain(steps).collect()
    })
}

/// A file that was opened.
pub struct Handle {
    /// Its id in the namespace.
    pub inode: u64,
    /// Its id in the model.
    pub node: u64,
    /// The path under which it was opened.
    pub path: String,
    pub holder: usize,
}

impl Handle {
    /// The name of the holder, or of another one.
    fn holder_name(&self, right: bool) -> String {
        HOLDERS[if right { self.holder } else { 1 - self.holder }].to_owned()
    }
}

fn xattr(index: usize) -> XAttrName {
    XAttrName { namespace: XAttrNamespace::User, name: format!("x{index}") }
}

fn change(quota: Option<Option<u64>>) -> QuotaChange {
    match quota {
        None => QuotaChange::Keep,
        Some(None) => QuotaChange::Clear,
        Some(Some(quota)) => QuotaChange::Set(quota),
    }
}

fn options(mode: u16, overwrite: bool, parents: bool, replication: u16) -> CreateOptions {
    CreateOptions {
        permission: mode,
        unmasked: None,
        if_exists: match overwrite {
            true => IfExists::Overwrite,
            false => IfExists::Fail,
        },
        create_parent: parents,
        replication,
        block_size: model::BLOCK_SIZE,
    }
}

impl Step {
    /// The holder for whom the step opens a file.
    pub fn holder(&self) -> usize {
        match self.action {
            Action::Create(_, _, by) | Action::Append(_, by, _) => by,
            _ => 0,
        }
    }

    /// Returns the step as a command; `None`: it needs an open file, and there is none.
    ///
    /// The model has the time, and the blocks that the client knows.
    pub fn command(&self, handles: &[Handle], model: &Model) -> Option<Command> {
        let time_ms = model.now;
        let handle = |index: &usize| handles.iter().rev().nth(index % handles.len().max(1));
        let blocks = |index: &usize| Some(model.blocks(handle(index)?.node));
        let holder = |index: &usize| HOLDERS[*index].to_owned();
        let mutation = match self.action.clone() {
            Action::Mkdirs(path, permission, create_parent) => {
                Mutation::Mkdirs { path, permission, unmasked: None, create_parent }
            }
            Action::Put(path, mode, overwrite, parents, replication, content) => {
                Mutation::PutFile {
                    path,
                    options: options(mode, overwrite, parents, replication),
                    content: content.into(),
                }
            }
            Action::Create(path, overwrite, by) => Mutation::Create {
                path,
                options: options(0o644, overwrite, true, 1),
                holder: holder(&by),
                host: None,
                key: None,
                ec_policy: None,
            },
            Action::Append(path, by, create) => Mutation::Append {
                path,
                holder: holder(&by),
                create: create.then(|| options(0o644, false, true, 1)),
                host: None,
            },
            Action::Complete(index, right, content) => Mutation::Complete {
                path: handle(&index)?.path.clone(),
                inode: handle(&index)?.inode,
                holder: handle(&index)?.holder_name(right),
                content: content.into(),
            },
            Action::Abandon(index, right) => Mutation::Abandon {
                path: handle(&index)?.path.clone(),
                inode: handle(&index)?.inode,
                holder: handle(&index)?.holder_name(right),
            },
            Action::AddBlock(index, right, claim, targets) => Mutation::AddBlock {
                path: handle(&index)?.path.clone(),
                inode: handle(&index)?.inode,
                holder: handle(&index)?.holder_name(right),
                previous: claim.block(&blocks(&index)?),
                pipeline: pipeline(targets),
            },
            Action::AbandonBlock(index, right, last) => Mutation::AbandonBlock {
                path: handle(&index)?.path.clone(),
                inode: handle(&index)?.inode,
                holder: handle(&index)?.holder_name(right),
                block: if last { last_id(&blocks(&index)?) } else { 7 },
            },
            Action::CompleteBlocks(index, right, claim) => Mutation::CompleteBlocks {
                path: handle(&index)?.path.clone(),
                inode: handle(&index)?.inode,
                holder: handle(&index)?.holder_name(right),
                last: claim.block(&blocks(&index)?),
            },
            Action::SyncBlock(index, right, length) => Mutation::SyncBlock {
                path: handle(&index)?.path.clone(),
                inode: handle(&index)?.inode,
                holder: handle(&index)?.holder_name(right),
                length,
            },
            Action::NewStamp(index, right) => Mutation::NewGenerationStamp {
                holder: handle(&index)?.holder_name(right),
                block: last_id(&blocks(&index)?),
            },
            Action::UpdatePipeline(index, right, newer, length) => {
                let next = next_version(model, &blocks(&index)?, newer, length);
                Mutation::UpdatePipeline {
                    holder: handle(&index)?.holder_name(right),
                    previous: next,
                    next,
                    pipeline: pipeline(1),
                }
            }
            Action::Renew(by) => Mutation::RenewLease { holder: holder(&by) },
            Action::Recover(path, by) => Mutation::RecoverLease { path, holder: holder(&by) },
            Action::Rename(src, dst, mode) => Mutation::Rename { src, dst, mode },
            Action::Delete(path, recursive) => Mutation::Delete { path, recursive },
            Action::Truncate(path, length) => Mutation::Truncate { path, length },
            Action::Concat(target, sources) => Mutation::Concat { target, sources },
            Action::SetPermission(path, permission) => Mutation::SetPermission { path, permission },
            Action::SetOwner(path, owner, group) => Mutation::SetOwner {
                path,
                owner: owner.map(|i| USERS[i].name.into()),
                group: group.map(|i| USERS[i].groups[0].into()),
            },
            Action::SetTimes(path, mtime, atime) => Mutation::SetTimes { path, mtime, atime },
            Action::SetReplication(path, replication) => {
                Mutation::SetReplication { path, replication }
            }
            Action::SetQuota(path, namespace, space) => {
                Mutation::SetQuota { path, namespace: change(namespace), space: change(space) }
            }
            Action::SetXAttr(path, index, value, create, replace) => Mutation::SetXAttr {
                path,
                name: xattr(index),
                value: Bytes::from(value),
                create,
                replace,
            },
            Action::RemoveXAttr(path, index) => Mutation::RemoveXAttr { path, name: xattr(index) },
            Action::Expire => {
                let op = Op::ExpireLeases { max_files: 100 };
                return Some(Command { time_ms, op });
            }
            Action::Reap(max_inodes) => {
                let op = Op::Reap { max_inodes };
                return Some(Command { time_ms, op });
            }
        };
        let caller = settings().caller(USERS[self.user].name);
        let op = Op::Client(caller, mutation);
        Some(Command { time_ms, op })
    }

    /// Runs the step on the model. `handles` is not empty if the step needs an open file.
    pub fn run(&self, model: &mut Model, handles: &[Handle]) -> ModelResult {
        let user = &USERS[self.user];
        let handle = |index: &usize| &handles[handles.len() - 1 - index % handles.len()];
        let node = |index: &usize| handle(index).node;
        let by = |index: &usize, right: &bool| handle(index).holder_name(*right);
        match &self.action {
            Action::Mkdirs(path, mode, parents) => model.mkdirs(user, path, *mode, *parents),
            Action::Put(path, mode, overwrite, parents, replication, data) => {
                model.create(user, path, *mode, *overwrite, *parents, *replication, data, None)
            }
            Action::Create(path, overwrite, by) => {
                let by = Some(HOLDERS[*by]);
                model.create(user, path, 0o644, *overwrite, true, 1, &[], by)
            }
            Action::Append(path, by, create) => model.append(user, path, HOLDERS[*by], *create),
            Action::Complete(index, right, data) => {
                model.complete(node(index), &by(index, right), data)
            }
            Action::Abandon(index, right) => model.abandon(node(index), &by(index, right)),
            Action::AddBlock(index, right, claim, targets) => {
                let previous = claim.block(&model.blocks(node(index)));
                model.add_block(node(index), &by(index, right), previous, pipeline(*targets))
            }
            Action::AbandonBlock(index, right, last) => {
                let block = if *last { last_id(&model.blocks(node(index))) } else { 7 };
                model.abandon_block(node(index), &by(index, right), block)
            }
            Action::CompleteBlocks(index, right, claim) => {
                let last = claim.block(&model.blocks(node(index)));
                model.complete_blocks(node(index), &by(index, right), last)
            }
            Action::SyncBlock(index, right, length) => {
                model.sync_block(node(index), &by(index, right), *length)
            }
            Action::NewStamp(index, right) => {
                let block = last_id(&model.blocks(node(index)));
                model.new_stamp(&by(index, right), block)
            }
            Action::UpdatePipeline(index, right, newer, length) => {
                let next = next_version(model, &model.blocks(node(index)), *newer, *length);
                model.update_pipeline(&by(index, right), next, pipeline(1))
            }
            Action::Renew(by) => model.renew(HOLDERS[*by]),
            Action::Recover(path, _) => model.recover(user, path),
            Action::Rename(src, dst, mode) => model.rename(user, src, dst, *mode),
            Action::Delete(path, recursive) => model.delete(user, path, *recursive),
            Action::Truncate(path, length) => model.truncate(user, path, *length as usize),
            Action::Concat(target, sources) => model.concat(user, target, sources),
            Action::SetPermission(path, mode) => model.set_permission(user, path, *mode),
            Action::SetOwner(path, owner, group) => model.set_owner(
                user,
                path,
                owner.map(|i| USERS[i].name),
                group.map(|i| USERS[i].groups[0]),
            ),
            Action::SetTimes(path, mtime, atime) => model.set_times(user, path, *mtime, *atime),
            Action::SetReplication(path, factor) => model.set_replication(user, path, *factor),
            Action::SetQuota(path, inodes, bytes) => model.set_quota(user, path, *inodes, *bytes),
            Action::SetXAttr(path, index, value, create, replace) => {
                let name = format!("x{index}");
                model.set_xattr(user, path, &name, value, *create, *replace)
            }
            Action::RemoveXAttr(path, index) => {
                model.remove_xattr(user, path, &format!("x{index}"))
            }
            Action::Expire => {
                model.expire();
                Ok(Outcome::Done)
            }
            Action::Reap(_) => Ok(Outcome::Done),
        }
    }
}
