//! Runs random commands beside snapshots, and compares each snapshot with a full copy of its tree
//! after every step.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use metafs_namespace::blocks::{Block, BlockOwner, FileBlock, RECOVERY_HOLDER, Target};
use metafs_namespace::command::{BlockOp, CreateOptions, IfExists, QuotaChange, RenameMode};
use metafs_namespace::inode::{Kind, Usage};
use metafs_namespace::keys::{self, table};
use metafs_namespace::path::join;
use metafs_namespace::settings::{Hours, UndeleteSettings};
use metafs_namespace::snapshots::{SnapshotOp, is_holder};
use metafs_namespace::undelete::{Release, Undelete};
use metafs_namespace::{Command, Format, Mutation, Op, Reply, Settings, View};
use proptest::prelude::*;
use proptest::test_runner::TestRng;

use super::copy::{self, Copy, Decoded};
use super::*;
use crate::check;
use crate::random::{apply_one, config};

const BLOCK_SIZE: u64 = 10;
const NAMES: [&str; 4] = ["a", "b", "c", "é"];
const ROOTS: [&str; 3] = ["/r", "/s", "/t/u"];

struct Taken {
    root: String,
    name: String,
    copy: Copy,
    counts: [u64; 3],
}

#[derive(Clone, Copy, PartialEq)]
enum Mix {
    All,
    /// Files only come and go.
    Simple,
    /// A few inline files change often.
    Inline,
}

struct Run {
    fs: Fs,
    rng: TestRng,
    log: Vec<Command>,
    /// The oldest first.
    taken: Vec<Taken>,
    /// The block whose bytes each copy started with.
    sources: BTreeMap<u64, u64>,
    mix: Mix,
    /// Whether format 6 has written all rows.
    is_new: bool,
    /// Makes renames more likely.
    more_moves: usize,
    /// The rows of the trees at the last comparison. Many random commands fail, and change none.
    compared: Vec<(Vec<u8>, Bytes)>,
}

fn formed(keeps_deleted: bool) -> Fs {
    let undelete = keeps_deleted.then(|| UndeleteSettings { retention_hours: Hours::whole(100) });
    let mut fs = Fs::formed(Some(Format::V5), Settings { undelete, ..Settings::default() });
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    fs
}

impl Run {
    fn below(&mut self, end: usize) -> usize {
        self.rng.next_u32() as usize % end
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        let index = self.below(all.len().max(1));
        all.get(index).cloned()
    }

    fn bytes(&mut self, limit: usize) -> Vec<u8> {
        let length = self.below(limit);
        Vec::from_iter((0..length).map(|_| self.below(256) as u8))
    }

    fn apply(&mut self, op: Op) -> Option<Reply> {
        self.fs.now += self.below(3) as i64;
        self.log.push(Command { time_ms: self.fs.now, op });
        apply_one(&mut self.fs.rows, self.log.last().unwrap()).ok()
    }

    fn mutate(&mut self, mutation: Mutation) -> Option<Reply> {
        self.apply(Op::Client(self.fs.hdfs(), mutation))
    }

    fn existing(&mut self, kind: Option<Kind>) -> Option<String> {
        let rows = self.fs.rows.rows.range(keys::inode(0)..keys::inode(u64::MAX));
        let ids = Vec::from_iter(rows.filter_map(|(key, _)| keys::trailing_id(key)));
        (0..9).find_map(|_| {
            let (id, view) = (self.pick(&ids)?, self.fs.view());
            let found = view.inode(id).unwrap()?.kind();
            view.path_of(id).unwrap().filter(|_| kind.is_none_or(|kind| kind == found))
        })
    }

    fn fresh(&mut self) -> Option<String> {
        let parent = self.existing(Some(Kind::Directory))?;
        Some(join(&parent, self.pick(&NAMES)?))
    }

    fn blocks(&self) -> Vec<(u64, FileBlock)> {
        let (all, _) = self.fs.view().scan_blocks(BlockOwner { file: 0, index: 0 }, 9999).unwrap();
        Vec::from_iter(all.into_iter().map(|stored| (stored.file, stored.block)))
    }

