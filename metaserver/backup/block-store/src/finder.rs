//! Finds objects with the bytes of a block: by their names, or else by a listing at its id.

use std::sync::Arc;
use std::time::Duration;

use metafs_backup::{StoreError, retry_for};
use metafs_namespace::block_backup::{Eras, Lookup, Piece, PieceList};

use crate::reader::{Object, ObjectError};
use crate::shelf::{Buckets, Shelf};

/// An era, and the position of one of its places.
type Site = (u32, usize);

/// Objects at one place that seem to have the beginning of a block.
#[derive(Debug)]
pub struct Found {
    pub list: PieceList,
    pub shelf: Shelf,
    site: Site,
}

#[derive(Debug)]
pub struct Finder {
    buckets: Arc<Buckets>,
    eras: Eras,
    lookup: Lookup,
    retry_time: Duration,
    /// The objects that could not be read.
    rejected: Vec<(Site, Piece)>,
    /// The error of an archived one, and the bytes that there are with it. Those are not lost.
    archived: Option<(ObjectError, u64)>,
}

impl Finder {
    pub fn new(buckets: Arc<Buckets>, eras: Eras, lookup: Lookup, retry_time: Duration) -> Self {
        Self { buckets, eras, lookup, retry_time, rejected: Vec::new(), archived: None }
    }

    /// Finds as many bytes as possible. For a good mark at one place, it sends no request.
    pub async fn find(&self) -> Result<Found, ObjectError> {
        let found = retry_for(self.retry_time, || self.search()).await?;
        if let Some((error, length)) = &self.archived
            && found.as_ref().is_none_or(|found| found.list.valid < *length)
        {
            return Err(error.clone());
        }
        let mut found = found.ok_or(ObjectError::Absent)?;
        found.shelf.retry_time = self.retry_time;
        Ok(found)
    }

    /// Finds other objects if the `error` concerns only this piece. Otherwise it returns the error.
    pub async fn replace(
        &mut self,
        found: &Found,
        piece: Piece,
        error: ObjectError,
    ) -> Result<Found, ObjectError> {
        if error.is_archived() {
            self.archived.get_or_insert((error, found.list.valid));
        } else if error != ObjectError::Absent {
            return Err(error);
        }
        self.rejected.push((found.site, piece));
        self.find().await
    }

    pub fn has_rejected(&self) -> bool {
        !self.rejected.is_empty()
    }

    /// It finds less than all bytes only if each store has answered that must.
    async fn search(&self) -> Result<Option<Found>, StoreError> {
        let mut failures = Vec::new();
        if let Some(found) = self.guess(&mut failures).await? {
            return Ok(Some(found));
        }
        let (mut best, blocks) = (None::<Found>, self.lookup.blocks());
        for era in self.lookup.listed_eras(&self.eras) {
            for (site, shelf) in self.sites(era, &failures)? {
                let mut listed = shelf.pieces_of(&blocks).await.unwrap_or_else(|error| {
                    failures.push((site, error));
                    Vec::new()
                });
                listed.retain(|piece| !self.rejected.contains(&(site, *piece)));
                let Some(list) = self.lookup.assemble(&self.eras, era, &listed) else { continue };
                if list.valid >= self.lookup.limit {
                    return Ok(Some(Found { list, shelf, site }));
                }
                if best.as_ref().is_none_or(|best| best.list.valid < list.valid) {
                    best = Some(Found { list, shelf, site });
                }
            }
        }
        let failure = failures.into_iter().find(|((era, _), _)| self.must_answer(*era));
        failure.map_or(Ok(best), |(_, error)| Err(error))
    }

    async fn guess(
        &self,
        failures: &mut Vec<(Site, StoreError)>,
    ) -> Result<Option<Found>, StoreError> {
        for list in self.lookup.guesses(&self.eras) {
            let sites = self.sites(list.era, failures)?;
            let is_certain = sites.len() == 1 && self.lookup.trusted() == Some(&list);
            for (site, shelf) in sites {
                if list.pieces.iter().any(|piece| self.rejected.contains(&(site, *piece))) {
                    continue;
                }
                let error = match is_certain {
                    true => None,
                    false => Object::new(&shelf, list.last()).stored_sums().await.err(),
                };
                match error.filter(|error| !error.is_archived()) {
                    None => return Ok(Some(Found { list, shelf, site })),
                    Some(ObjectError::Absent) => {}
                    Some(ObjectError::Store(error)) => failures.push((site, error)),
                }
            }
        }
        Ok(None)
    }

    /// The places of an era that have not failed in this search.
    fn sites(
        &self,
        era: u32,
        failures: &[(Site, StoreError)],
    ) -> Result<Vec<(Site, Shelf)>, StoreError> {
        let shelves = self.buckets.shelves(&self.eras, era)?.into_iter().enumerate();
        let all = shelves.map(|(place, shelf)| ((era, place), shelf));
        Ok(all.filter(|(site, _)| failures.iter().all(|(failed, _)| failed != site)).collect())
    }

    /// False for a guess in a former store, which may be gone, or have been a typing error. But
    /// an open block without a mark is closed after its search, so each store of its line counts.
    fn must_answer(&self, era: u32) -> bool {
        let last_stamp = self.eras.all.get(era as usize).and_then(|own| own.last_stamp);
        let may_have_end = self.lookup.limit == u64::MAX
            && self.lookup.marked.is_none()
            && last_stamp >= Some(self.lookup.wanted.line);
        may_have_end
            || era as usize + 1 == self.eras.all.len()
            || self.eras.is_own(era)
            || self.lookup.marked.as_ref().is_some_and(|list| list.era == era)
    }
}
