//! Decides whether the peer of a connection is a client or a DataNode.

use metafs_auth::Identity;
use metafs_frontend::security::Security;

/// For whom a port is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    Clients,
    Datanodes,
}

impl Audience {
    pub(crate) fn must_authenticate(self, security: &Security) -> bool {
        match self {
            Self::Clients => security.is_on(),
            // DataNodes cannot use tokens.
            Self::Datanodes => security.kerberos.is_some(),
        }
    }
}

/// As what a connection may call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Peer {
    /// It has reached the clients' port of an open cluster.
    Any,
    Known {
        client: bool,
        datanode: bool,
    },
}

impl Peer {
    pub(crate) fn of(identity: &Identity, audience: Audience, security: &Security) -> Self {
        let client = audience == Audience::Clients;
        if client && !security.is_on() {
            return Self::Any;
        }
        let datanode = match (&security.kerberos, identity) {
            (Some(kerberos), Identity { principal: Some(principal), real_user: None, .. }) => {
                kerberos.is_datanode(principal)
            }
            (Some(_), _) => false,
            (None, _) => !client,
        };
        Self::Known { client, datanode }
    }

    pub(crate) fn is_datanode(self) -> bool {
        matches!(self, Self::Any | Self::Known { datanode: true, .. })
    }
}
