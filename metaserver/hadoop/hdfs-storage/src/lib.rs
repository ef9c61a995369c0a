//! Reads the files of a NameNode: its images, edits and configuration. It also writes images.

pub mod configuration;
pub mod directory;
pub mod edits;
pub mod image;
pub mod new_directory;
pub mod seal;
