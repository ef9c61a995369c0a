//! Mode bits and sets of rights, as `FsPermission` and `FsAction` of HDFS have them.

use std::fmt;

/// The mode bits that HDFS keeps: rwx three times, and the sticky bit.
///
/// `FsPermission` drops set-user-id and set-group-id.
pub const PERMISSION_MASK: u16 = 0o1777;

/// The sticky bit of a directory: only the owner of an entry or of the directory removes the entry.
pub const STICKY: u16 = 0o1000;

/// A set of rights (`FsAction`).
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Access(u8);

impl Access {
    pub const NONE: Self = Self(0);
    pub const EXECUTE: Self = Self(1);
    pub const WRITE: Self = Self(2);
    pub const WRITE_EXECUTE: Self = Self(3);
    pub const READ: Self = Self(4);
    pub const READ_EXECUTE: Self = Self(5);
    pub const READ_WRITE: Self = Self(6);
    pub const ALL: Self = Self(7);

    /// Takes the three low bits rwx; higher bits are dropped.
    pub const fn from_bits(bits: u8) -> Self {
        Self(bits & 7)
    }

    pub const fn bits(self) -> u8 {
        self.0
    }

    /// Whether `self` contains all of `wanted` (`FsAction.implies`).
    pub const fn implies(self, wanted: Self) -> bool {
        self.0 & wanted.0 == wanted.0
    }

    /// The rights that are in both sets.
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The name of the `FsAction`, as error messages show it.
    pub const fn name(self) -> &'static str {
        match self.0 {
            0 => "NONE",
            1 => "EXECUTE",
            2 => "WRITE",
            3 => "WRITE_EXECUTE",
            4 => "READ",
            5 => "READ_EXECUTE",
            6 => "READ_WRITE",
            _ => "ALL",
        }
    }

    /// The symbol of the `FsAction`, such as `r-x`.
    pub const fn symbol(self) -> &'static str {
        match self.0 {
            0 => "---",
            1 => "--x",
            2 => "-w-",
            3 => "-wx",
            4 => "r--",
            5 => "r-x",
            6 => "rw-",
            _ => "rwx",
        }
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
