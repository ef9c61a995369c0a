//! The requests of a search for garbage. Each may be lost, or arrive after its cluster is gone.

use std::mem::take;

use bytes::Bytes;
use metafs_backup::{Horizon, ObjectPin};
use metafs_block_store::garbage::List;
use metafs_namespace::block_backup::Piece;

use super::site::Role;
use super::store::Name;
use super::world::World;

pub enum Request {
    Sort(Listing),
    Delete(Name),
    SaveList(u64, Bytes),
}

/// What the leader of a term has read of an era.
pub struct Listing {
    term: u64,
    horizon: Horizon,
    pins: Vec<ObjectPin>,
    era: u64,
    former: List,
    objects: Vec<Piece>,
}

impl World {
    pub fn start_search(&mut self, at: usize) {
        let site = &self.sites[at];
        let searches = site.role == Role::Owner && !self.stalls.searches && !self.store.is_down;
        let Some((known, _)) = site.heartbeat.as_ref().filter(|_| searches) else { return };
        let (term, horizon) = (site.cluster.term, known.horizon);
        for &era in &known.eras {
            let former = List::decode(self.store.lists.entry(era).or_default(), horizon);
            let stored = self.store.objects.keys().filter(|name| name.era == era);
            let objects = match self.luck.allows(0.6) {
                true => stored.map(|name| name.piece).collect(),
                false => former.entries().map(|(object, _)| object).collect(),
            };
            self.requests.push((
                at,
                Request::Sort(Listing {
                    term,
                    horizon,
                    pins: site.pins.clone(),
                    era,
                    former,
                    objects,
                }),
            ));
        }
    }

    pub fn serve_requests(&mut self) {
        for (at, request) in take(&mut self.requests) {
            let is_stalled = self.stalls.deletions && matches!(request, Request::Delete(_));
            match request {
                _ if is_stalled || !self.luck.allows(0.3) => self.requests.push((at, request)),
                _ if self.store.is_down || !self.luck.allows(0.9) => {}
                Request::Sort(listing) => self.sort(at, listing),
                Request::Delete(name) => self.delete_object(at, name),
                Request::SaveList(era, bytes) => _ = self.store.lists.insert(era, bytes),
            }
        }
    }

    fn sort(&mut self, at: usize, Listing { term, horizon, pins, era, former, objects }: Listing) {
        let (cluster, mut next) = (&self.sites[at].cluster, List::default());
        // This stands for the ReadIndex.
        if cluster.term != term || self.sites[at].role != Role::Owner {
            return;
        }
        let unneeded = cluster.view().unneeded_objects(era, objects).unwrap();
        for piece in next.sort_in(&former, unneeded, cluster.index, horizon, &pins) {
            self.requests.push((at, Request::Delete(Name { era, piece })));
        }
        self.requests.push((at, Request::SaveList(era, next.encode(horizon))));
    }

    fn delete_object(&mut self, at: usize, name: Name) {
        if self.store.objects.contains_key(&name) {
            let before = self.owed_bytes(at, name);
            self.store.objects.remove(&name);
            self.removed.insert(name);
            assert_eq!(before, self.owed_bytes(at, name), "a needed object was deleted: {name:?}");
        }
    }
}