    /// Lets a writer of an open file go on, or close it.
    fn write(&mut self, inode: u64, may_close: bool) -> Option<Reply> {
        let end = self.fs.view().file_end(inode).unwrap()?;
        let (last, targets) = (end.last, end.layout.striping().map_or(1, |it| it.data.into()));
        let more = self.below(BLOCK_SIZE as usize) as u64;
        let written = last.as_ref().map(|last| match last.is_being_written() {
            true => Block {
                length: BLOCK_SIZE.min(last.block.length + 1 + more).max(last.block.length),
                ..last.block
            },
            false => last.block,
        });
        let (path, holder) = (String::from("/open"), String::from("writer"));
        let pipeline = vec![Target { datanode: "n".into(), storage: "s".into() }; targets];
        let mutation = match self.below(if may_close { 8 } else { 4 }) {
            0 | 1 => Mutation::AddBlock { path, inode, holder, previous: written, pipeline },
            2 => Mutation::SyncBlock { path, inode, holder, length: written?.length },
            3 => {
                let (previous, block) = (last?.block, written?.id);
                let stamp = Mutation::NewGenerationStamp { holder: holder.clone(), block };
                let Reply::GenerationStamp(generation_stamp) = self.mutate(stamp)? else {
                    panic!()
                };
                let next = Block { generation_stamp, ..written? };
                Mutation::UpdatePipeline { holder, previous, next, pipeline }
            }
            4 if more == 0 => Mutation::Abandon { path, inode, holder },
            4 if more == 1 => Mutation::AbandonBlock { path, inode, holder, block: written?.id },
            4 => Mutation::Complete { path, inode, holder, content: "xy".into() },
            _ => Mutation::CompleteBlocks { path, inode, holder, last: written },
        };
        self.mutate(mutation)
    }

    fn recover(&mut self, FileBlock { block, recovery, striping, .. }: FileBlock) -> Option<Reply> {
        let grows = !recovery?.truncates;
        let started = self.apply(Op::Blocks(BlockOp::StartRecovery(block)))?;
        let Reply::GenerationStamp(generation_stamp) = started else { panic!() };
        let length = block.length + u64::from(grows && block.length % 2 == 1);
        let length = if striping.is_some() { self.below(2) as u64 } else { length };
        self.apply(Op::Blocks(BlockOp::CommitRecovery(Block { generation_stamp, length, ..block })))
    }

    fn create(&mut self) -> Option<Reply> {
        let (path, replication) = (self.fresh()?, 1 + self.below(3) as u16);
        let options = CreateOptions {
            if_exists: IfExists::Overwrite,
            replication,
            block_size: BLOCK_SIZE,
            ..options()
        };
        if self.mix == Mix::Simple || self.below(3) == 0 {
            let content = self.bytes(6).into();
            return self.mutate(Mutation::PutFile { path, options, content });
        }
        let is_striped = self.fs.view().format() >= Format::V6 && self.below(4) == 0;
        let created = self.mutate(Mutation::Create {
            path,
            options,
            holder: "writer".into(),
            host: None,
            key: None,
            ec_policy: is_striped.then_some(1),
        });
        let inode = created?.into_opened().unwrap().inode;
        (0..5).filter_map(|step| self.write(inode, step > 2)).last()
    }

    fn change_attributes(&mut self) -> Option<Reply> {
        let (path, number) = (self.existing(None)?, self.below(3));
        let mutation = match self.below(8) {
            0 => chmod(&path, 0o750 + number as u16),
            1 => Mutation::SetOwner { path, owner: Some(format!("user{number}")), group: None },
            2 => Mutation::SetTimes { path, mtime: Some(number as i64), atime: Some(7) },
            3 => modify_acl(&path, default_entries(1 + 5 * number, 60)),
            4 => quota(&path, QuotaChange::Set(1000 + number as u64), QuotaChange::Keep),
            5 => {
                let name = metafs_namespace::xattr::parse_name(&format!("user.{number}")).unwrap();
                match self.below(3) as u8 {
                    0 => Mutation::RemoveXAttr { path, name },
                    byte => {
                        let value = vec![byte].into();
                        Mutation::SetXAttr { path, name, value, create: true, replace: true }
                    }
                }
            }
            _ => Mutation::SetReplication { path, replication: 1 + number as u16 },
        };
        self.mutate(mutation)
    }

