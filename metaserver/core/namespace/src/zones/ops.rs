//! Creates zones, and stores the keys of files.

use std::sync::Arc;

use bytes::Bytes;

use super::{Encryption, FileKey, NewKey, ZoneKey, key_xattr, nearest, rules};
use crate::batch::{Actor, Batch};
use crate::error::{ErrorKind, Failure, RowsError};
use crate::events::Event;
use crate::features::{REKEYED_EMPTY_FILES, ZONES};
use crate::inode::{Inode, Kind};
use crate::keys;
use crate::ops::fail;
use crate::path::resolve::{ResolvedPath, resolve_path};
use crate::permission::check_superuser;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::undelete::is_temporary_name;
use crate::xattr::XAttrName;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn create_zone(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        key: &ZoneKey,
    ) -> Result<Reply, Failure> {
        check_superuser(actor.effective, None)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let inode = resolved.existing()?;
        rules::check_new_zone(path, inode)?;
        self.make_zone(inode.id, path, key.to_xattr())?;
        Ok(Reply::Done)
    }

    /// `value`: that of the zone's xattr.
    pub(crate) fn make_zone(&mut self, id: u64, path: &str, value: Bytes) -> Result<(), RowsError> {
        let name = key_xattr(Kind::Directory);
        self.store_xattr(id, &name, Some(&value))?;
        self.emit(|_| Event::XAttr { path: path.into(), name, value: Some(value) });
        Ok(())
    }

    /// Applies [`crate::Op::RecordKeyDates`].
    pub(crate) fn record_key_dates(&mut self, dates: &[(u64, i64)]) -> Result<Reply, Failure> {
        for (zone, created_ms) in dates {
            let key = keys::zone(*zone);
            if self.overlay.raw(&key)? == Some(keys::PRESENT) {
                self.overlay.set_raw(&key, Some(keys::encode(created_ms)?))?;
            }
        }
        Ok(Reply::Done)
    }

    /// Gives a new zone the date of the key of the zone that it replaces.
    pub(crate) fn copy_key_date(&mut self, from: u64, to: u64) -> Result<(), RowsError> {
        match self.overlay.raw(&keys::zone(from))?.filter(|row| *row != keys::PRESENT) {
            Some(row) => self.overlay.set_raw(&keys::zone(to), Some(row)),
            None => Ok(()),
        }
    }

    /// Updates the flag and the list of zones, after an xattr was set or removed. A zone whose
    /// xattr is set again forgets the date of its key, and so accepts the present key of the KMS.
    pub(crate) fn xattr_changed(
        &mut self,
        id: u64,
        name: &XAttrName,
        exists: bool,
    ) -> Result<(), RowsError> {
        let Some(kind) = name.holds_key_of().filter(|_| self.state.format.has(ZONES)) else {
            return Ok(());
        };
        let inode = self.overlay.edit(id)?;
        if inode.kind() != kind {
            return Ok(());
        }
        inode.has_key = exists;
        match kind {
            Kind::Directory => {
                self.overlay.set_raw(&keys::zone(id), exists.then_some(keys::PRESENT))
            }
            Kind::File => Ok(()),
        }
    }

    /// Checks an xattr that a client sets, if it is one with a key.
    pub(crate) fn verify_key_xattr(
        &self,
        at: &ResolvedPath<'_>,
        name: &XAttrName,
        value: &[u8],
    ) -> Result<(), Failure> {
        let Some(kind) = name.holds_key_of().filter(|_| self.state.format.has(ZONES)) else {
            return Ok(());
        };
        let inode: &Inode = at.existing()?;
        if inode.kind() != kind {
            let kind = if kind == Kind::File { "file" } else { "directory" };
            return fail(ErrorKind::Io, format!("Can only set '{name}' on a {kind}."));
        }
        let present = inode.has_key.then(|| self.key_value(inode)).transpose()?;
        match kind {
            Kind::Directory => rules::check_zone_xattr((at.path, inode), present, value)?,
            Kind::File => {
                let zone = self.zone_key(&at.inodes)?;
                let is_free =
                    self.state.format.has(REKEYED_EMPTY_FILES) && !rules::uses_its_key(inode);
                let in_use = present.filter(|_| !is_free);
                rules::check_file_xattr((at.path, inode), zone, in_use, value)?;
            }
        }
        Ok(())
    }

    /// The value of the xattr of an inode with [`Inode::has_key`].
    pub(crate) fn key_value(&self, inode: &Inode) -> Result<Bytes, RowsError> {
        let key = keys::xattr(inode.id, &key_xattr(inode.kind()));
        let value = self.overlay.peek_raw(&key)?;
        value.map_or(Ok(Bytes::new()), |value| keys::decode_raw(&key, &value))
    }

    /// The key of the innermost zone among the inodes of a path.
    #[inline]
    pub(crate) fn zone_key(&self, inodes: &[Arc<Inode>]) -> Result<Option<ZoneKey>, Failure> {
        let Some(zone) = nearest(inodes) else { return Ok(None) };
        Ok(Some(rules::zone_key(zone, &self.key_value(zone)?)?))
    }

    /// Decides whether a new file gets the key of its command.
    #[inline]
    pub(crate) fn encryption_of_new(
        &self,
        actor: &Actor<'_>,
        at: &ResolvedPath<'_>,
        offered: Option<&NewKey>,
    ) -> Result<Option<Box<Encryption>>, Failure> {
        let Some(zone) = self.zone_key(at.ancestors())? else { return Ok(None) };
        // Its blocks go to an inline file, which has no key.
        let is_temporary =
            actor.caller.superuser && at.path.strip_prefix('/').is_some_and(is_temporary_name);
        let file = match offered {
            _ if actor.is_raw || is_temporary => None,
            Some(key) if key.name == zone.name => Some(key.file.clone()),
            _ => {
                let message = format!(
                    "{} is in an encryption zone, and no key for this zone was ready. Create it \
                     again",
                    at.path
                );
                return fail(ErrorKind::RetryStartFile, message);
            }
        };
        Ok(Some(Box::new(Encryption { zone, file })))
    }

    /// Gives its key to a file that has no xattrs yet.
    pub(crate) fn store_file_key(&mut self, id: u64, key: &FileKey) -> Result<(), RowsError> {
        let row = keys::xattr(id, &key_xattr(Kind::File));
        self.overlay.new_raw(&row, keys::encode_raw(&key.to_xattr()));
        let inode = self.overlay.edit(id)?;
        (inode.xattrs, inode.has_key) = (1, true);
        Ok(())
    }

    /// What the writer of an existing file learns.
    #[inline]
    pub(crate) fn encryption_at(
        &self,
        at: &ResolvedPath<'_>,
        is_raw: bool,
    ) -> Result<Option<Box<Encryption>>, Failure> {
        let Some(zone) = self.zone_key(&at.inodes)? else { return Ok(None) };
        let file = match at.target().filter(|file| file.has_key && !is_raw) {
            Some(file) => Some(rules::file_key(file, &self.key_value(file)?)?),
            None => None,
        };
        Ok(Some(Box::new(Encryption { zone, file })))
    }

    /// Like [`Self::encryption_at`], for a file that HDFS has created with these xattrs.
    pub(crate) fn encryption_from(
        &self,
        at: &ResolvedPath<'_>,
        file: &Inode,
        xattrs: &[(XAttrName, Bytes)],
    ) -> Result<Option<Box<Encryption>>, Failure> {
        let Some(zone) = self.zone_key(at.ancestors())? else { return Ok(None) };
        let found = xattrs.iter().find(|(name, _)| name.holds_key_of() == Some(Kind::File));
        let file = found.map(|(_, value)| rules::file_key(file, value)).transpose()?;
        Ok(Some(Box::new(Encryption { zone, file })))
    }
}
