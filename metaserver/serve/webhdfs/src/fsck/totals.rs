//! Counts files and blocks for the summary of a report. Pure.
//!
//! The labels are those of HDFS, because scripts search for them.

use std::collections::HashSet;

use metafs_datanodes::DatanodeInfo;
use metafs_datanodes::losses::Obstacle;
use metafs_frontend::needed_replicas;
use metafs_namespace::blocks::Block;
use metafs_namespace::reply::FileStatus;

use super::policies::PolicySummary;
use super::report::{Amount, CheckedBlock, State};

#[derive(Debug, Default)]
pub(super) struct Totals {
    pub(super) directories: usize,
    pub(super) policies: PolicySummary,
    /// The cluster has a block backup.
    pub(super) shows_store: bool,
    replicated: Section,
    striped: Section,
}

impl Totals {
    pub(super) fn section(&mut self, file: &FileStatus) -> &mut Section {
        if file.ec_policy.is_some() { &mut self.striped } else { &mut self.replicated }
    }

    pub(super) fn status(&self) -> &'static str {
        let is_sound = |own: &Section| own.corrupt_files + own.suspect_blocks == 0;
        // Hadoop's tool knows no third word.
        if is_sound(&self.replicated) && is_sound(&self.striped) { "HEALTHY" } else { "CORRUPT" }
    }

    pub(super) fn summary(&self, live: &[DatanodeInfo], default_replication: u16) -> String {
        let racks: HashSet<_> = live.iter().map(|node| &node.rack).collect();
        let mut lines = vec![
            format!("\nStatus: {}", self.status()),
            format!(" Number of data-nodes:\t{}", live.len()),
            format!(" Number of racks:\t\t{}", racks.len()),
            format!(" Total dirs:\t\t\t{}", self.directories),
            " Total symlinks:\t\t0\n".to_owned(),
        ];
        lines.extend(self.replicated.of_blocks(self.shows_store, default_replication));
        if self.striped.files.count + self.striped.open_files > 0 {
            lines.extend(self.striped.of_groups(self.shows_store));
        }
        lines.join("\n")
    }
}

fn ratio(part: usize, whole: usize) -> f32 {
    part as f32 / whole.max(1) as f32
}

fn share(part: usize, whole: usize) -> String {
    format!("{part} ({:?} %)", ratio(part * 100, whole))
}

/// The replicated files, or the striped ones. A group counts as a block, and an index as a replica.
#[derive(Debug, Default)]
pub(super) struct Section {
    /// Open files that were not checked.
    pub(super) open_files: usize,
    pub(super) suspect_blocks: usize,
    only_in_store: usize,
    not_in_store: usize,
    files: Amount,
    inline_files: usize,
    corrupt_files: usize,
    accepted_blocks: usize,
    blocks: Amount,
    missing: Amount,
    corrupt: Amount,
    over_replicated: usize,
    under_replicated: usize,
    misplaced: usize,
    replicas: usize,
    expected_replicas: usize,
    missing_replicas: usize,
}

