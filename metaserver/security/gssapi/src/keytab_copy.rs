//! The keys of a keytab at one moment. They stay in memory, so that no volume contains them.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use rustix::fs::{MemfdFlags, memfd_create};

use crate::error::{Error, ErrorKind};
use crate::keytab;

/// A key takes about 100 bytes.
const MAX_BYTES: u64 = 16 << 20;

#[derive(Debug)]
pub(crate) struct KeytabCopy {
    /// Where the library reads the copy.
    pub(crate) path: PathBuf,
    pub(crate) http_principals: Vec<String>,
    _memory: File,
}

impl KeytabCopy {
    pub(crate) fn of(keytab: &Path) -> Result<Self, Error> {
        Self::read(keytab).map_err(|error| {
            let message = format!("cannot copy the keytab {}: {error}", keytab.display());
            Error::new(ErrorKind::Library, message)
        })
    }

    fn read(keytab: &Path) -> io::Result<Self> {
        let mut bytes = Vec::new();
        if File::open(keytab)?.take(MAX_BYTES).read_to_end(&mut bytes)? as u64 == MAX_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut memory = File::from(memfd_create("keytab", MemfdFlags::CLOEXEC)?);
        memory.write_all(&bytes)?;
        let path = PathBuf::from(format!("/proc/self/fd/{}", memory.as_raw_fd()));
        // The library would report a missing /proc as a missing key.
        File::open(&path)?;
        let principals = keytab::principals(&bytes).into_iter().flatten();
        let http_principals = principals.filter(|name| name.starts_with("HTTP/")).collect();
        Ok(Self { path, http_principals, _memory: memory })
    }
}
