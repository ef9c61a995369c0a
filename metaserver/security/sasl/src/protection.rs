//! What SASL does for a connection.

use crate::error::SaslError;

/// A quality of protection. Each includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protection {
    Authentication,
    Integrity,
    Privacy,
}

impl Protection {
    /// The name in Hadoop's configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Authentication => "authentication",
            Self::Integrity => "integrity",
            Self::Privacy => "privacy",
        }
    }

    /// The name in DIGEST-MD5.
    pub(crate) fn qop(self) -> &'static str {
        match self {
            Self::Authentication => "auth",
            Self::Integrity => "auth-int",
            Self::Privacy => "auth-conf",
        }
    }

    /// The bit in GSSAPI.
    pub(crate) fn bit(self) -> u8 {
        1 << self as u8
    }

    /// Returns the strongest of `allowed` that the peer names.
    pub(crate) fn agree(allowed: &[Self], named: impl Fn(Self) -> bool) -> Result<Self, SaslError> {
        allowed.iter().copied().filter(|protection| named(*protection)).max().ok_or_else(|| {
            let names = Vec::from_iter(allowed.iter().map(|protection| protection.name()));
            SaslError::NoCommonProtection(names.join(" or "))
        })
    }
}
