//! Converts the images in e2e/samples/hdfs, and imports them into a namespace in memory.

mod answers;
mod back;
mod cluster;
mod damage;
mod edits;
mod fuzz;
mod later_image;
mod samples;
mod snapshots;
mod striped;
mod tokens;
