//! Computes the path of a file from its number. Pure.

use std::io::Write as _;

use metafs_e2e::paths::{push_number, scatter};

#[derive(Clone, Copy, Debug)]
pub struct Tree {
    pub directories: u64,
    /// Number of files in each directory.
    pub width: u64,
}

impl Tree {
    pub fn files(self) -> u64 {
        self.directories * self.width
    }

    /// Appends the path of a file's directory, which has seven components.
    pub fn put_directory(self, file: u64, out: &mut Vec<u8>) {
        let number = file / self.width;
        for (name, value) in [
            ("/data/warehouse/db", number / 10_000),
            ("/table", number / 1000 % 10),
            ("/month=", number / 100 % 10),
            ("/day=", number / 10 % 10),
            ("/hour=", number % 10),
        ] {
            out.extend_from_slice(name.as_bytes());
            push_number(value, out);
        }
    }

    /// Appends a name like those of Spark.
    pub fn put_name(self, file: u64, out: &mut Vec<u8>) {
        let job = uuid::Uuid::from_u64_pair(scatter(1, file), scatter(2, file));
        let _ = write!(out, "part-{:05}-{job}-c000.snappy.parquet", file % self.width);
    }

    pub fn put_path(self, file: u64, out: &mut Vec<u8>) {
        self.put_directory(file, out);
        out.push(b'/');
        self.put_name(file, out);
    }
}