    fn take_snapshot(&mut self, below: &str) -> Option<Reply> {
        let mut roots = self.fs.view().snapshottable(&self.fs.hdfs()).unwrap();
        roots.retain(|root| root.path.starts_with(below));
        let (root, name) = (self.pick(&roots)?.path, format!("s{}", self.log.len()));
        let schedule = (self.below(5) > 0).then(|| String::from("often"));
        let create = SnapshotOp::Create { path: root.clone(), name: name.clone(), schedule };
        let reply = self.mutate(Mutation::Snapshot(create)).unwrap();
        let mut copy = copy::copy(&self.fs, &root);
        copy.get_mut("").unwrap().status.mtime = self.fs.now;
        let [directories, files, length, _] = live_counts(&self.fs, &root);
        self.taken.push(Taken { root, name, copy, counts: [directories, files, length] });
        Some(reply)
    }

    fn delete_snapshot(&mut self) -> Option<Reply> {
        let index = self.below(self.taken.len().max(1));
        let Taken { root, name, .. } =
            (index < self.taken.len()).then(|| self.taken.remove(index))?;
        // A schedule leaves the whole merge to later steps.
        let scheduled = self.fs.view().scheduled_snapshots(&self.fs.hdfs(), &root).unwrap();
        let mutation = match scheduled.iter().find(|it| it.name == name).map(|it| it.id) {
            Some(id) => {
                Mutation::Snapshot(SnapshotOp::Expire { path: root, id, schedule: "often".into() })
            }
            None => delete_snapshot(&root, &name),
        };
        Some(self.mutate(mutation).unwrap())
    }

    fn change_content(&mut self) -> Option<Reply> {
        let (file, content) = (self.existing(Some(Kind::File)), self.bytes(200));
        let options = CreateOptions { if_exists: IfExists::Overwrite, replication: 1, ..options() };
        let Some(path) = file else {
            let path = self.fresh()?;
            return self.mutate(Mutation::PutFile { path, options, content: content.into() });
        };
        let status = self.fs.status(&path).filter(|it| !it.under_construction)?;
        let Some(present) = self.fs.view().inline_content(status.inode).unwrap() else {
            return self.mutate(Mutation::Truncate { path, length: 0 });
        };
        match self.below(12) {
            0 => self.mutate(Mutation::PutFile { path, options, content: content.into() }),
            1 if !present.is_empty() => {
                move_to_block((path.as_str(), status.inode, &present[..]), |it| self.mutate(it))
            }
            2 => {
                let source = format!("{path}+");
                self.mutate(Mutation::PutFile {
                    path: source.clone(),
                    options,
                    content: content.into(),
                });
                self.mutate(Mutation::Concat { target: path, sources: vec![source] })
            }
            3..7 => append_inline(&path, content, |it| self.mutate(it)),
            _ => {
                let length = status.length.saturating_sub(content.len() as u64 / 2);
                self.mutate(Mutation::Truncate { path, length })
            }
        }
    }

    /// Lets a file, or its directory, miss a snapshot of its root.
    fn leave_and_return(&mut self) -> Option<Reply> {
        let file = self.existing(Some(Kind::File))?;
        let root = ROOTS.into_iter().find(|root| file.starts_with(root))?;
        let path = self.pick(&[file.as_str(), file.rsplit_once('/')?.0])?;
        self.mutate(rename(path, "/away", RenameMode::NoReplace))?;
        self.take_snapshot(root);
        self.mutate(rename("/away", path, RenameMode::NoReplace))
    }

