//! Tests the namespace through its public interface: single operations against the results of HDFS,
//! and random sequences against a model.

mod adoption;
mod attributes;
mod backup_moves;
mod blocks;
mod check;
mod differences;
mod events;
mod files;
mod follow;
mod format_1;
mod formats;
mod fs;
mod given_up;
mod hidden_names;
mod inherited_blocks;
mod inode_ids;
mod inode_paths;
mod limits;
mod model;
mod move_in;
mod move_out;
mod policies;
mod random;
mod restore;
mod restrictions;
mod rules;
mod snapshots;
mod space;
mod steps;
mod subtree;
mod tiers;
mod tokens;
mod tree;
mod undelete;
mod wishes;
