//! Tests files that are closed without their unfinished last block.

use metafs_namespace::blocks::Block;
use metafs_namespace::command::BlockOp;
use metafs_namespace::{Format, Mutation, Op};

use crate::blocks::{append, with_pool, write};
use crate::check;

fn give_up(block: Block) -> Op {
    Op::Blocks(BlockOp::GiveUp(block))
}

#[test]
fn a_file_keeps_its_other_blocks_also_if_the_command_is_repeated() {
    let reopen =
        Mutation::Append { path: "/d/f".into(), holder: "c".into(), create: None, host: None };
    for (open, length) in
        [(reopen, 50), (Mutation::Truncate { path: "/d/f".into(), length: 120 }, 20)]
    {
        let mut fs = with_pool();
        fs.apply(Op::RaiseFormat(Format::V5)).unwrap();
        let last = Block { length, ..write(&mut fs, "/d/f", &[100, 50])[1] };
        fs.must(open);
        for _ in 0..2 {
            fs.apply(give_up(last)).unwrap();
            let status = fs.status("/d/f").unwrap();
            assert_eq!((status.length, status.under_construction), (100, false));
            assert_eq!(fs.view().block_pool().unwrap().unwrap().gaps, [last.id..=last.id]);
            check::check_rows(&fs.rows);
        }
    }
}

#[test]
fn only_the_named_version_of_an_unfinished_block_is_given_up_and_only_from_format_5_on() {
    let mut fs = with_pool();
    let blocks = write(&mut fs, "/f", &[100, 50]);
    append(&mut fs, "/f");
    assert_eq!(metafs_format::Form::needs(&give_up(blocks[1])).unwrap().format, Format::V5);
    fs.apply(Op::RaiseFormat(Format::V5)).unwrap();
    for block in [blocks[0], Block { length: 49, ..blocks[1] }] {
        assert!(fs.apply(give_up(block)).unwrap_err().message.contains("was not given up"));
    }
    assert_eq!(fs.status("/f").unwrap().length, 150);
}
