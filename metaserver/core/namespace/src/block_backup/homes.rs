//! Decides which backup owns the objects of an era after the address of a store has changed. Pure.
//!
//! The new address may lead to the same store, or to a copy. A cluster *adopts* the objects that it
//! finds there, so that it need not upload them again. But an owner deletes garbage, so the cluster
//! must not adopt objects that another backup may still own.

use serde::{Deserialize, Serialize};

use super::{Era, Eras};
use crate::settings::{BlockPlace, Location};

/// Where objects are, and which backup may delete them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Home {
    /// See [`Location::identify`].
    pub backup: String,
    pub place: BlockPlace,
}

/// The home of an era before an adoption. It is only read, for the objects that a copy lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerHome {
    pub home: Home,
    /// Marker objects have shown that the next home is the same store under another address. False
    /// does not prove that it is a copy.
    pub is_alias: bool,
}

/// Transfers eras to the backup and the place in the settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    /// The [`Home::identity`] that the leader has examined.
    pub home: String,
    /// The name of each era, and [`FormerHome::is_alias`].
    pub eras: Vec<(u64, bool)>,
}

/// Whether two addresses lead to one store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreComparison {
    Same,
    Different,
    /// The former address does not answer, or its answers contradict each other.
    Unknown,
}

impl Home {
    pub fn identity(&self) -> String {
        format!("{} of {}", self.place.identity().unwrap_or_default(), self.backup)
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.backup == other.backup && self.place.is_same(&other.place)
    }

    /// Whether the objects lie in the store of the namespace, under its prefix.
    pub fn is_beside_backup(&self) -> bool {
        self.place.identity().as_ref() == Some(&self.backup)
    }

    /// Whether the owner of `next` owns this home's objects at its place, whether that place is the
    /// original or a copy. That holds within one backup, and for objects that lie beside their
    /// backup.
    pub fn passes_to(&self, next: &Self) -> bool {
        self.backup == next.backup || (self.is_beside_backup() && next.is_beside_backup())
    }

    /// Decides whether two places are one store, given what a `marker` has shown. If the marker has
    /// shown nothing, only buckets with different names count as different.
    pub fn compare_places(&self, next: &Self, marker: StoreComparison) -> StoreComparison {
        let name = |home: &Self| match home.place.location().ok()? {
            Location::S3(at) => Some(at.bucket).filter(|name| !is_access_point(name)),
            Location::Gcs(at) => Some(at.bucket),
            Location::Azure(at) => Some(format!("{}/{}", at.account, at.container)),
            Location::Tablestore(_) | Location::Directory(_) => None,
        };
        let differs = name(self).zip(name(next)).is_some_and(|(own, other)| own != other);
        if marker == StoreComparison::Unknown && differs {
            StoreComparison::Different
        } else {
            marker
        }
    }
}

/// Whether `name` is that of an access point of S3 or OSS, which gives a bucket a second name.
fn is_access_point(name: &str) -> bool {
    ["alias", "--ol-s3", "--op-s3", ".mrap"].iter().any(|suffix| name.ends_with(suffix))
}

impl Era {
    /// The present home, and then the former ones from the newest on. Of several homes with one
    /// place, the newest has taken the objects over.
    pub fn homes(&self) -> Vec<Home> {
        let present = Home { backup: self.backup.clone(), place: self.place.clone() };
        [present].into_iter().chain(self.former.iter().map(|own| own.home.clone())).collect()
    }

    /// The places of [`Self::homes`], each once.
    pub fn places(&self) -> Vec<&BlockPlace> {
        let mut places = vec![&self.place];
        for FormerHome { home, .. } in &self.former {
            if !places.iter().any(|place| place.is_same(&home.place)) {
                places.push(&home.place);
            }
        }
        places
    }

    pub fn move_to(&mut self, next: Home, is_alias: bool) {
        let home = Home { backup: self.backup.clone(), place: self.place.clone() };
        self.former.insert(0, FormerHome { home, is_alias });
        self.former.retain(|former| !former.home.is_same(&next));
        self.backup = next.backup;
        self.place = next.place;
    }
}

impl Eras {
    /// The home that the settings name.
    pub fn home(&self) -> Option<Home> {
        Some(Home { backup: self.backup.clone(), place: self.configured.clone()? })
    }

    /// See [`Self::is_own`].
    pub fn own(&self) -> impl Iterator<Item = &Era> {
        (0..).zip(&self.all).filter(|(at, _)| self.is_own(*at)).map(|(_, era)| era)
    }

    /// The eras that are not [`Self::own`].
    pub fn foreign(&self) -> impl Iterator<Item = &Era> {
        (0..).zip(&self.all).filter(|(at, _)| !self.is_own(*at)).map(|(_, era)| era)
    }

    /// Whether this cluster has uploaded to a place.
    pub fn has_used(&self, cluster: &str, place: &BlockPlace) -> bool {
        self.all.iter().any(|era| era.cluster == cluster && era.place.is_same(place))
    }

    /// The other backup whose objects are at the place of `next`, if this cluster never was there.
    pub fn original_at(&self, cluster: &str, next: &Home) -> Option<String> {
        let there = |era: &Era| era.homes().into_iter().find(|had| had.place.is_same(&next.place));
        let was_there = self.all.iter().any(|era| era.cluster == cluster && there(era).is_some());
        let last = self.all.iter().rev().find_map(there)?;
        (!was_there && !last.passes_to(next)).then_some(last.backup)
    }

    /// These eras without the former homes of the adopted ones. A verification must use this, or
    /// objects in the original store would hide that its copy lacks them.
    pub fn at_home(&self) -> Self {
        let mut strict = self.clone();
        for (_, era) in (0..).zip(&mut strict.all).filter(|(at, _)| self.is_own(*at)) {
            era.former.clear();
        }
        strict
    }

    /// The open era, if the cluster has adopted eras. Objects that only a former home has are
    /// copied into it.
    pub fn completing_era(&self) -> Option<u32> {
        let has_adopted = self.own().any(|era| !era.former.is_empty());
        self.open_for(&self.all.last()?.cluster).filter(|_| has_adopted)
    }
}

#[cfg(test)]
mod tests {
    use super::StoreComparison::{Different, Same, Unknown};
    use super::*;
    use crate::settings::S3Location;

    #[test]
    fn without_a_marker_only_another_bucket_that_is_no_access_point_counts_as_a_copy() {
        let home = |bucket: &str| {
            let s3 = Some(S3Location { bucket: bucket.into(), ..S3Location::default() });
            let place =
                BlockPlace { prefix: "demo".into(), s3, gcs: None, azure: None, directory: None };
            assert!(place.location().is_ok(), "{bucket}");
            Home { backup: bucket.into(), place }
        };
        let original = home("blocks");
        assert_eq!(original.compare_places(&home("copy"), Unknown), Different);
        assert_eq!(original.compare_places(&home("copy"), Same), Same);
        for name in ["blocks", "a-s3alias", "a-ossalias", "a--ol-s3", "a--op-s3", "abc.mrap"] {
            assert_eq!(original.compare_places(&home(name), Unknown), Unknown, "{name}");
            assert_eq!(home(name).compare_places(&original, Unknown), Unknown, "{name}");
        }
    }
}
