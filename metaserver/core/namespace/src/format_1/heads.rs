//! Decodes the heads that were shorter in format 1. The fields that they lack get their defaults.

use metafs_format::{Form, decode_head};

use crate::command::{Command, Op};
use crate::settings::{ExistingBackup, Settings};
use crate::state::State;

const RETENTION_HOURS: u8 = 24;

/// The last four fields of [`crate::settings::Tablestore`], with which the settings end.
const BACKUP_DEFAULTS: &[u8] = &[0, 0, RETENTION_HOURS, 0];

/// The state lacks `leases_restarted_ms`, `subtree_checks` and `admission`.
pub(crate) fn state(bytes: &[u8]) -> Option<State> {
    decode_head(&[bytes, &[0, 0, 0]])
}

/// Only settings with a backup differ.
pub(crate) fn settings(bytes: &[u8]) -> Option<Settings> {
    decode_head(&[bytes, BACKUP_DEFAULTS]).filter(has_backup_defaults)
}

/// Decodes the only command that differs: one that sets settings with a backup.
pub fn command(bytes: &[u8]) -> Option<Command> {
    let command: Command = decode_head(&[bytes, BACKUP_DEFAULTS])?;
    matches!(&command.op, Op::SetSettings(new) if has_backup_defaults(new)).then_some(command)
}

/// The header of an export has optional settings, and then four numbers.
pub(crate) fn export_header<T: Form>(bytes: &[u8]) -> Option<T> {
    // Only the last byte of a number is below 0x80. So is the bool that ends the settings.
    let (last, _) = bytes.iter().enumerate().rev().filter(|(_, byte)| **byte < 0x80).nth(4)?;
    let (option, numbers) = bytes.split_at(last + 1);
    settings(option.strip_prefix(&[1])?)?;
    decode_head(&[option, BACKUP_DEFAULTS, numbers])
}

/// Whether [`BACKUP_DEFAULTS`] went into their own fields, and did not fill up a truncated value.
fn has_backup_defaults(settings: &Settings) -> bool {
    settings.tablestore.as_ref().is_some_and(|tablestore| {
        tablestore.existing_backup == ExistingBackup::Refuse
            && tablestore.replace_backup_of.is_none()
            && tablestore.replaced_backup_retention_hours == u32::from(RETENTION_HOURS)
            && tablestore.stands_in_for.is_none()
    })
}
