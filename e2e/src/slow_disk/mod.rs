//! A disk with slow reads, as if the page cache had nothing. It needs a C compiler, but no root.
//!
//! A preloaded library delays each `pread` of a table or blob file of RocksDB. Any number of reads
//! can wait at the same time. Writes and the Raft log keep their speed.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use tempfile::TempDir;
use tokio::process::Command;

use crate::daemon;
use crate::server::Server;

const LIBRARY: &str = "preload.so";
const CONTROL: &str = "control";

/// The numbers in the control file, which the library maps into each server.
#[derive(Clone, Copy)]
enum Field {
    DelayUs,
    IsHeld,
    Reads,
    Delayed,
    WaitedUs,
    Held,
}

impl Field {
    fn offset(self) -> u64 {
        8 * self as u64
    }
}

/// The reads of all attached servers so far.
#[derive(Clone, Copy, Debug)]
pub struct Reads {
    pub all: u64,
    pub delayed: u64,
    /// The sum of the real delays. On busy cores, they are longer than the one that is set.
    pub waited: Duration,
    /// Reads that have met [`SlowDisk::hold`].
    pub held: u64,
}

impl std::fmt::Display for Reads {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mean = self.waited.as_secs_f64() * 1e3 / self.delayed.max(1) as f64;
        write!(f, "{} delayed disk reads of {mean:.1} ms", self.delayed)
    }
}

/// Controls the reads of servers while they run. Keep it for as long as they may start.
#[derive(Debug)]
pub struct SlowDisk {
    dir: TempDir,
    control: File,
}

impl SlowDisk {
    /// Compiles the library. The disk has no delay at first.
    pub async fn new() -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix("metafs-slow-disk-")?;
        std::fs::write(dir.path().join("preload.c"), include_str!("preload.c"))?;
        // C23, by the name that the GCC of Debian 12 knows too.
        let arguments = ["-std=gnu2x", "-shared", "-fPIC", "-O1", "-o", LIBRARY, "preload.c"];
        daemon::run(Command::new("cc").args(arguments).current_dir(dir.path())).await?;
        let control = File::create_new(dir.path().join(CONTROL))?;
        control.set_len(Field::Held.offset() + 8)?;
        Ok(Self { dir, control })
    }

    /// Gives a server this disk, from its next start on. Several servers can share it.
    pub fn attach(&self, server: &mut Server) {
        server.set_env("LD_PRELOAD", self.dir.path().join(LIBRARY));
        server.set_env("METAFS_TEST_SLOW_DISK", self.dir.path().join(CONTROL));
    }

    /// Makes each read take `delay` longer.
    pub fn set_delay(&self, delay: Duration) -> io::Result<()> {
        self.set(Field::DelayUs, delay.as_micros() as u64)
    }

    /// Blocks all reads until [`Self::release`].
    pub fn hold(&self) -> io::Result<()> {
        self.set(Field::IsHeld, 1)
    }

    pub fn release(&self) -> io::Result<()> {
        self.set(Field::IsHeld, 0)
    }

    pub fn reads(&self) -> io::Result<Reads> {
        Ok(Reads {
            all: self.get(Field::Reads)?,
            delayed: self.get(Field::Delayed)?,
            waited: Duration::from_micros(self.get(Field::WaitedUs)?),
            held: self.get(Field::Held)?,
        })
    }

    fn set(&self, field: Field, value: u64) -> io::Result<()> {
        self.control.write_all_at(&value.to_ne_bytes(), field.offset())
    }

    fn get(&self, field: Field) -> io::Result<u64> {
        let mut bytes = [0; 8];
        self.control.read_exact_at(&mut bytes, field.offset())?;
        Ok(u64::from_ne_bytes(bytes))
    }
}
