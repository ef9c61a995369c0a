//! Adds up the charges of one snapshot, by the rules of `snapshots/ops/charges.rs`.

use std::collections::HashSet;

use super::history::{Node, Version};
use crate::inode::Inode;
use crate::keys::table;
use crate::quota::usage::Delta;
use crate::snapshots::fields::Held;
use crate::snapshots::saved::{Fate, Lost, Saved, appended, given_up};

/// What a snapshot has, and the next one or the live tree has lost.
pub(super) struct Losses<'a> {
    nodes: &'a [Node],
    versions: &'a [Version],
    /// The inodes whose entries are lost.
    entries: HashSet<u64>,
    /// Of saved blocks: the position of the file, what it has given up, and what it had appended.
    data: Vec<(usize, Delta, Held)>,
}

impl<'a> Losses<'a> {
    pub fn new(nodes: &'a [Node], versions: &'a [Version]) -> Self {
        Self { nodes, versions, entries: HashSet::new(), data: Vec::new() }
    }

    pub fn entry(&mut self, inode: u64) {
        self.entries.insert(inode);
    }

    /// Records a saved block with `length` bytes.
    pub fn data(&mut self, file: usize, saved: &Saved, length: u64) {
        // A deleted file is charged with its entry.
        let is_deleted = matches!(saved.fate, Fate::Deleted(_));
        let striping = saved.striping(&[table::BLOCK]);
        let given_up =
            if is_deleted { Delta::NONE } else { given_up(saved, striping, length, saved.fate) };
        self.data.push((file, given_up, appended(saved, striping, length, saved.fate)));
    }

    /// The charge of each inode. `chain` has the live top and the directories above it.
    pub fn charges<'c>(self, chain: impl Iterator<Item = &'c Inode>) -> Vec<(u64, Lost)> {
        let mut amounts = vec![Lost::default(); self.nodes.len()];
        // Nothing is charged again below a lost entry.
        let mut is_charged = vec![false; self.nodes.len()];
        for (at, Node { item, parent, .. }) in self.nodes.iter().enumerate().skip(1) {
            is_charged[at] = is_charged[*parent] || self.entries.contains(&item.id());
            if is_charged[at] && !is_charged[*parent] {
                let inode = self.versions[at].inode();
                let all = Delta::of(&inode).plus(Delta::reserve(&inode, 0));
                add(&mut amounts[*parent], Held { all, cut: 0 }, all);
            }
        }
        for (file, all, appended) in self.data {
            if !is_charged[file] {
                add(&mut amounts[file], Held { all, cut: all.space }, all);
            }
            add(&mut amounts[file], appended, Delta::NONE);
        }
        let mut charges = Vec::new();
        let mut charge = |inode: &Inode, amount: Lost| {
            charges.extend((amount != Lost::default()).then_some((inode.id, amount)));
            let Lost { held, counted } = amount;
            Lost {
                held: Held { all: held.all.above(inode), ..held },
                counted: counted.above(inode),
            }
        };
        for (at, node) in self.nodes.iter().enumerate().skip(1).rev() {
            let Lost { held, counted } = charge(&node.item.inode, amounts[at]);
            add(&mut amounts[node.parent], held, counted);
        }
        chain.fold(amounts[0], |amount, inode| charge(inode, amount));
        charges
    }
}

fn add(sum: &mut Lost, held: Held, counted: Delta) {
    *sum = Lost { held: sum.held.plus(held), counted: sum.counted.plus(counted) };
}
