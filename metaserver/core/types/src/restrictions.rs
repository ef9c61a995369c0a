//! Reads the restrictions from the status of a server of any version.

use crate::Restriction::*;
use crate::{MovePhase, RecoveryState, Restriction, Restrictions, Status};

impl Status {
    /// The restrictions of this server, without the [unknown ones](Self::unknown_restrictions).
    pub fn restrictions(&self) -> Restrictions {
        match self.restriction_names() {
            Some(names) => names.iter().filter_map(|name| Restriction::named(name)).collect(),
            None => self.implied_restrictions(),
        }
    }

    /// The names that only a later version knows.
    pub fn unknown_restrictions(&self) -> impl Iterator<Item = &str> {
        let names = self.restriction_names().unwrap_or_default().iter().map(String::as_str);
        names.filter(|name| Restriction::named(name).is_none())
    }

    fn restriction_names(&self) -> Option<&[String]> {
        self.vitals.as_ref()?.restrictions.as_deref()
    }

    /// What the other fields show. They lack [`AwaitingReports`] and the import of an export, and
    /// only those of a leader have the drain.
    fn implied_restrictions(&self) -> Restrictions {
        let is_halted = self.integrity.halted;
        let mut found = Restrictions::default()
            .with(Halted, is_halted)
            .with(NotFormed, !is_halted && self.settings_generation.is_none());
        if let Some(vitals) = &self.vitals {
            let (move_in, blocks) = (vitals.move_in.as_ref(), vitals.storage.blocks);
            found = found
                .with(Following, move_in.is_some_and(|own| own.phase == MovePhase::Following))
                .with(Importing, move_in.is_some_and(|own| own.importing))
                .with(AwaitingImport, vitals.awaits_import)
                .with_move_out(vitals.move_out.unwrap_or_default())
                .with(SafeMode, vitals.safe_mode)
                .with(BlocksFromFuture, blocks.is_some_and(|own| own.from_future > 0));
        }
        let Some(backup) = &self.backup else { return found };
        let phase = match backup.recovery.as_ref().map(|own| own.state).unwrap_or_default() {
            RecoveryState::Waiting => AwaitingRestore,
            RecoveryState::Loading | RecoveryState::Verifying => Restoring,
            RecoveryState::Failed => RestoreFailed,
            RecoveryState::Finished => Restored,
        };
        found
            .with(AwaitingAdmission, backup.closed)
            .with(phase, backup.read_only)
            .with(Draining, backup.blocks.as_ref().is_some_and(|own| own.drain.is_some()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::verdict::tests::server;
    use crate::{BlockBackupStatus, DrainState, MoveOutPhase};

    fn formed(changes: &Value) -> Status {
        Status { settings_generation: Some(1), ..server(0, changes) }
    }

    #[test]
    fn without_the_list_the_older_fields_give_the_restrictions() {
        let vitals = |name: &str, value: Value| json!({"vitals": {name: value}});
        let restore = |state: RecoveryState, read_only: bool| {
            let progress = json!({"rowsDone": 0, "rowsTotal": 0, "percent": 0, "rowsPerSecond": 0});
            let recovery = json!({"state": state, "progress": progress});
            json!({"remote": {"readOnly": read_only, "recovery": recovery}})
        };
        let move_in = |phase: MovePhase, importing: bool| {
            let status = json!({
                "phase": phase, "importing": importing, "blockPool": "BP", "txid": 9, "lag": 0,
                "nameNodes": {}, "dataNodes": 0, "underReplicatedBlocks": 0, "obstacles": [],
                "heldBlocks": 0, "heldBytes": 0,
            });
            let mut server = formed(&json!({}));
            server.vitals = serde_json::from_value(json!({"moveIn": status})).unwrap();
            Vec::from_iter(server.restrictions().iter())
        };
        assert_eq!(move_in(MovePhase::Following, true), [Following, Importing]);
        assert_eq!(move_in(MovePhase::Following, false), [Following]);
        assert_eq!(move_in(MovePhase::TakenOver, false), []);
        let drained = BlockBackupStatus { drain: Some(DrainState::Drained), ..Default::default() };
        for (changes, expected) in [
            (json!({"vitals": null, "remote": null}), None),
            (json!({"integrity": {"halted": true}}), Some(Halted)),
            (vitals("awaitsImport", json!(true)), Some(AwaitingImport)),
            (vitals("safeMode", json!(true)), Some(SafeMode)),
            (vitals("moveOut", json!(MoveOutPhase::Preparing)), None),
            (vitals("moveOut", json!(MoveOutPhase::StoppedCopy)), Some(StoppedForMoveOut)),
            (vitals("moveOut", json!(MoveOutPhase::HandedOver)), Some(HandedOver)),
            (vitals("storage", json!({"blocks": {"fromFuture": 1}})), Some(BlocksFromFuture)),
            (json!({"remote": {"closed": true}}), Some(AwaitingAdmission)),
            (json!({"remote": {"blocks": drained}}), Some(Draining)),
            (restore(RecoveryState::Waiting, true), Some(AwaitingRestore)),
            (restore(RecoveryState::Verifying, true), Some(Restoring)),
            (restore(RecoveryState::Failed, true), Some(RestoreFailed)),
            (restore(RecoveryState::Finished, true), Some(Restored)),
            (restore(RecoveryState::Finished, false), None),
        ] {
            assert_eq!(
                formed(&changes).restrictions(),
                expected.into_iter().collect(),
                "{changes}"
            );
        }
        assert_eq!(server(0, &json!({})).restrictions().first(), Some(NotFormed));
    }

    #[test]
    fn a_name_of_a_later_version_hides_no_known_restriction() {
        let status = formed(&json!({"vitals": {"restrictions": ["Later", "Draining"]}}));
        assert_eq!(Vec::from_iter(status.restrictions().iter()), [Draining]);
        assert_eq!(Vec::from_iter(status.unknown_restrictions()), ["Later"]);
    }
}
