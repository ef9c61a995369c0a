//! The client of the KMS, and the check of the keys that the encryption zones use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use metafs_frontend::zones::no_kms;
use metafs_kms::{Error, Kms};
use metafs_namespace::features::KEY_DATES;
use metafs_namespace::settings::kms_urls;
use metafs_namespace::zones::Zone;
use metafs_namespace::{Action, ErrorKind, Failure, FsError, Op, Settings};
use metafs_types::KeyProblem;
use parking_lot::Mutex;

use crate::state::SecurityState;

/// So many keys are checked at once.
pub(crate) const AT_ONCE: usize = 8;
const ZONES_PER_COMMAND: usize = 1000;

/// The id of a live zone, and the recorded date of its key.
type KeyUser = (u64, Option<i64>);
/// By the name of the key.
pub(crate) type ZonesByKey = BTreeMap<String, Vec<KeyUser>>;

fn have_same_kms(one: &Settings, other: &Settings) -> bool {
    one.key_provider == other.key_provider
        && one.trusted_certificates == other.trusted_certificates
        && one.superuser == other.superuser
}

impl SecurityState {
    /// Returns the same client, with its pool of keys, until its settings change.
    pub fn kms(&self) -> Result<Arc<Kms>, FsError> {
        let settings = self.node().and_then(|node| node.frontend_settings()).ok_or_else(no_kms)?;
        let mut last = self.zone_keys.kms.lock();
        if let Some((_, kms)) = last.as_ref().filter(|(own, _)| have_same_kms(own, &settings)) {
            return Ok(kms.clone());
        }
        let urls = kms_urls(settings.key_provider_uri()).ok_or_else(no_kms)?;
        let client = self.http_client(&settings, metafs_kms::TIMEOUT);
        let client = client.map_err(|error| FsError::new(ErrorKind::Io, error.message))?;
        Ok(last.insert((settings, Kms::new(client, urls))).1.clone())
    }

    /// What the last check of the keys has found, while this server leads.
    pub(crate) fn key_problems(&self) -> &Mutex<Vec<KeyProblem>> {
        &self.zone_keys.problems
    }

    pub(crate) fn set_keys_checked_with(&self, settings: Option<Arc<Settings>>) {
        *self.zone_keys.checked_with.lock() = settings;
    }

    /// Like [`Self::key_problems`], without causes that are about former settings of the KMS.
    pub fn present_key_problems(&self) -> Vec<KeyProblem> {
        let then = self.zone_keys.checked_with.lock().clone();
        let now = self.node().and_then(|node| node.frontend_settings());
        let mut problems = self.key_problems().lock().clone();
        if then.zip(now).is_some_and(|(then, now)| !have_same_kms(&then, &now)) {
            for problem in &mut problems {
                problem.cause = "the settings of the KMS have changed, and the leader has not \
                                 tried the new ones yet"
                    .into();
            }
        }
        problems
    }

    /// Asks the KMS now for a wrapped key of each zone. An empty result means that all got one.
    pub async fn check_zone_keys(&self) -> Result<Vec<KeyProblem>, Failure> {
        let zones = self.zones_by_key().await?;
        for names in Vec::from_iter(zones.keys().cloned()).chunks(AT_ONCE) {
            let problems = worst(self.check_keys(names, &zones).await.iter().flatten());
            if !problems.is_empty() {
                return Ok(problems);
            }
        }
        Ok(Vec::new())
    }

    pub(crate) async fn zones_by_key(&self) -> Result<ZonesByKey, Failure> {
        let (mut all, mut next) = (ZonesByKey::new(), Some(0));
        while let Some((after, node)) = next.zip(self.node()) {
            next = node.view(|view| {
                let page = view.zones(after)?;
                for Zone { id, key, .. } in page.zones {
                    all.entry(key.name).or_default().push((id, view.key_date(id)?));
                }
                Ok::<_, Failure>(page.next)
            })??;
            tokio::task::yield_now().await;
        }
        Ok(all)
    }

    /// Returns the problem of each key, in the order of `names`.
    pub(crate) async fn check_keys(
        &self,
        names: &[String],
        zones: &ZonesByKey,
    ) -> Vec<Option<KeyProblem>> {
        let zones_of = |name: &str| zones.get(name).map_or(&[][..], Vec::as_slice);
        join_all(names.iter().map(|name| self.check_key(name, zones_of(name)))).await
    }

    async fn check_key(&self, name: &str, zones: &[KeyUser]) -> Option<KeyProblem> {
        let answer = match self.kms() {
            Ok(kms) => kms.check(name).await,
            Err(error) => return Some(KeyProblem { is_missing: false, cause: error.message }),
        };
        match answer {
            Ok(key) => self.compare_dates(name, key.created_ms?, zones).await,
            Err(error) => {
                let is_missing = matches!(error, Error::UnknownKey(_));
                Some(KeyProblem { is_missing, cause: error.to_string() })
            }
        }
    }

    /// Finds out whether the KMS still has the key that the zones had, and dates the new zones.
    async fn compare_dates(
        &self,
        name: &str,
        created_ms: i64,
        zones: &[KeyUser],
    ) -> Option<KeyProblem> {
        let undated = zones.iter().filter(|(_, date)| date.is_none());
        let dates = Vec::from_iter(undated.map(|(id, _)| (*id, created_ms)));
        if self.may_record_dates() {
            for some in dates.chunks(ZONES_PER_COMMAND) {
                match self.propose(Op::RecordKeyDates(some.to_vec())).await {
                    Ok(_) => tracing::info!(key = name, "recorded the date of a zone's key"),
                    // The next check repeats it.
                    Err(error) => tracing::debug!(%error, "cannot record the date of a key"),
                }
            }
        }
        let (id, _) = zones.iter().find(|(_, date)| date.is_some_and(|own| own != created_ms))?;
        let cause = format!(
            "The KMS has another key named {name} than the zone /.reserved/.inodes/{id} had"
        );
        Some(KeyProblem { is_missing: true, cause })
    }

    pub(crate) fn may_record_dates(&self) -> bool {
        self.node().is_some_and(|node| {
            node.format().has(KEY_DATES)
                && node.restrictions(self.datanodes()).is_ok_and(|all| all.allows(Action::Maintain))
        })
    }
}

/// The few problems that are reported. Missing keys come first.
pub(crate) fn worst<'p>(all: impl Iterator<Item = &'p KeyProblem>) -> Vec<KeyProblem> {
    let sorted = BTreeSet::from_iter(all.map(|problem| (!problem.is_missing, problem)));
    sorted.into_iter().take(AT_ONCE).map(|(_, problem)| problem.clone()).collect()
}
