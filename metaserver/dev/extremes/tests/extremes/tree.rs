//! Builds the trees, and names the places in them.

use metafs_auth::Token;
use metafs_namespace::acl::{AclChange, MAX_ENTRIES, parse_acl_spec};
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::command::{CreateOptions, IfExists, RenameMode};
use metafs_namespace::path::MAX_PATH_DEPTH;
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::{Mutation, Op, Reply, Settings, xattr};

use crate::server::{DATANODE, STORAGE, Server, USER};

pub const HOLDER: &str = "writer";
pub const BLOCK_SIZE: u64 = 1 << 20;
const ROOT: &str = "/r";
const TOP: &str = "/r/t";

#[derive(Clone, Copy)]
pub struct Shape {
    /// Directories between the top and the bottom.
    pub depth: usize,
    /// Subdirectories of the bottom, each with a file.
    pub width: usize,
    /// Bytes of a name.
    pub name: usize,
    /// Entries of each ACL, as far as they fit, and extended attributes of the bottom.
    pub attributes: usize,
    pub snapshots: usize,
    pub blocks: usize,
    /// Calls name the bottom by its inode id.
    pub by_id: bool,
}

pub const PLAIN: Shape =
    Shape { depth: 2, width: 2, name: 4, attributes: 0, snapshots: 1, blocks: 2, by_id: false };

impl Shape {
    pub fn is_too_deep(self) -> bool {
        self.depth > MAX_PATH_DEPTH
    }

    fn numbered(self, number: usize) -> String {
        format!("{number:0width$}", width = self.name)
    }

    fn levels(self, count: usize) -> String {
        format!("/{}", self.numbered(0)).repeat(count)
    }
}

#[derive(Clone, Copy, Debug)]
pub enum Place {
    /// `/`, also for calls without a path.
    Slash,
    /// It has the snapshots `first` and `last`, and more between them.
    Root,
    Snapshots,
    Top,
    Bottom,
    /// The bottom in the first snapshot, or the top if no path leads further.
    Frozen,
    /// A deep directory that no snapshot covers.
    Outside,
    /// A missing path that is as deep as the tree.
    NewChain,
    // The others are in the bottom.
    New,
    Inline,
    /// An inline file that is in no snapshot.
    Recent,
    Blocks,
    /// An open file without blocks.
    Open,
    /// An open file with a block that is being written.
    Writing,
}

impl Place {
    pub const DIRECTORIES: &[Self] = &[Self::Top, Self::Bottom, Self::Frozen];
    pub const LISTINGS: &[Self] = &[Self::Snapshots, Self::Bottom, Self::Frozen];
    pub const TREES: &[Self] = &[Self::Top, Self::Bottom];
    pub const FILES: &[Self] = &[Self::Inline, Self::Blocks];

    pub fn is_open(self) -> bool {
        matches!(self, Self::Open | Self::Writing)
    }
}

pub struct Tree {
    shape: Shape,
    bottom: String,
    /// The inodes of [`Place::Open`] and [`Place::Writing`].
    pub open: u64,
    pub writing: u64,
    /// The last block of [`Place::Writing`], and the stamp with which it may continue.
    pub block: Block,
    pub next_stamp: u64,
    pub token: Token,
}

impl Tree {
    pub fn path(&self, place: Place) -> String {
        match place {
            Place::Slash => "/".into(),
            Place::Root => ROOT.into(),
            Place::Snapshots => "/r/.snapshot".into(),
            Place::Top => TOP.into(),
            Place::Bottom => self.bottom.clone(),
            Place::Frozen if self.shape.by_id => "/r/.snapshot/first/t".into(),
            Place::Frozen => self.bottom.replacen(ROOT, "/r/.snapshot/first", 1),
            Place::Outside if self.shape.by_id => "/outside".into(),
            Place::Outside => format!("/outside{}", self.shape.levels(self.shape.depth)),
            Place::NewChain => format!("/r/new{}", self.shape.levels(self.shape.depth)),
            file => format!("{}/{file:?}", self.bottom),
        }
    }

    /// Fills the bottom at the place of the top, and then moves it down.
    pub fn build(server: &Server, shape: Shape) -> Self {
        let builder = Builder { server, shape };
        builder.create_root();
        builder.fill_bottom();
        let (open, writing) = (builder.open("Open"), builder.open("Writing"));
        let block = builder.add_blocks(writing);
        let renew = Mutation::NewGenerationStamp { holder: HOLDER.into(), block: block.id };
        let Reply::GenerationStamp(next_stamp) = builder.change(renew) else { panic!("no stamp") };
        let bottom = match shape.by_id {
            true => format!("/.reserved/.inodes/{}", builder.id_of(TOP)),
            false => format!("{TOP}{}", shape.levels(shape.depth)),
        };
        // The last renames may put the bottom out of reach.
        let late = if shape.by_id { shape.depth.div_ceil(10) } else { 0 };
        let late = late.max(shape.depth.saturating_sub(MAX_PATH_DEPTH - 10));
        builder.deepen(shape.depth - late);
        builder.snapshot("first");
        builder.make_history(&bottom);
        builder.deepen(late);
        builder.snapshot("last");
        if !shape.by_id {
            builder.put(format!("{bottom}/Recent"));
        }
        let token = server.token.clone();
        let tree = Self { shape, bottom, open, writing, block, next_stamp, token };
        builder.mkdirs("hdfs", &tree.path(Place::Outside));
        tree
    }
}

