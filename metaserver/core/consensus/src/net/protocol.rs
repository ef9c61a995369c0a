//! The versions of the protocol. Each format version has one: 5 for format 3, 6 for format 4.

use metafs_format::{Format, FormatRange};

use crate::identity::Identity;

const OFFSET: u32 = 2;

/// The version of the protocol that belongs to a format.
pub fn version(format: Format) -> u32 {
    format.0.saturating_add(OFFSET)
}

/// The format that belongs to a version of the protocol. The earliest versions all have format 1.
pub fn format(version: u32) -> Format {
    Format(if version < 5 { 1 } else { version - OFFSET })
}

/// The formats that a server offers. The other side must know at least that of the volume.
pub fn offer(volume: &Identity) -> FormatRange {
    FormatRange { oldest: volume.format(), newest: Format::NEWEST }
}

/// Explains why a server cannot be a member. `supported` is its newest format.
pub fn too_old(server: &str, supported: Format, needed: Format) -> String {
    format!(
        "{server} is too old: it supports format version {supported} at most, and the cluster \
         needs {needed}. Upgrade it"
    )
}
