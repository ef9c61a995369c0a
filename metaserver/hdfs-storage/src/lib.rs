//! Reads the files of a NameNode: its images, edits and configuration.

pub mod configuration;
pub mod directory;
pub mod edits;
pub mod image;
pub mod seal;
