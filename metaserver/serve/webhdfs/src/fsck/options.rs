//! The options of `hdfs fsck`, which arrive as parameters.

use metafs_namespace::path;

use crate::error::WebHdfsError;
use crate::params::Params;

const UNSUPPORTED: [&str; 5] =
    ["maintenance", "move", "replicaDetails", "replicate", "upgradedomains"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Check,
    ListCorrupt,
    /// Names of blocks, separated by spaces.
    Blocks(String),
    /// The name of an option.
    Unsupported(&'static str),
}

#[derive(Debug)]
pub(super) struct Options {
    pub(super) mode: Mode,
    pub(super) path: String,
    pub(super) files: bool,
    pub(super) blocks: bool,
    pub(super) locations: bool,
    pub(super) racks: bool,
    pub(super) open_files: bool,
    pub(super) delete: bool,
    pub(super) policies: bool,
    pub(super) snapshots: bool,
}

impl Options {
    pub(super) fn parse(params: &Params<'_>) -> Result<Self, WebHdfsError> {
        let has = |name: &str| {
            params.get(&name.to_ascii_lowercase()).is_some_and(|v| !matches!(v, "0" | "false"))
        };
        let mode = if has("listcorruptfileblocks") {
            // As in HDFS, only `includeSnapshots` has an effect on this list.
            Mode::ListCorrupt
        } else if let Some(option) = UNSUPPORTED.into_iter().find(|option| has(option)) {
            Mode::Unsupported(option)
        } else {
            params.get("blockid").map_or(Mode::Check, |names| Mode::Blocks(names.to_owned()))
        };
        Ok(Self {
            mode,
            path: path::normalize(params.get("path").unwrap_or("/"))?,
            files: has("files"),
            blocks: has("blocks"),
            locations: has("locations"),
            racks: has("racks"),
            open_files: has("openforwrite"),
            delete: has("delete"),
            policies: has("storagepolicies"),
            snapshots: has("includeSnapshots"),
        })
    }
}