    fn step(&mut self) -> Option<Reply> {
        let (file, number) = (self.existing(Some(Kind::File)), self.below(25));
        let mix = self.mix;
        let action = match mix {
            Mix::All => self.below(50 + self.more_moves),
            Mix::Simple => self.below(20),
            Mix::Inline if self.below(2) == 0 => return self.change_content(),
            Mix::Inline => self.pick(&[9, 12, 12, 12, 12, 15, 15, 17, 18, 18, 20, 20, 20, 45])?,
        };
        let mutation = match action {
            0..3 => mkdirs(&join(&self.fresh()?, if number < 5 { "a/b" } else { "c" })),
            3..9 => return self.create(),
            9..12 => delete(&self.existing(None).filter(|path| path.len() > 2)?, true),
            12..15 if mix != Mix::Simple && number < 10 => {
                return self.leave_and_return().or_else(|| self.take_snapshot("/"));
            }
            12..15 => return self.take_snapshot("/"),
            15..17 => return self.delete_snapshot(),
            17 => return self.apply(Op::Reap { max_inodes: 1 + number as u32 / 5 }),
            18 | 19 => return self.apply(Op::MergeSnapshots { max_rows: number as u32 }),
            20..28 | 50.. => {
                let mode = if number < 8 { RenameMode::Overwrite } else { RenameMode::Legacy };
                rename(&self.existing(None)?, &self.fresh()?, mode)
            }
            28..32 => return self.change_attributes(),
            32..35 => {
                let length = self.fs.status(file.as_ref()?)?.length.min(number as u64);
                Mutation::Truncate { path: file?, length: length.saturating_sub(1) }
            }
            35..37 if self.fs.status(file.as_ref()?)?.ec_policy.is_some() => {
                crate::groups::append_as(&file?, "writer")
            }
            35..37 => {
                Mutation::Append { path: file?, holder: "writer".into(), create: None, host: None }
            }
            37..41 => {
                let inode = self.pick(&self.fs.view().open_files(0).unwrap())?;
                return self.write(inode, true);
            }
            41 => Mutation::RecoverLease { path: file?, holder: "other".into() },
            42 | 43 => {
                let waiting = self.blocks().into_iter().filter(|(_, it)| it.recovery.is_some());
                let (_, block) = self.pick(&Vec::from_iter(waiting))?;
                return self.recover(block);
            }
            44 => {
                let (directory, _) = file.as_ref()?.rsplit_once('/')?;
                let sources = vec![format!("{directory}/{}", self.pick(&NAMES)?)];
                Mutation::Concat { target: file?, sources }
            }
            45 | 46 => {
                let last = self.fs.view().kept_totals().unwrap().last_id;
                let (id, target) = (last.saturating_sub(number as u64 % 3), self.fresh());
                match number {
                    0..15 => Mutation::Undelete(Undelete {
                        id,
                        path: None,
                        target,
                        create_parents: true,
                    }),
                    _ => Mutation::Release(Release::One(id)),
                }
            }
            47 => allow(&self.existing(Some(Kind::Directory))?),
            48 => Mutation::Snapshot(SnapshotOp::Disallow { path: self.pick(&ROOTS)?.into() }),
            _ => {
                let index = self.below(self.taken.len().max(1));
                let Taken { root, name, .. } = self.taken.get_mut(index)?;
                let new = format!("renamed{}", self.log.len());
                let old = std::mem::replace(name, new.clone());
                Mutation::Snapshot(SnapshotOp::Rename { path: root.clone(), old, new })
            }
        };
        self.mutate(mutation)
    }

    /// A snapshot shows the source of a copy until DataNodes have made it.
    fn with_sources(&self, mut copy: Copy) -> Copy {
        for (id, _) in copy.values_mut().flat_map(|node| &mut node.blocks) {
            while let Some(source) = self.sources.get(id) {
                *id = *source;
            }
        }
        copy
    }

    fn compare(&mut self) {
        let rows = self.fs.rows.rows.iter().filter(|(key, _)| key[0] != table::META);
        let rows = Vec::from_iter(rows.map(|(key, value)| (key.clone(), value.clone())));
        if std::mem::replace(&mut self.compared, rows) == self.compared {
            return;
        }
        if self.is_new {
            self.compare_counts();
        }
        let copies = self.blocks().into_iter().map(|(_, it)| Some((it.block.id, it.copy_of()?.id)));
        self.sources.extend(copies.flatten());
        let (rows, caller) = (Decoded::new(&self.fs), self.fs.hdfs());
        let (view, mut kept) = (View::new(&rows).unwrap(), BTreeMap::new());
        for Taken { root, name, copy, counts } in &self.taken {
            let top = join(root, &format!(".snapshot/{name}"));
            let found = copy::copy_in(&view, &caller, &top);
            if found != *copy {
                assert_eq!(self.with_sources(found), self.with_sources(copy.clone()), "{top}");
            }
            let usage = view.find(&caller, &top).unwrap().unwrap().usage();
            assert_eq!([usage.directories, usage.files, usage.length], *counts, "{top}");
            for node in copy.values() {
                for (id, length) in &node.blocks {
                    let stored = kept.entry(*id).or_insert_with(|| {
                        let stored = view.block_by_id(*id).unwrap().expect("it is kept");
                        assert!(view.visible_path(stored.file).unwrap().is_some(), "{stored:?}");
                        stored
                    });
                    assert!(stored.block.block.length >= *length, "{stored:?} is cut");
                    assert!(stored.replication >= node.status.replication, "{stored:?}");
                }
            }
        }
    }

