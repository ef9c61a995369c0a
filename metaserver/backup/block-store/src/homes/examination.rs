//! Examines the place in the settings before a cluster uploads there for the first time.
//!
//! The place may be a copy of the former store, whose objects the cluster can adopt. But it may
//! also be the store of the cluster from which this one was restored, as in a restore drill. Then
//! this cluster must not change it.

use metafs_backup::{BlockObjects, StoreError};
use metafs_namespace::block_backup::{Adoption, Era, Eras, Home, StoreComparison};
use metafs_namespace::settings::BlockPlace;

use super::markers::{EraDirectory, compare};
use crate::client::Buckets;

#[derive(Debug, PartialEq, Eq)]
pub enum Finding {
    /// The cluster may upload, after this adoption.
    Usable(Option<Adoption>),
    /// The place may belong to the named backup, from which the namespace was restored. The cluster
    /// must not write there.
    Original(String),
}

/// The input of an examination. The cluster must own the backup in its settings.
#[derive(Debug)]
pub struct Examination<'a> {
    pub buckets: &'a Buckets,
    pub eras: &'a Eras,
    /// The id of the cluster.
    pub cluster: &'a str,
    /// What the metadata of the cluster's backup says about its blocks. It names the home in the
    /// settings.
    pub recorded: &'a BlockObjects,
    /// Other addresses of that backup, as in [`Home::backup`].
    pub aliases: &'a [String],
    /// The place has the backup of another cluster under its prefix.
    pub has_other_backup: bool,
    /// Whether the format version allows an adoption.
    pub may_adopt: bool,
    /// What markers have shown about former places, so that a repetition writes none.
    pub compared: &'a mut Vec<(BlockPlace, StoreComparison)>,
}

impl Examination<'_> {
    /// # Errors
    /// If the place in the settings fails. A former place may be gone.
    pub async fn run(mut self) -> Result<Finding, StoreError> {
        let eras = self.eras;
        let home = self.recorded.home();
        let is_in_use = !self.recorded.eras.is_empty() || eras.has_used(self.cluster, &home.place);
        let mut adopted = Vec::new();
        let mut is_proven = true;
        for era in Vec::from_iter(eras.foreign()) {
            let exists = self.directory(era.name)?.exists().await?;
            let mut is_free = exists && self.may_adopt;
            let mut was_here = false;
            let mut is_guess = false;
            for rival in self.rivals(era, &home) {
                if !exists && !rival.place.is_same(&home.place) {
                    continue;
                }
                let was_there = eras.has_used(self.cluster, &rival.place);
                let is_stranger = !is_in_use && !was_there;
                // Objects beside a backup belong to it, also in a copy, so no marker is needed.
                if is_stranger && self.has_other_backup && rival.is_beside_backup() {
                    return Ok(Finding::Original(home.place.identity().unwrap_or(rival.backup)));
                }
                let marker = self.compare(era.name, &rival.place).await?;
                let is_other = rival.compare_places(&home, marker) == StoreComparison::Different;
                was_here |= was_there && marker == StoreComparison::Same;
                let may_be_original = marker == StoreComparison::Same || (!is_other && !was_here);
                if may_be_original && is_stranger {
                    // The former address may answer the next examination.
                    self.compared.retain(|(_, known)| *known != StoreComparison::Unknown);
                    return Ok(Finding::Original(rival.backup));
                }
                is_free &= is_other;
                is_guess |= marker == StoreComparison::Unknown;
            }
            is_proven &= !(is_free && is_guess);
            adopted.extend(is_free.then_some(era));
        }
        if adopted.is_empty() || !self.claim(&adopted, is_proven).await? {
            return Ok(Finding::Usable(None));
        }
        // Only the cluster that has uploaded last can continue its era, so no other one asks.
        let asks = eras.all.last().is_some_and(|last| last.cluster == self.cluster);
        let mut adoption = Adoption { home: home.identity(), eras: Vec::new() };
        for era in adopted {
            let is_alias =
                asks && self.compare(era.name, &era.place).await? == StoreComparison::Same;
            adoption.eras.push((era.name, is_alias));
        }
        Ok(Finding::Usable(Some(adoption)))
    }

    fn directory(&self, era: u64) -> Result<EraDirectory, StoreError> {
        EraDirectory::new(self.buckets, &self.recorded.place, era)
    }

    /// The homes of an era that belong to other backups. If one of them is the same store as
    /// `home`, that other backup owns the objects there.
    fn rivals(&self, era: &Era, home: &Home) -> Vec<Home> {
        // The backup has adopted it after the state that this cluster has restored.
        if self.recorded.eras.contains(&era.name) {
            return Vec::new();
        }
        let homes = era.homes();
        let newest =
            |place: &BlockPlace| homes.iter().find(|had| had.place.is_same(place)).cloned();
        let is_rival = |had: &Home| !had.passes_to(home) && !self.aliases.contains(&had.backup);
        era.places().into_iter().filter_map(newest).filter(is_rival).collect()
    }

    async fn compare(
        &mut self,
        era: u64,
        former: &BlockPlace,
    ) -> Result<StoreComparison, StoreError> {
        if let Some((_, known)) = self.compared.iter().find(|(place, _)| place.is_same(former)) {
            return Ok(*known);
        }
        let comparison = compare(self.buckets, era, &self.recorded.place, former).await?;
        self.compared.push((former.clone(), comparison));
        Ok(comparison)
    }

    /// Claims these eras, and those of replaced clusters that will follow them in the metadata.
    async fn claim(&self, adopted: &[&Era], is_proven: bool) -> Result<bool, StoreError> {
        let homes = Vec::from_iter(adopted.iter().flat_map(|era| era.homes()));
        let mut names = Vec::from_iter(adopted.iter().map(|era| era.name));
        for former in &self.recorded.former {
            if homes.iter().any(|had| had.is_same(&former.home)) {
                names.extend(&former.eras);
            }
        }
        names.retain(|name| !self.recorded.eras.contains(name));
        names.sort_unstable();
        names.dedup();
        let owners = Vec::from_iter(homes.into_iter().map(|had| had.backup));
        for name in names {
            let directory = self.directory(name)?;
            if directory.exists().await?
                && !directory.claim(&self.recorded.backup, &owners, is_proven).await?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
