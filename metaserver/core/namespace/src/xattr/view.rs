//! Reads and lists extended attributes.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::caller::Caller;
use crate::error::{Failure, RowsError};
use crate::inode::Inode;
use crate::keys;
use crate::path::reserved;
use crate::permission::access::Access;
use crate::reply::XAttrs;
use crate::rows::Rows;
use crate::view::View;
use crate::xattr::{self, RequestedXAttrs, Scope, XAttr, XAttrName};

impl<R: Rows + ?Sized> View<'_, R> {
    /// `getXAttrs`: the requested attributes, or all that the caller may see.
    ///
    /// # Errors
    /// FileNotFound; AccessControl; XAttrNotFound if a requested attribute does not exist.
    pub fn xattrs(
        &self,
        caller: &Caller,
        path: &str,
        requested: Option<&RequestedXAttrs>,
    ) -> Result<XAttrs, Failure> {
        let scope = Scope::new(caller, reserved::is_raw(path));
        let names = requested.map(RequestedXAttrs::names);
        for name in names.unwrap_or_default() {
            xattr::check_name(scope, name)?;
        }
        let inode = &self.at(caller, path, |resolved| {
            self.check_target(caller, resolved, Access::READ)?;
            Ok(resolved.existing()?.clone())
        })?;
        let Some(names) = names else {
            let mut all = Vec::new();
            self.visit_xattrs(scope, inode, |name, value| {
                all.push(XAttr { name, value: Bytes::copy_from_slice(value) });
            })?;
            return Ok(all);
        };
        names
            .iter()
            .map(|name| {
                let key = keys::xattr(inode.id, name);
                match self.rows_of(inode).get(&key)? {
                    Some(value) => {
                        Ok(XAttr { name: name.clone(), value: keys::decode_raw(&key, &value)? })
                    }
                    None => Err(xattr::not_found().into()),
                }
            })
            .collect()
    }

    /// `listXAttrs`: the names that the caller may see.
    ///
    /// # Errors
    /// FileNotFound; AccessControl.
    pub fn list_xattrs(&self, caller: &Caller, path: &str) -> Result<Vec<XAttrName>, Failure> {
        self.at(caller, path, |resolved| {
            self.check_target(caller, resolved, Access::READ)?;
            let (scope, mut names) = (Scope::new(caller, reserved::is_raw(path)), Vec::new());
            self.visit_xattrs(scope, resolved.existing()?, |name, _| names.push(name))?;
            Ok(names)
        })
    }

    /// Calls `visit` for each attribute that the caller may see.
    fn visit_xattrs(
        &self,
        scope: Scope,
        inode: &Inode,
        mut visit: impl FnMut(XAttrName, &[u8]),
    ) -> Result<(), RowsError> {
        if inode.xattrs == 0 {
            return Ok(());
        }
        let mut failed = None;
        let prefix = keys::xattr_prefix(inode.id);
        self.rows_of(inode).scan(&prefix, Bound::Unbounded, &mut |key, value| {
            match (keys::xattr_name(key), keys::raw_body(key, value)) {
                (Some(name), Ok(value)) => {
                    if xattr::is_visible(scope, &name) {
                        visit(name, value);
                    }
                    return ControlFlow::Continue(());
                }
                (None, _) => failed = Some(keys::corrupt(key, "no name".into())),
                (_, Err(error)) => failed = Some(error),
            }
            ControlFlow::Break(())
        })?;
        failed.map_or(Ok(()), Err)
    }
}
