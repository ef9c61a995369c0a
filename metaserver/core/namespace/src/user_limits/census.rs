//! Counts the rows that existed before a raise to format 6, or came from an import or a restore.
//!
//! The leader proposes short steps, which read the inodes and then the saved contents in the order
//! of their keys. Commands count only their changes of rows that the census has passed.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::UserLimit;
use super::accounts::{Item, saved_parts};
use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::features::USER_LIMITS;
use crate::keys::{self, ACCOUNT_PREFIX, table};
use crate::path::resolve::Tree as _;
use crate::reply::Reply;
use crate::restrictions::Action;
use crate::rows::Rows;
use crate::settings::Settings;
use crate::view::View;

/// Finding a saved content takes about as long as reading so many inodes, and each KiB one more.
const SEEK_COST: usize = 8;

/// How far the census is. The default is a complete one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Census {
    /// The key at which it continues.
    next: Option<Bytes>,
    /// Inodes from this id on were created after its start.
    horizon: u64,
}

impl Census {
    pub(super) fn has_passed(&self, key: &[u8]) -> bool {
        self.next.as_deref().is_none_or(|next| key < next)
    }

    #[inline]
    pub(super) fn covers_inode(&self, id: u64) -> bool {
        id >= self.horizon || self.has_passed(&keys::head(table::INODE, id))
    }
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// Whether the leader must propose [`crate::Op::Census`].
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn needs_census(&self) -> Result<bool, RowsError> {
        Ok(self.format().has(USER_LIMITS)
            && self.rows().state()?.census.as_ref().is_none_or(|census| census.next.is_some())
            && self.allows(Action::CleanUp)?)
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Prepares for the `next` settings. With the first ones, there is nothing to count yet.
    pub(crate) fn settle_user_limits(&mut self, next: &Settings) {
        if self.settings.is_none() && self.state.format.has(USER_LIMITS) {
            (self.state.census, self.state.enforced_defaults) = (Some(Census::default()), u8::MAX);
        }
        self.state.enforced_defaults &= UserLimit::unstated(next);
    }

    /// After an import or a restore, the defaults only warn, and the census starts again.
    pub(crate) fn forget_accounts(&mut self) -> Result<(), RowsError> {
        (self.state.census, self.state.enforced_defaults) = (None, 0);
        self.accounts.clear();
        for (key, value) in self.overlay.scan_raw(ACCOUNT_PREFIX, usize::MAX)? {
            self.overlay.set_known_raw(&key, Some(value), None);
        }
        Ok(())
    }

    pub(crate) fn continue_census(&mut self, max_rows: u32) -> Result<Reply, Failure> {
        let start = Census { next: Some(keys::inode(0).into()), horizon: self.state.next_inode };
        let Census { next, horizon } = self.state.census.clone().unwrap_or(start);
        let limit = max_rows.max(1) as usize;
        let next = match next {
            Some(key) if key.first() == Some(&table::INODE) => {
                self.count_inodes(keys::trailing_id(&key).unwrap_or(0), horizon, limit)?
            }
            Some(key) => self.count_saved_contents(key.to_vec(), limit)?,
            None => None,
        };
        let rest = next.map(|next| Census { next: Some(next.into()), horizon });
        let more = rest.is_some();
        self.state.census = Some(rest.unwrap_or_default());
        Ok(Reply::Bool(more))
    }

    /// Returns the next key, as does the next method.
    fn count_inodes(
        &mut self,
        from: u64,
        horizon: u64,
        limit: usize,
    ) -> Result<Option<Vec<u8>>, RowsError> {
        let mut items = self.overlay.map_inodes(from..horizon, limit + 1, Item::of_inode)?;
        let next = items.get(limit).map(|(id, _)| keys::inode(*id));
        items.truncate(limit);
        items.into_iter().try_for_each(|(_, item)| self.recount([None, item]))?;
        if next.is_some() { Ok(next) } else { self.count_saved_contents(vec![table::OLD], limit) }
    }

    fn count_saved_contents(
        &mut self,
        mut from: Vec<u8>,
        limit: usize,
    ) -> Result<Option<Vec<u8>>, RowsError> {
        let start_of = |root, tag: u8| [&keys::head(table::OLD, root)[..], &[tag]].concat();
        let mut cost = 0;
        while cost < limit {
            let Some((key, value)) = self.first_row(&[table::OLD], &from)? else { return Ok(None) };
            cost += SEEK_COST + (value.len() >> 10);
            from = match saved_parts(&key) {
                Some((root, table::CONTENT)) => {
                    self.recount([None, Some(Item::of_saved_content(root, &value))])?;
                    [&key[..], &[0]].concat()
                }
                Some((root, tag)) if tag < table::CONTENT => start_of(root, table::CONTENT),
                Some((root, _)) => start_of(root, u8::MAX),
                None => return Err(keys::corrupt(&key, "key length".into())),
            };
        }
        Ok(Some(from))
    }
}
