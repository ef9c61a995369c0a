//! Finds and lists zones, and adds the keys to the inodes that clients see.

use std::sync::Arc;

use bytes::Bytes;

use super::{Encryption, Zone, ZoneKey, ZonePage, key_xattr, nearest, rules};
use crate::caller::Caller;
use crate::erasure_coding;
use crate::error::{Failure, RowsError};
use crate::inode::Inode;
use crate::keys::{self, table};
use crate::path::reserved::{self, BY_ID};
use crate::path::resolve::{Committed, ResolvedPath, lookup_path};
use crate::path::{self, MAX_PATH_DEPTH};
use crate::permission::access::Access;
use crate::rows::Rows;
use crate::view::View;

/// A step through the zones ends after so many, or after so many directories above them.
const STEP_ZONES: usize = 100;
const STEP_LEVELS: usize = 2 * MAX_PATH_DEPTH;

/// The path of the inode at `level`, without `.snapshot/NAME`.
fn live_path(at: &ResolvedPath<'_>, level: usize) -> String {
    let mut names = at.names[..level].to_vec();
    if let Some(dot) = at.inodes[..level].iter().position(|inode| inode.is_dot_snapshot()) {
        names.drain(dot - 1..=dot);
    }
    format!("/{}", names.join("/"))
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// `getEZForPath`: the innermost zone of a path, which need not exist.
    ///
    /// # Errors
    /// AccessControl.
    pub fn zone_of(&self, caller: &Caller, path: &str) -> Result<Option<Zone>, Failure> {
        self.at(caller, path, |resolved| {
            self.check_target(caller, resolved, Access::READ)?;
            self.zone_at(caller, path, resolved)
        })
    }

    fn zone_at(
        &self,
        caller: &Caller,
        given: &str,
        at: &ResolvedPath<'_>,
    ) -> Result<Option<Zone>, Failure> {
        let level = at.inodes.iter().rposition(|inode| inode.is_zone());
        let Some((level, key)) = level.zip(self.zone_key(&at.inodes)?) else { return Ok(None) };
        let id = at.inodes[level].id;
        // An inode id must not reveal names.
        let is_hidden = given.starts_with(BY_ID) && !caller.superuser;
        let path = if is_hidden { format!("{BY_ID}{id}") } else { live_path(at, level) };
        Ok(Some(Zone { id, path, key }))
    }

    /// `getTrashRoot`: in the zone of the path's parent, or else in the caller's home. That is also
    /// the answer if the caller cannot reach the parent.
    pub fn trash_root(&self, caller: &Caller, path: &str) -> String {
        let parent = path::parent(path).unwrap_or("/");
        match self.at(caller, parent, |resolved| self.zone_at(caller, parent, resolved)) {
            Ok(Some(zone)) => path::join(&path::join(&zone.path, ".Trash"), &caller.user),
            Ok(None) | Err(_) => format!("{}/.Trash", self.home_directory(caller)),
        }
    }

    /// The zone of a file that is written at `path`, without a permission check.
    ///
    /// Such a file cannot have inline content. A new one needs a [`super::NewKey`] unless the path
    /// [is raw](super::is_raw).
    ///
    /// # Errors
    /// FileNotFound for an unknown inode id.
    pub fn zone_for_write(&self, path: &str) -> Result<Option<ZoneKey>, Failure> {
        let real = self.real_path(path)?;
        let resolved = lookup_path(&mut Committed(self.rows), &real)?;
        self.zone_key(&resolved.inodes)
    }

    /// Whether a zone exists, perhaps in a deleted tree. It costs a scan.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn has_zones(&self) -> Result<bool, RowsError> {
        Ok(!self.zone_ids(0, 1)?.is_empty())
    }

    /// `listEncryptionZones`: some live zones after the id `after`, without a permission check.
    ///
    /// # Errors
    /// Io for a zone whose xattr is invalid.
    pub fn zones(&self, after: u64) -> Result<ZonePage, Failure> {
        let (mut zones, mut levels, mut last) = (Vec::new(), 0, after);
        for (seen, id) in self.zone_ids(after, STEP_ZONES + 1)?.into_iter().enumerate() {
            if seen == STEP_ZONES || levels >= STEP_LEVELS {
                return Ok(ZonePage { zones, next: Some(last) });
            }
            levels += self.depth_of(id)?;
            last = id;
            if let Some((path, inode)) = self.short_path_of(id)?.zip(self.rows.inode(id)?) {
                zones.extend(self.zone_key(&[inode])?.map(|key| Zone { id, path, key }));
            }
        }
        Ok(ZonePage { zones, next: None })
    }

    /// When the key of a zone was created, as the KMS has told the leader at first.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn key_date(&self, zone: u64) -> Result<Option<i64>, RowsError> {
        let key = keys::zone(zone);
        let value = self.rows.get(&key)?.filter(|value| *value != keys::PRESENT);
        value.map(|value| keys::decode(&key, &value)).transpose()
    }

    fn zone_ids(&self, after: u64, limit: usize) -> Result<Vec<u64>, RowsError> {
        let mut ids = Vec::new();
        self.scan_while(&[table::ZONE], &keys::zone(after.saturating_add(1)), |key, _| {
            ids.extend(keys::trailing_id(key));
            Ok(ids.len() < limit)
        })?;
        Ok(ids)
    }

    /// The value of the xattr of an inode with [`Inode::has_key`], from the inode's snapshot.
    fn key_value(&self, inode: &Inode) -> Result<Bytes, RowsError> {
        let key = keys::xattr(inode.id, &key_xattr(inode.kind()));
        let value = self.rows_of(inode).get(&key)?;
        value.map_or(Ok(Bytes::new()), |value| keys::decode_raw(&key, &value))
    }

    /// The key of the innermost zone among the inodes of a path.
    #[inline]
    pub(crate) fn zone_key(&self, inodes: &[Arc<Inode>]) -> Result<Option<ZoneKey>, Failure> {
        let Some(zone) = nearest(inodes) else { return Ok(None) };
        Ok(Some(rules::zone_key(zone, &self.key_value(zone)?)?))
    }

    /// The inode of the path `given`, with its policies in force and its encryption.
    #[inline]
    pub(crate) fn shown(
        &self,
        given: &str,
        at: &ResolvedPath<'_>,
    ) -> Result<Option<Arc<Inode>>, Failure> {
        let Some(inode) = at.target() else { return Ok(None) };
        let above = self.zone_key(at.ancestors())?;
        let scheme = erasure_coding::nearest(&at.inodes);
        let inode = inode.inheriting(at.storage_policy()).under_scheme(scheme);
        self.with_encryption(inode, above.as_ref(), given).map(Some)
    }

    /// Sets [`Inode::encryption`] for an inode whose directory is in the zone `above`. A client has
    /// reached it through the path `given`.
    #[inline]
    pub(crate) fn with_encryption(
        &self,
        inode: Arc<Inode>,
        above: Option<&ZoneKey>,
        given: &str,
    ) -> Result<Arc<Inode>, Failure> {
        let zone = match above {
            _ if inode.is_zone() => rules::zone_key(&inode, &self.key_value(&inode)?)?,
            Some(zone) => zone.clone(),
            None => return Ok(inode),
        };
        let file = match inode.has_key && !inode.is_directory() && !reserved::is_raw(given) {
            true => Some(rules::file_key(&inode, &self.key_value(&inode)?)?),
            false => None,
        };
        let encryption = Some(Box::new(Encryption { zone, file }));
        Ok(Arc::new(Inode { encryption, ..Arc::unwrap_or_clone(inode) }))
    }
}
