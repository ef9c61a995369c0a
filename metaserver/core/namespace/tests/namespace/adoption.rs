//! Tests the move of inline files to DataNodes.

use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::command::{Adoption, Mutation, content_digest};
use metafs_namespace::{ErrorKind, Format, Op, Reply};

use crate::check;
use crate::fs::*;

/// Creates the inline file `/d/f`, and an open file with a block for its content.
fn prepare() -> (Fs, Adoption) {
    prepare_in(Fs::new(), "/t")
}

fn prepare_in(mut fs: Fs, path: &str) -> (Fs, Adoption) {
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    fs.must(put("/d/f", "hello"));
    fs.must(Mutation::Create {
        path: path.into(),
        options: options(),
        holder: "m".into(),
        host: None,
        key: None,
        ec_policy: None,
    });
    let temporary = fs.status(path).unwrap().inode;
    let Reply::BlockAdded(added) = fs.must(Mutation::AddBlock {
        path: path.into(),
        inode: temporary,
        holder: "m".into(),
        previous: None,
        pipeline: vec![Target { datanode: "d".into(), storage: "s".into() }],
    }) else {
        panic!("no block was added");
    };
    let adoption = Adoption {
        path: "/d/f".into(),
        inode: fs.status("/d/f").unwrap().inode,
        digest: content_digest(b"hello"),
        temporary,
        holder: "m".into(),
        last: Block { length: 5, ..added.block },
    };
    (fs, adoption)
}

#[test]
fn a_file_keeps_its_status_when_it_adopts_blocks() {
    let (mut fs, adoption) = prepare();
    let before = fs.status("/d/f");
    fs.must(Mutation::AdoptBlocks(Box::new(adoption.clone())));
    assert_eq!((fs.status("/d/f"), fs.status("/t")), (before, None));
    let stored = fs.view().block_by_id(adoption.last.id).unwrap().unwrap();
    assert_eq!(stored.block.block, adoption.last);
    assert_eq!(fs.view().path_of(stored.file).unwrap().as_deref(), Some("/d/f"));
    check::check_rows(&fs.rows);
    fs.must(delete("/d", true));
    assert_eq!(fs.view().path_of(stored.file).unwrap(), None);
}

#[test]
fn a_file_that_has_changed_or_is_open_stays_inline() {
    let (_, Adoption { path, inode, .. }) = prepare();
    let open =
        Mutation::Append { path: path.clone(), holder: "c".into(), create: None, host: None };
    let truncate = Mutation::Truncate { path: path.clone(), length: 4 };
    let complete = Mutation::Complete { path, inode, holder: "c".into(), content: "!".into() };
    for (changes, error) in [
        (vec![open.clone()], ErrorKind::AlreadyBeingCreated),
        (vec![truncate, open, complete], ErrorKind::Io),
        (vec![delete("/d/f", false), put("/d/f", "hello")], ErrorKind::Io),
        (vec![delete("/t", false)], ErrorKind::FileNotFound),
    ] {
        let (mut fs, adoption) = prepare();
        for change in changes {
            fs.must(change);
        }
        assert_eq!(fs.mutate(Mutation::AdoptBlocks(Box::new(adoption))).unwrap_err().kind, error);
        assert_eq!(fs.content("/d/f").len(), 5);
        check::check_rows(&fs.rows);
    }
}

#[test]
fn a_move_leaves_the_time_of_the_root_from_format_5_on() {
    for format in [Format::V4, Format::V5] {
        let fs = Fs::formed(Some(format), Default::default());
        let (mut fs, adoption) = prepare_in(fs, "/.metafs-move-7");
        fs.must(Mutation::AdoptBlocks(Box::new(adoption)));
        let [root, directory] = ["/", "/d"].map(|path| fs.status(path).unwrap().mtime);
        assert_eq!(root == directory, format == Format::V5);
    }
}
