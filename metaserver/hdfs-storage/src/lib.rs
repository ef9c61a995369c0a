//! Reads the files of a NameNode: its images, edits and configuration.
