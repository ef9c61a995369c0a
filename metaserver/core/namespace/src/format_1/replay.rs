//! Applies commands by the rules of format 1.
//!
//! Clients have got the replies to these commands, and another member may have flushed their rows.
//! So they must have the same results again. The operations read `Batch::in_format_1` where format
//! 1 differs:
//!
//! - It has no limits for names, for inherited ACLs, for the depth of an open file, for the tree
//!   that a removal checks, and for the bytes that a step reaps. No lease holder is reserved.
//! - Every ACL is in the row of its inode.
//! - A concat removes all its sources at once.
//! - A rename that overwrites ignores the sticky bit of the destination.
//! - Housekeeping goes on during an import, and a restore adopts the time of its backup.

use std::collections::BTreeMap;

use crate::backup::admission::Admission;
use crate::batch::Batch;
use crate::command::{Command, Op};
use crate::error::{ErrorKind, FsError, RowsError};
use crate::keys::table;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::settings::Settings;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Like [`Batch::apply`], for a command from the log of a volume of format 1.
    ///
    /// # Errors
    /// As [`Batch::apply`].
    #[cold]
    pub fn apply_format_1(
        &mut self,
        command: &Command,
    ) -> Result<Result<Reply, FsError>, RowsError> {
        // Builds after c32c2f0 wrote such volumes by newer rules. They restart the leases before
        // their first command, which c32c2f0 never does.
        if self.state.leases_restarted_ms != 0 || command.op == Op::RestartLeases {
            return self.apply(command);
        }
        if let Err(error) = check(&command.op) {
            self.state.time_ms = self.state.time_ms.max(command.time_ms);
            return Ok(Err(error));
        }
        self.in_format_1 = true;
        let reply = self.apply(command);
        self.in_format_1 = false;
        // The state of format 1 has neither.
        (self.state.leases_restarted_ms, self.state.admission) = (0, Admission::Undecided);
        reply
    }
}

/// Rejects the settings and the tables that format 1 rejects.
fn check(op: &Op) -> Result<(), FsError> {
    let is_known = |key: &[u8]| matches!(key.first(), Some(table::DENTRY..=table::LEASE_TIME));
    match op {
        Op::SetSettings(settings) => {
            // Any name is valid, unless it is empty.
            let valid = |name: &str| if name.is_empty() { String::new() } else { "name".into() };
            let limited = Settings {
                superuser: valid(&settings.superuser),
                supergroup: valid(&settings.supergroup),
                groups: BTreeMap::new(),
                max_xattr_size: 0,
                ..Settings::clone(settings)
            };
            limited.check()
        }
        Op::Import(chunk) if !chunk.rows.iter().all(|(key, _)| is_known(key)) => {
            Err(FsError::new(ErrorKind::Io, "Invalid import: unknown table"))
        }
        _ => Ok(()),
    }
}
