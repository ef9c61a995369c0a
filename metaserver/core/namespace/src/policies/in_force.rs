//! Decodes the stored policies once for each version.

use std::fmt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use metafs_format::positional;
use metafs_policies::{Index, PolicySet};
use serde::{Deserialize, Serialize};

use super::{Content, Fallback, MAX_PARTS, PolicyRecord, invalid, part_key};
use crate::command::{Mutation, RenameMode, content_digest};
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::keys;
use crate::path::resolve::{Committed, Tree};
use crate::path::{MAX_PATH_LENGTH, is_reserved};
use crate::rows::Rows;

/// A version, ready for decisions.
pub(crate) struct Rules {
    pub index: Index,
    pub fallback: Fallback,
}

/// Names the version in force, as a part of [`crate::state::State`].
///
/// Copies of the state share the index. It is built only from bytes with this digest, so no import,
/// restore or snapshot of Raft can leave an outdated one.
#[derive(Clone, Serialize, Deserialize)]
pub struct InForce {
    pub(crate) digest: u128,
    #[serde(skip)]
    rules: Arc<OnceLock<Arc<Rules>>>,
}

impl PartialEq for InForce {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Eq for InForce {}

impl fmt::Debug for InForce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.digest)
    }
}

impl InForce {
    pub(super) fn new(digest: u128) -> Self {
        Self { digest, rules: Arc::default() }
    }

    /// Builds the index, so that no call waits for that. The calls report a failure.
    pub fn prepare(&self, rows: &impl Rows) {
        let _ = self.rules(&mut Committed(rows));
    }

    pub(crate) fn rules(&self, tree: &mut impl Tree) -> Result<Arc<Rules>, Failure> {
        match self.rules.get() {
            Some(rules) => Ok(rules.clone()),
            None => Ok(self.build(whole(read(tree, self.digest)?)?)),
        }
    }

    pub(super) fn build(&self, (set, fallback): (PolicySet, Fallback)) -> Arc<Rules> {
        self.rules.get_or_init(|| Arc::new(Rules { index: Index::new(set), fallback })).clone()
    }

    /// Estimates for how many small writes the matching of `mutation` counts. Members may differ in
    /// that, so no command may depend on it.
    pub fn cost(&self, mutation: &Mutation) -> usize {
        /// In the unit of [`Index::cost`], for the few decisions about one path.
        const SMALL_WRITE: u64 = 4096;
        /// A removal may also ask for the directories below its path.
        const TREE: u64 = 16;
        let Some(Rules { index, .. }) = self.rules.get().map(Arc::as_ref) else { return 1 };
        let of = |path: &String| match is_reserved(path) {
            true => index.highest_cost(MAX_PATH_LENGTH),
            false => index.cost(path),
        };
        let cost: u64 = match mutation {
            Mutation::Concat { target, sources } => sources.iter().chain([target]).map(of).sum(),
            Mutation::Delete { .. } | Mutation::Rename { mode: RenameMode::ToTrash, .. } => {
                TREE * mutation.paths().map(of).sum::<u64>()
            }
            _ => mutation.paths().map(of).sum(),
        };
        (cost / SMALL_WRITE) as usize
    }
}

/// Reads the version in force.
pub(super) fn read(tree: &mut impl Tree, digest: u128) -> Result<Content, Failure> {
    let count = tree.row::<PolicyRecord>(keys::POLICIES_KEY)?.map_or(0, |record| record.parts);
    decode(&read_parts(tree, keys::POLICY_PART_PREFIX, count)?, digest).map_err(|error| {
        let message = format!(
            "Only superusers have access until the policies are loaded again. {}",
            error.message
        );
        FsError::new(ErrorKind::Io, message).into()
    })
}

/// A row with some bytes of an encoded version.
#[derive(Serialize, Deserialize)]
pub(crate) struct Part(pub Bytes);

pub(super) fn read_parts(
    tree: &mut impl Tree,
    prefix: &[u8],
    count: u32,
) -> Result<Vec<Part>, RowsError> {
    let read = |number| tree.row::<Part>(&part_key(prefix, number)).transpose();
    (0..count.min(MAX_PARTS)).map_while(read).collect()
}

pub(super) fn decode(parts: &[Part], digest: u128) -> Result<Content, FsError> {
    let bytes = Vec::from_iter(parts.iter().map(|part| &part.0[..])).concat();
    if content_digest(&bytes) != digest {
        return Err(invalid("a part is missing, or belongs to another version"));
    }
    let ((set, fallback), rest) = positional::take(&bytes).map_err(invalid)?;
    let tags = (!rest.is_empty()).then(|| positional::decode(rest)).transpose();
    Ok(Content { set, fallback, tags: tags.map_err(invalid)? })
}

/// Returns the policies for paths together with those that the tags amount to.
pub(super) fn whole(content: Content) -> Result<(PolicySet, Fallback), FsError> {
    let Content { mut set, fallback, tags } = content;
    if let Some(tags) = tags {
        tags.add_to(&mut set).map_err(invalid)?;
    }
    set.check_limits().map_err(invalid)?;
    Ok((set, fallback))
}
