//! Merges, replaces and removes ACL entries. Adds the mask and the default entries as HDFS does.
//!
//! The functions work on complete ACLs, which always have the unnamed user, group and other
//! entries. `storage.rs` maps them to inodes. Rules and messages come from `AclTransformation` of
//! HDFS 3.4.

use super::{AclEntry, AclScope, AclType};
use crate::error::{ErrorKind, FsError};
use crate::permission::access::Access;
use crate::permission::principal::check_name;

/// Limit of entries, for the access ACL and for the default ACL each.
pub const MAX_ENTRIES: usize = 32;

/// Checks the number and the names of a request's entries. `unique`: none may be repeated.
pub(super) fn check_spec(spec: &[AclEntry], unique: bool) -> Result<(), FsError> {
    check_count(spec)?;
    spec.iter()
        .filter_map(|entry| entry.name.as_deref())
        .filter(|name| !name.is_empty())
        .try_for_each(check_name)?;
    if unique { check_unique(&normalize(spec)?) } else { Ok(()) }
}

const SCOPES: [AclScope; 2] = [AclScope::Access, AclScope::Default];
const BASE: [AclType; 3] = [AclType::User, AclType::Group, AclType::Other];

/// Adds the entries of `spec`. They replace entries with the same scope, type and name
/// (`mergeAclEntries`).
pub fn merge(existing: Vec<AclEntry>, spec: &[AclEntry]) -> Result<Vec<AclEntry>, FsError> {
    let spec = normalize(spec)?;
    let mut build = Builder::default();
    for entry in existing {
        if find(&spec, &entry).is_none() {
            build.keep(entry);
        }
    }
    for entry in spec {
        build.change(entry);
    }
    build.finish()
}

/// Replaces the access ACL, the default ACL or both, depending on the scopes in `spec`
/// (`replaceAclEntries`).
pub fn replace(existing: Vec<AclEntry>, spec: &[AclEntry]) -> Result<Vec<AclEntry>, FsError> {
    let mut build = Builder::default();
    for entry in normalize(spec)? {
        build.change(entry);
    }
    for entry in existing {
        if !build.state(entry.scope).dirty {
            build.keep(entry);
        }
    }
    build.finish()
}

/// Removes the entries that `spec` names; its permissions do not matter
/// (`filterAclEntriesByAclSpec`).
///
/// # Errors
/// Acl, for example for a required entry.
pub fn remove(existing: Vec<AclEntry>, spec: &[AclEntry]) -> Result<Vec<AclEntry>, FsError> {
    let spec = normalize(spec)?;
    let mut build = Builder::default();
    for entry in existing {
        if find(&spec, &entry).is_some() {
            let state = build.state(entry.scope);
            state.dirty = true;
            state.mask_dirty |= entry.kind == AclType::Mask;
        } else {
            build.keep(entry);
        }
    }
    build.finish()
}

/// Removes the default ACL (`filterDefaultAclEntries`).
pub fn remove_default(mut existing: Vec<AclEntry>) -> Result<Vec<AclEntry>, FsError> {
    existing.retain(|entry| entry.scope == AclScope::Access);
    validate(existing)
}

/// Records what a transformation changed in the access ACL or in the default ACL.
#[derive(Default)]
struct ScopeState {
    /// An entry was added, replaced or removed.
    dirty: bool,
    /// The mask was added, replaced or removed.
    mask_dirty: bool,
    /// The mask of the request, or the one before.
    mask: Option<AclEntry>,
}

#[derive(Default)]
struct Builder {
    /// All entries but the masks.
    entries: Vec<AclEntry>,
    states: [ScopeState; 2],
}

impl Builder {
    fn state(&mut self, scope: AclScope) -> &mut ScopeState {
        let [access, default] = &mut self.states;
        match scope {
            AclScope::Access => access,
            AclScope::Default => default,
        }
    }

    fn keep(&mut self, entry: AclEntry) {
        if entry.kind == AclType::Mask {
            let scope = entry.scope;
            self.state(scope).mask = Some(entry);
        } else {
            self.entries.push(entry);
        }
    }

    fn change(&mut self, entry: AclEntry) {
        let state = self.state(entry.scope);
        state.dirty = true;
        state.mask_dirty |= entry.kind == AclType::Mask;
        self.keep(entry);
    }

    fn finish(mut self) -> Result<Vec<AclEntry>, FsError> {
        self.copy_defaults();
        for (scope, state) in SCOPES.into_iter().zip(self.states) {
            add_mask(&mut self.entries, scope, state)?;
        }
        validate(self.entries)
    }

