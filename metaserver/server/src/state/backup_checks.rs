//! What the leader knows about damage in both parts of the backup, and about the size of the store.

use metafs_block_store::checks::Checks;
use parking_lot::MutexGuard;
use serde::{Deserialize, Serialize};

use super::ServerState;
use super::block_backup::BlockBackup;

/// The record in the open era from which the next leader continues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Ledger {
    /// The term of its writer, and a number that grows with each write.
    pub term: u64,
    pub serial: u64,
    pub checks: Checks,
    /// The size of the objects in all eras of the backup; `None`: no search has counted them.
    pub object_bytes: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub checks: Checks,
    /// See [`Ledger::object_bytes`].
    pub object_bytes: Option<u64>,
    /// The size of this leader's uploads that were added to it.
    pub uploaded_bytes: u64,
    /// Names the term, the era and the place whose ledger was read, and has that ledger.
    pub recalled: Option<(String, Ledger)>,
    /// The [`Checks::level`] before the last attempt to write the ledger.
    pub saved_level: u8,
    /// The term in which the checks have resumed the replicated alarm.
    pub alarm_term: Option<u64>,
    /// A task runs the checks. Without one, no alarm could end.
    pub is_watched: bool,
    /// Either part has damage that is not repaired yet.
    is_damaged: bool,
}

/// What the leader of a term saw when it last looked for a reason to withdraw the complete time.
#[derive(Debug, Default)]
pub(crate) struct SeenDamage {
    pub term: Option<u64>,
    /// See [`metafs_datanodes::complete::PointReport::damages`].
    pub count: u64,
    pub is_damaged: bool,
}

impl Findings {
    pub fn is_alarm_unsaved(&self) -> bool {
        self.checks.level() > self.saved_level
    }
}

impl BlockBackup {
    /// True from any damage in either part until it is repaired or accepted, and the checks that
    /// follow it have ended. A new leader knows this before it trusts any mark.
    pub fn has_known_damage(&self) -> bool {
        let findings = self.findings.lock();
        findings.is_damaged || findings.checks.is_alarmed
    }
}

impl ServerState {
    /// Returns the findings, with all damage that either part has met so far.
    pub(crate) fn backup_findings(&self) -> MutexGuard<'_, Findings> {
        let damage = self.backup().upload().and_then(|upload| upload.verification.damage);
        let mut findings = self.block_backup().findings.lock();
        let (has_damaged_blocks, is_new) = self.datanodes().take_damage(findings.is_watched);
        findings.is_damaged = damage.is_some() || has_damaged_blocks;
        if is_new {
            findings.checks.add_damage();
        }
        if let Some(damage) = damage.filter(|_| findings.is_watched)
            && findings.checks.add_namespace_damage(damage.found_ms)
            && findings.checks.read.is_some()
        {
            // The listing must not wait for the end of a full read.
            self.block_backup().request_verification();
        }
        findings
    }

    /// Whether a verification of the namespace's backup runs, or is about to.
    pub(crate) fn verifies_namespace(&self) -> bool {
        use metafs_admin_api::UploadPhase::{Backfill, Starting, Tailing, TakingOver};
        // Read first: the upload resets it after it has published that the verification runs.
        let is_requested = *self.backup().verify_requested.borrow();
        self.backup().upload().is_some_and(|upload| {
            matches!(upload.phase, Starting | TakingOver | Backfill | Tailing)
                && (is_requested || upload.verification.running_percent.is_some())
        })
    }
}
