//! The policies of a cluster, and the rules for changing them. Scripts match HDFS's messages.

use serde::{Deserialize, Serialize};

use super::{BUILT_IN, Codec, DEFAULT, EcPolicy, FIRST_USER_ID, LAST_USER_ID, REPLICATION, Scheme};
use crate::error::{ErrorKind, FsError};
use crate::striping::{MAX_WIDTH, Striping};

/// The default of `dfs.namenode.ec.policies.max.cellsize`.
const MAX_NEW_CELL: u32 = 4 << 20;
/// Limit of the names and options in one request, bytes.
const MAX_TEXT: usize = 1024;

/// The row under [`crate::keys::EC_POLICIES_KEY`]. It exists from the first change on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyTable {
    /// An entry stays for ever, so its id keeps its meaning.
    pub entries: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub policy: EcPolicy,
    /// Further options of the schema. None of Hadoop's codecs reads them.
    pub options: Vec<(String, String)>,
    pub state: PolicyState,
}

/// Users can choose only an enabled policy. Directories and files keep theirs in any state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PolicyState {
    Disabled,
    Enabled,
    Removed,
}

/// A policy as an administrator asks for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPolicy {
    pub codec: String,
    pub data: u32,
    pub parity: u32,
    pub cell: u32,
    pub options: Vec<(String, String)>,
}

/// A repetition changes nothing. The strings are names of policies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableChange {
    Add(NewPolicy),
    Enable(String),
    Disable(String),
    Remove(String),
}

fn illegal(message: String) -> FsError {
    FsError::new(ErrorKind::HadoopIllegalArgument, message)
}

impl TableChange {
    /// The limits of a client's request. They do not bind what an HDFS has accepted.
    pub(crate) fn check(&self) -> Result<(), FsError> {
        let new = match self {
            Self::Add(new) => new,
            Self::Enable(name) | Self::Disable(name) | Self::Remove(name) => {
                return Self::check_text(name.len());
            }
        };
        let EcPolicy { codec, striping: Striping { parity, cell, .. } } =
            new.with_id(FIRST_USER_ID)?;
        if cell > MAX_NEW_CELL {
            let message =
                format!("Cell size {cell} should not exceed maximum {MAX_NEW_CELL} bytes");
            return Err(illegal(message));
        }
        if codec == Codec::Xor && parity > 1 {
            return Err(illegal("The codec xor computes only one parity block".into()));
        }
        Self::check_text(new.options.iter().map(|(key, value)| 2 + key.len() + value.len()).sum())
    }

    pub(crate) fn check_text(bytes: usize) -> Result<(), FsError> {
        if bytes <= MAX_TEXT {
            return Ok(());
        }
        Err(illegal(format!(
            "The name or the options of the policy have {bytes} bytes, and at most {MAX_TEXT} are \
             allowed"
        )))
    }
}

impl NewPolicy {
    /// # Errors
    /// HadoopIllegalArgument for an unknown codec, or for too many blocks.
    fn with_id(&self, policy: u8) -> Result<EcPolicy, FsError> {
        let Self { data, parity, cell, .. } = *self;
        let codec = Codec::named(&self.codec)
            .ok_or_else(|| illegal(format!("Codec name {:.64} is not supported", self.codec)))?;
        let width = data.saturating_add(parity);
        if width > u32::from(MAX_WIDTH) {
            return Err(illegal(format!(
                "Number of data and parity blocks in an EC group {width} should not exceed \
                 maximum {MAX_WIDTH}"
            )));
        }
        let striping = Striping { policy, data: data as u8, parity: parity as u8, cell };
        Ok(EcPolicy { codec, striping })
    }
}

impl Default for PolicyTable {
    fn default() -> Self {
        let entry = |policy: EcPolicy| Entry {
            policy,
            options: Vec::new(),
            state: if policy == DEFAULT { PolicyState::Enabled } else { PolicyState::Disabled },
        };
        Self { entries: BUILT_IN.map(entry).into() }
    }
}

impl PolicyTable {
    pub fn get(&self, id: u8) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.policy.id() == id)
    }

    pub fn named(&self, name: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.policy.to_string() == name)
    }

    /// The entry with the codec and the numbers of `new`.
    pub fn like(&self, new: &NewPolicy) -> Option<&Entry> {
        self.entries.iter().find(|entry| new.with_id(entry.policy.id()) == Ok(entry.policy))
    }

    /// All entries, sorted by name.
    pub fn sorted(&self) -> Vec<&Entry> {
        let mut entries = Vec::from_iter(&self.entries);
        entries.sort_by_cached_key(|entry| entry.policy.to_string());
        entries
    }

    /// Sorted by name.
    pub fn enabled(&self) -> impl Iterator<Item = EcPolicy> {
        let entries = self.sorted().into_iter();
        entries.filter(|entry| entry.state == PolicyState::Enabled).map(|entry| entry.policy)
    }

    /// The scheme with this name, in any state.
    pub fn scheme(&self, name: &str) -> Option<Scheme> {
        match name.eq_ignore_ascii_case(REPLICATION) {
            true => Some(Scheme::Replicated),
            false => self.named(name).map(|entry| Scheme::Striped(entry.policy)),
        }
    }

    /// The scheme that a user asks for.
    ///
    /// # Errors
    /// HadoopIllegalArgument unless it is enabled.
    pub fn choose(&self, name: &str) -> Result<Scheme, FsError> {
        let is_enabled = |policy| self.enabled().any(|enabled| enabled == policy);
        self.scheme(name).filter(|scheme| scheme.policy().is_none_or(is_enabled)).ok_or_else(|| {
            let names = Vec::from_iter(self.enabled().map(|it| it.to_string())).join(", ");
            illegal(format!(
                "Policy '{name:.64}' does not match any enabled erasure coding policies: \
                 [{names}]. A superuser can run `hdfs ec -enablePolicy`."
            ))
        })
    }

    /// # Errors
    /// HadoopIllegalArgument. The table is then unchanged.
    pub fn apply(&mut self, change: &TableChange) -> Result<(), FsError> {
        let (name, state) = match change {
            TableChange::Add(new) => return self.add(new),
            TableChange::Enable(name) => (name, PolicyState::Enabled),
            TableChange::Disable(name) => (name, PolicyState::Disabled),
            TableChange::Remove(name) => (name, PolicyState::Removed),
        };
        let entry = self.entries.iter_mut().find(|entry| entry.policy.to_string() == *name);
        let entry =
            entry.ok_or_else(|| illegal(format!("The policy name {name:.64} does not exist")))?;
        if state == PolicyState::Removed && entry.policy.is_built_in() {
            return Err(illegal(format!("System erasure coding policy {name} cannot be removed")));
        }
        if (entry.state, state) != (PolicyState::Removed, PolicyState::Disabled) {
            entry.state = state;
        }
        Ok(())
    }

    fn add(&mut self, new: &NewPolicy) -> Result<(), FsError> {
        if self.like(new).is_some() {
            return Ok(());
        }
        let after_each = self.entries.iter().map(|entry| entry.policy.id().saturating_add(1));
        let policy = new.with_id(after_each.fold(FIRST_USER_ID, u8::max))?;
        if policy.id() > LAST_USER_ID {
            return Err(illegal(format!("All ids of policies up to {LAST_USER_ID} are used")));
        }
        if !policy.is_valid() {
            let rule = "A policy needs a data block, a parity block, and cells of whole KiB below \
                        32 MiB";
            return Err(illegal(rule.into()));
        }
        let (options, state) = (new.options.clone(), PolicyState::Disabled);
        self.entries.push(Entry { policy, options, state });
        Ok(())
    }
}