impl Section {
    pub(super) fn add_file(&mut self, length: u64, blocks: &[CheckedBlock<'_>]) {
        self.files.add(length);
        self.inline_files += usize::from(blocks.is_empty() && length > 0);
        let is_stranded = blocks.iter().any(|own| own.store_fault == Some(Obstacle::FormerStore));
        self.corrupt_files += usize::from(is_stranded || blocks.iter().any(CheckedBlock::is_lost));
        for block in blocks {
            let Block { length, .. } = block.stored.block;
            let (replicas, expected) = (block.replicas(), block.replication);
            match block.state() {
                State::BeingWritten => continue,
                State::Accepted => {
                    self.accepted_blocks += 1;
                    continue;
                }
                State::Missing => self.missing.add(length),
                State::Corrupt => self.corrupt.add(length),
                State::Readable => {
                    self.over_replicated += usize::from(block.has_excess);
                    self.under_replicated += usize::from(replicas < expected);
                    self.misplaced += usize::from(block.health.is_misplaced);
                    self.missing_replicas += expected.saturating_sub(replicas);
                }
            }
            self.only_in_store +=
                usize::from(block.is_in_store && replicas < needed_replicas(block.stored));
            self.not_in_store += usize::from(!block.is_in_store);
            self.blocks.add(length);
            self.replicas += replicas;
            self.expected_replicas += expected;
        }
    }

    fn of_blocks(&self, shows_store: bool, default_replication: u16) -> Vec<String> {
        let all = self.blocks.count;
        let mut lines = vec![
            self.heading("Replicated Blocks"),
            format!(" Inline files:\t{}", self.inline_files),
        ];
        lines.extend(self.findings("block", shows_store));
        lines.extend([
            format!(" Minimally replicated blocks:\t{}", share(self.readable(), all)),
            format!(" Over-replicated blocks:\t{}", share(self.over_replicated, all)),
            format!(" Under-replicated blocks:\t{}", share(self.under_replicated, all)),
            format!(" Mis-replicated blocks:\t\t{}", share(self.misplaced, all)),
            format!(" Default replication factor:\t{default_replication}"),
            format!(" Average block replication:\t{:?}", ratio(self.replicas, all)),
            format!(" Missing blocks:\t\t{}", self.missing.count),
            format!(" Corrupt blocks:\t\t{}", self.corrupt.count),
            format!(
                " Missing replicas:\t\t{}\n",
                share(self.missing_replicas, self.expected_replicas)
            ),
        ]);
        lines
    }

    fn of_groups(&self, shows_store: bool) -> Vec<String> {
        let all = self.blocks.count;
        let mut lines = vec![self.heading("Erasure Coded Block Groups")];
        lines.extend(self.findings("block group", shows_store));
        if self.readable() < all {
            lines.push(format!(
                "  UNRECOVERABLE BLOCK GROUPS:\t{}",
                share(all - self.readable(), all)
            ));
        }
        lines.extend([
            format!(" Minimally erasure-coded block groups:\t{}", share(self.readable(), all)),
            format!(" Over-erasure-coded block groups:\t{}", share(self.over_replicated, all)),
            format!(" Under-erasure-coded block groups:\t{}", share(self.under_replicated, all)),
            format!(" Unsatisfactory placement block groups:\t{}", share(self.misplaced, all)),
            format!(" Average block group size:\t{:?}", ratio(self.replicas, all)),
            format!(" Missing block groups:\t\t{}", self.missing.count),
            format!(" Corrupt block groups:\t\t{}", self.corrupt.count),
            format!(
                " Missing internal blocks:\t{}\n",
                share(self.missing_replicas, self.expected_replicas)
            ),
        ]);
        lines
    }

    fn readable(&self) -> usize {
        self.blocks.count - self.missing.count - self.corrupt.count
    }

    fn heading(&self, title: &str) -> String {
        let open = match self.open_files {
            0 => String::new(),
            count => format!(" (Files currently being written: {count})"),
        };
        let Amount { count, bytes } = self.files;
        format!("{title}:\n Total size:\t{bytes} B\n Total files:\t{count}{open}")
    }

    fn findings(&self, unit: &str, shows_store: bool) -> Vec<String> {
        let Self { blocks, missing, corrupt, .. } = self;
        let (average, capitals) = (blocks.bytes / blocks.count.max(1) as u64, unit.to_uppercase());
        let mut lines = vec![format!(
            " Total {unit}s (validated):\t{} (avg. {unit} size {average} B)",
            blocks.count
        )];
        if self.corrupt_files > 0 {
            lines.push(format!("  CORRUPT FILES:\t{}", self.corrupt_files));
        }
        for (name, Amount { count, bytes }) in [("MISSING", missing), ("CORRUPT", corrupt)] {
            if *count > 0 {
                lines.push(format!("  {name} {capitals}S:\t{count}\n  {name} SIZE:\t\t{bytes} B"));
            }
        }
        if self.accepted_blocks > 0 {
            lines.push(format!("  ACCEPTED LOSSES:\t{}", self.accepted_blocks));
        }
        if self.suspect_blocks > 0 {
            lines.push(format!("  SUSPECT BLOCKS:\t{}", self.suspect_blocks));
        }
        if shows_store {
            lines.push(format!(" Blocks only in the store:\t{}", self.only_in_store));
            if self.only_in_store > 0 {
                lines.push(
                    " (fsck does not read the store; metactl status shows whether it works)".into(),
                );
            }
            lines.push(format!(" Blocks not in the store:\t{}", self.not_in_store));
        }
        lines
    }
}