    fn compare_diff(&mut self) {
        let (index, budget) = (self.below(self.taken.len().max(1)), 1 + self.below(9));
        let Some(Taken { root, name, copy, .. }) = self.taken.get(index) else { return };
        let later = self.taken[index..].iter().filter(|later| later.root == *root);
        let live = copy::copy(&self.fs, root);
        for (to, later) in later.map(|it| (it.name.as_str(), &it.copy)).chain([("", &live)]) {
            let found = diff_in_pages(&self.fs, root, name, to, budget);
            // The live tree counts the bytes that a truncation is cutting.
            let is_cutting = |line: &String| {
                let waiting = self.fs.view().recovering_files(usize::MAX).unwrap();
                let node = line.strip_prefix("M ").and_then(|path| copy.get(path));
                to.is_empty() && node.is_some_and(|node| waiting.contains(&node.status.inode))
            };
            let mut lines = Vec::from_iter(found.into_iter().filter(|line| !is_cutting(line)));
            lines.sort();
            let expected = copy::diff(copy, later).into_iter().filter(|line| !is_cutting(line));
            assert_eq!(lines, Vec::from_iter(expected), "{root} from {name} to {to}");
        }
    }

    fn finish_housekeeping(&mut self) {
        let is_due = |reply| matches!(reply, Some(Reply::Progress { more: true, .. }));
        while is_due(self.apply(Op::Reap { max_inodes: 3 })) {}
        while is_due(self.apply(Op::MergeSnapshots { max_rows: 7 })) {
            self.compare();
        }
    }

    /// A root counts each inode of its versions. It does so once, if files only come and go.
    fn compare_counts(&self) {
        let is_merged = self.fs.view().snapshot_counts().unwrap().merging == 0;
        if self.is_new && is_merged {
            let (saved, counted) = (saved_bytes(&self.fs), counts(&self.fs, "/")[3]);
            assert!(saved <= counted, "{saved} bytes are saved, and {counted} are counted");
        }
        for root in self.fs.view().snapshottable(&self.fs.hdfs()).unwrap() {
            let (live, mut inodes) = (copy::copy(&self.fs, &root.path), BTreeMap::new());
            let copies = self.taken.iter().filter(|it| it.root == root.path).map(|it| &it.copy);
            let (mut blocks, mut contents) = (BTreeMap::new(), BTreeSet::new());
            for node in copies.chain([&live]).flat_map(Copy::values) {
                inodes.insert(node.status.inode, &node.status);
                contents.insert((node.status.inode, node.content.as_slice()));
                for (id, length) in &node.blocks {
                    let space = blocks.entry(id).or_insert(0);
                    let length =
                        node.status.ec_policy.map_or(*length, |it| it.striping.space(*length));
                    *space = (length * u64::from(node.status.replication)).max(*space);
                }
            }
            let files = inodes.values().filter(|it| it.kind == Kind::File).count() as u64;
            let length = inodes.values().map(|it| it.length).sum();
            let space = inodes.values().map(|it| it.length * u64::from(it.replication)).sum();
            let found = counts(&self.fs, &root.path);
            if self.mix == Mix::Simple && is_merged {
                assert_eq!(found, [inodes.len() as u64 - files, files, length, space]);
            }
            assert!(found[1] >= files && found[3] >= blocks.values().sum(), "{found:?} {blocks:?}");
            assert!(found[0] + found[1] >= inodes.len() as u64, "{found:?} {inodes:?}");
            assert!(
                !self.is_new || found[3] >= distinct_bytes(&contents),
                "{found:?} {contents:?}"
            );
        }
    }