const OPTIONS: CreateOptions = CreateOptions {
    permission: 0o644,
    unmasked: None,
    if_exists: IfExists::Fail,
    create_parent: true,
    replication: 1,
    block_size: BLOCK_SIZE,
};

struct Builder<'a> {
    server: &'a Server,
    shape: Shape,
}

impl Builder<'_> {
    #[track_caller]
    fn change_as(&self, user: &str, mutation: Mutation) -> Reply {
        self.server.backend.apply(Op::Client(Settings::default().caller(user), mutation)).unwrap()
    }

    #[track_caller]
    fn change(&self, mutation: Mutation) -> Reply {
        self.change_as(USER, mutation)
    }

    fn id_of(&self, path: &str) -> u64 {
        self.server.backend.peek(|view| view.find(&view.caller(USER), path)).flatten().unwrap().id
    }

    fn mkdirs(&self, user: &str, path: &str) {
        let (path, permission) = (path.to_owned(), 0o755);
        self.change_as(
            user,
            Mutation::Mkdirs { path, permission, unmasked: None, create_parent: true },
        );
    }

    fn put(&self, path: String) {
        self.change(Mutation::PutFile { path, options: OPTIONS, content: "content".into() });
    }

    fn snapshot(&self, name: &str) {
        let create = SnapshotOp::Create { path: ROOT.into(), name: name.into(), schedule: None };
        self.change(Mutation::Snapshot(create));
    }

    fn create_root(&self) {
        self.mkdirs("hdfs", ROOT);
        let owner = Some(USER.into());
        self.change_as("hdfs", Mutation::SetOwner { path: ROOT.into(), owner, group: None });
        self.change_as("hdfs", Mutation::Snapshot(SnapshotOp::Allow { path: ROOT.into() }));
        // Four entries have no name.
        for number in 0..self.shape.attributes.min(MAX_ENTRIES - 4) {
            let spec = format!("default:user:u{}:rwx", self.shape.numbered(number));
            let change = AclChange::Modify(parse_acl_spec(&spec, true).unwrap());
            self.change(Mutation::ModifyAcl { path: ROOT.into(), change });
        }
    }

    fn fill_bottom(&self) {
        for number in 0..self.shape.width {
            self.put(format!("{TOP}/{0}/{0}", self.shape.numbered(number)));
            self.mkdirs("hdfs", &format!("/user/{number}/.Trash"));
        }
        // Another owner keeps the checks of whole trees from skipping this one.
        self.mkdirs("hdfs", "/r/t/foreign");
        self.put(format!("{TOP}/Inline"));
        self.change(Mutation::SetEcPolicy { path: TOP.into(), policy: Some("replication".into()) });
        for number in 0..=self.shape.attributes {
            self.change(Mutation::SetXAttr {
                path: TOP.into(),
                name: xattr::parse_name(&format!("user.a{number}")).unwrap(),
                value: vec![0; self.shape.name].into(),
                create: true,
                replace: false,
            });
        }
        let inode = self.open("Blocks");
        let last = Some(self.add_blocks(inode));
        self.change(Mutation::CompleteBlocks {
            path: TOP.into(),
            inode,
            holder: HOLDER.into(),
            last,
        });
    }

    fn open(&self, name: &str) -> u64 {
        let (path, holder) = (format!("{TOP}/{name}"), HOLDER.into());
        self.change(Mutation::Create {
            path,
            options: OPTIONS,
            holder,
            host: None,
            key: None,
            ec_policy: None,
        })
        .into_opened()
        .unwrap()
        .inode
    }

    /// Returns the last one.
    fn add_blocks(&self, inode: u64) -> Block {
        let mut previous = None;
        for _ in 0..self.shape.blocks {
            let pipeline = vec![Target { datanode: DATANODE.into(), storage: STORAGE.into() }];
            let (path, holder) = (TOP.into(), HOLDER.into());
            let add = Mutation::AddBlock { path, inode, holder, previous, pipeline };
            let Reply::BlockAdded(added) = self.change(add) else { panic!("no block") };
            let block = Block { length: BLOCK_SIZE, ..added.block };
            self.server.report(block);
            previous = Some(block);
        }
        previous.unwrap()
    }

    fn deepen(&self, levels: usize) {
        const AT_ONCE: usize = 25;
        for done in (0..levels).step_by(AT_ONCE) {
            let end = format!("/r/above{}", self.shape.levels(AT_ONCE.min(levels - done)));
            self.mkdirs(USER, &end);
            for (src, dst) in [(TOP, end.as_str()), ("/r/above", TOP)] {
                let (src, dst) = (src.into(), dst.into());
                self.change(Mutation::Rename { src, dst, mode: RenameMode::Overwrite });
            }
        }
    }

    fn make_history(&self, bottom: &str) {
        let touch = |name: &str, round: usize| {
            let (path, permission) = (format!("{bottom}/{name}"), [0o750, 0o751][round % 2]);
            self.change(Mutation::SetPermission { path, permission });
        };
        (0..self.shape.width).for_each(|number| touch(&self.shape.numbered(number), 1));
        for number in 0..self.shape.snapshots {
            ["Inline", "Blocks"].into_iter().for_each(|name| touch(name, number));
            self.snapshot(&self.shape.numbered(number));
        }
    }
}
