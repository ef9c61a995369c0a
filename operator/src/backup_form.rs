//! The two ways to declare a backup. Messages name the fields of the one that the user chose.

use std::fmt;

/// The section of the spec that declares the backup. It is displayed as its path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BackupForm {
    #[default]
    Backup,
    Tablestore,
}

impl BackupForm {
    /// Name of the section, in the spec and in the status.
    pub fn section(self) -> &'static str {
        match self {
            Self::Backup => "backup",
            Self::Tablestore => "tablestore",
        }
    }

    /// Path of the field with the prefix.
    pub fn prefix(self) -> &'static str {
        match self {
            Self::Backup => "spec.backup.prefix",
            Self::Tablestore => "spec.tablestore.tablePrefix",
        }
    }
}

impl fmt::Display for BackupForm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "spec.{}", self.section())
    }
}