    /// Deletes all snapshots, and checks that nothing is left of them.
    fn clean_up(&mut self) {
        while self.delete_snapshot().is_some() {
            self.apply(Op::MergeSnapshots { max_rows: 5 });
            self.compare();
        }
        self.finish_housekeeping();
        for (_, block) in self.blocks().into_iter().filter(|(_, it)| it.copy_of().is_some()) {
            self.recover(block).unwrap();
        }
        for (file, block) in self.blocks() {
            assert!(!is_holder(file) && block.sharing == Default::default(), "{block:?}");
        }
        let view = self.fs.view();
        let left = self.fs.rows.rows.keys().filter(|key| key[0] >= table::SNAPSHOT);
        let roots = left.inspect(|key| assert!(key[1..9] == [0; 8] && key.len() == 17, "{key:?}"));
        assert!(roots.count() as u64 >= view.snapshot_counts().unwrap().directories);
        for path in copy::copy(&self.fs, "/").keys().map(|path| format!("/{path}")) {
            let summary = view.content_summary(&self.fs.hdfs(), &path).unwrap();
            assert_eq!(summary.in_snapshots, Usage::default(), "{path}");
            assert_eq!(counts(&self.fs, &path), live_counts(&self.fs, &path), "{path}");
        }
        let recovering = BTreeSet::from_iter(view.recovering_files(usize::MAX).unwrap());
        assert_eq!(view.has_lease(RECOVERY_HOLDER).unwrap(), !recovering.is_empty());
        check::check_rows(&self.fs.rows);
    }
}

/// The bytes of the versions of inline files, where those of one file share their starts.
fn distinct_bytes(contents: &BTreeSet<(u64, &[u8])>) -> u64 {
    let all: usize = contents.iter().map(|(_, bytes)| bytes.len()).sum();
    let pairs = contents.iter().zip(contents.iter().skip(1)).filter(|(a, b)| a.0 == b.0);
    let shared = pairs.map(|(a, b)| a.1.iter().zip(b.1).take_while(|(a, b)| a == b).count());
    (all - shared.sum::<usize>()) as u64
}

fn run(rng: TestRng, mix: Mix, keeps_deleted: bool) {
    let fs = formed(keeps_deleted);
    let (log, taken, sources, compared) = Default::default();
    let mut run = Run { fs, rng, log, taken, sources, mix, is_new: false, more_moves: 0, compared };
    // Some histories stay at format 5.
    let raised_at = run.below(2) * run.below(200);
    run.is_new = raised_at == 0;
    run.more_moves = 40 * run.below(2);
    for root in if run.below(8) == 0 { &["/"][..] } else { &ROOTS } {
        run.mutate(mkdirs(&join(root, "a/b")));
        run.mutate(allow(root));
    }
    for step in 0..150 {
        if step == raised_at {
            run.apply(Op::RaiseFormat(Format::V6)).unwrap();
            run.compared.clear();
        }
        run.step();
        run.compare();
        if step % 10 == 0 {
            run.compare_diff();
        }
    }
    let (mut batched, mut rest) = (formed(keeps_deleted).rows, &run.log.clone()[..]);
    while !rest.is_empty() {
        let batch;
        (batch, rest) = rest.split_at(rest.len().min(1 + run.below(40)));
        check::apply(&mut batched, batch);
    }
    assert!(batched == run.fs.rows, "the rows depend on batches");

    if run.below(2) == 0 {
        let mut imported = Fs::formed(Some(run.fs.view().format()), run.fs.settings.clone());
        imported.now = run.fs.now;
        imported.import(&run.fs);
        run.fs = imported;
        run.compared.clear();
        for _ in 0..20 {
            run.step();
            run.compare();
        }
    }
    run.finish_housekeeping();
    run.compare_counts();
    run.clean_up();
}

fn rng() -> impl Strategy<Value = TestRng> {
    Just(()).prop_perturb(|(), rng| rng)
}

proptest! {
    #![proptest_config(config(400))]

    #[test]
    fn snapshots_stay_equal_to_full_copies(rng in rng(), keeps_deleted: bool) {
        run(rng, Mix::All, keeps_deleted);
    }
}

proptest! {
    #![proptest_config(config(100))]

    #[test]
    fn a_root_counts_each_inode_of_its_versions_once(rng in rng(), keeps_deleted: bool) {
        run(rng, Mix::Simple, keeps_deleted);
    }

    #[test]
    fn shared_contents_keep_their_bytes_and_are_counted(rng in rng(), keeps_deleted: bool) {
        run(rng, Mix::Inline, keeps_deleted);
    }
}