    /// Copies the base entries that the default ACL lacks from the access ACL.
    fn copy_defaults(&mut self) {
        if !self.entries.iter().any(|e| e.scope == AclScope::Default) {
            return;
        }
        for kind in BASE {
            let base = |scope| {
                let key = (scope, kind, None);
                self.entries.iter().find(|e| e.key() == key)
            };
            if base(AclScope::Default).is_some() {
                continue;
            }
            if let Some(access) = base(AclScope::Access) {
                let copy = AclEntry { scope: AclScope::Default, ..access.clone() };
                self.entries.push(copy);
            }
        }
    }
}

/// Adds the mask of one scope (`calculateMasks`).
///
/// The mask stays if the request set it, or changed nothing in the scope. Otherwise it becomes the
/// union of the entries that it limits, if there was one or if named entries need one.
fn add_mask(
    entries: &mut Vec<AclEntry>,
    scope: AclScope,
    state: ScopeState,
) -> Result<(), FsError> {
    let of_scope = || entries.iter().filter(|e| e.scope == scope);
    if of_scope().next().is_none() {
        return Ok(());
    }
    let needed = of_scope().any(|e| e.name.is_some());
    let mask = match state.mask {
        None if needed && state.mask_dirty => {
            return Err(acl_error("Invalid ACL: mask is required and cannot be deleted.".into()));
        }
        Some(mask) if !state.dirty || state.mask_dirty => mask,
        before if needed || before.is_some() => AclEntry {
            scope,
            kind: AclType::Mask,
            name: None,
            permission: of_scope()
                .filter(|e| e.kind == AclType::Group || e.name.is_some())
                .fold(0, |union, e| union | e.permission),
        },
        _ => return Ok(()),
    };
    entries.push(mask);
    Ok(())
}

/// Checks the number of a request's entries, and returns them sorted and in canonical form.
fn normalize(spec: &[AclEntry]) -> Result<Vec<AclEntry>, FsError> {
    check_count(spec)?;
    let mut spec: Vec<AclEntry> = spec
        .iter()
        .map(|entry| AclEntry {
            scope: entry.scope,
            kind: entry.kind,
            // AclEntry.Builder treats an empty name as none.
            name: entry.name.clone().filter(|name| !name.is_empty()),
            permission: entry.permission & Access::ALL.bits(),
        })
        .collect();
    spec.sort_by(|a, b| a.key().cmp(&b.key()));
    Ok(spec)
}

fn find<'a>(spec: &'a [AclEntry], entry: &AclEntry) -> Option<&'a AclEntry> {
    let index = spec.binary_search_by(|e| e.key().cmp(&entry.key()));
    index.ok().and_then(|index| spec.get(index))
}

fn check_count(entries: &[AclEntry]) -> Result<(), FsError> {
    for scope in SCOPES {
        let count = entries.iter().filter(|e| e.scope == scope).count();
        if count > MAX_ENTRIES {
            let scope = match scope {
                AclScope::Access => "access",
                AclScope::Default => "default",
            };
            return Err(acl_error(format!(
                "Invalid ACL: ACL has {count} {scope} entries, which exceeds maximum of \
                 {MAX_ENTRIES}."
            )));
        }
    }
    Ok(())
}

/// Sorts a finished ACL and checks it (`buildAndValidateAcl`).
fn validate(mut entries: Vec<AclEntry>) -> Result<Vec<AclEntry>, FsError> {
    entries.sort_by(|a, b| a.key().cmp(&b.key()));
    check_unique(&entries)?;
    let named = |entry: &&AclEntry| {
        entry.name.is_some() && matches!(entry.kind, AclType::Mask | AclType::Other)
    };
    if let Some(entry) = entries.iter().find(named) {
        return Err(acl_error(format!(
            "Invalid ACL: this entry type must not have a name: {entry}."
        )));
    }
    check_count(&entries)?;
    let has_default = entries.iter().any(|e| e.scope == AclScope::Default);
    let lacks = |scope| {
        BASE.into_iter().any(|kind| !entries.iter().any(|e| e.key() == (scope, kind, None)))
    };
    if lacks(AclScope::Access) {
        return Err(acl_error(
            "Invalid ACL: the user, group and other entries are required.".into(),
        ));
    }
    if has_default && lacks(AclScope::Default) {
        return Err(acl_error(
            "Invalid default ACL: the user, group and other entries are required.".into(),
        ));
    }
    Ok(entries)
}

/// Fails if two of the sorted entries have the same key.
fn check_unique(sorted: &[AclEntry]) -> Result<(), FsError> {
    if sorted.windows(2).any(|pair| pair[0].key() == pair[1].key()) {
        let message = "Invalid ACL: multiple entries with same scope, type and name.";
        return Err(acl_error(message.into()));
    }
    Ok(())
}

fn acl_error(message: String) -> FsError {
    FsError::new(ErrorKind::Acl, message)
}
