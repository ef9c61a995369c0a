//! What administrators decide about DataNodes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Listed;
use crate::error::{ErrorKind, FsError};

/// If this user is a superuser, the port for DataNodes serves it the calls of Hadoop's Balancer.
pub const BALANCER_USER: &str = "metafs-balancer";

/// Limit of entries in [`DatanodeSettings::hosts`].
const MAX_HOSTS: usize = 10_000;

/// Limit of the length of a host or a rack, bytes.
const MAX_NAME: usize = 300;

/// The replicated settings about DataNodes. Their JSON form is part of the admin API.
///
/// They change whenever DataNodes come and go, so they are not part of [`super::Settings`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct DatanodeSettings {
    /// Seconds without a heartbeat after which a DataNode is dead, and its replicas are replaced.
    pub dead_after_seconds: u32,
    /// By host name or IP address, with or without the data port. A DataNode without an entry is in
    /// service, in the default rack.
    pub hosts: BTreeMap<String, HostSettings>,
    /// It applies where `hosts` says nothing. Only [`Self::relist`] changes the stored one.
    #[serde(skip)]
    pub listed: Box<Listed>,
}

impl Default for DatanodeSettings {
    fn default() -> Self {
        Self { dead_after_seconds: 630, hosts: BTreeMap::new(), listed: Box::default() }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct HostSettings {
    /// Such as `/zone-a/rack-1`.
    pub rack: Option<String>,
    pub service: Service,
}

/// Whether a DataNode should store data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Service {
    #[default]
    InService,
    /// It leaves for good. All its replicas are copied to other DataNodes.
    Decommission,
    /// It comes back. Each of its blocks needs only one replica elsewhere.
    Maintenance,
}

impl DatanodeSettings {
    /// Checks whether the settings can be applied.
    ///
    /// # Errors
    /// IllegalArgument; the message names the field.
    pub fn check(&self) -> Result<(), FsError> {
        let is_name = |name: &str| {
            (1..=MAX_NAME).contains(&name.len()) && name.chars().all(|c| c.is_ascii_graphic())
        };
        let mut racks = self.hosts.values().filter_map(|host| host.rack.as_deref());
        let message = if self.dead_after_seconds < 5 {
            "deadAfterSeconds must be at least 5".to_owned()
        } else if self.hosts.len() > MAX_HOSTS {
            format!("hosts has {} entries, and at most {MAX_HOSTS} are allowed", self.hosts.len())
        } else if let Some(host) = self.hosts.keys().find(|host| !is_name(host)) {
            format!("{host:?} is not a host name or an IP address")
        } else if let Some(rack) = racks.find(|rack| !is_name(rack) || !rack.starts_with('/')) {
            format!("{rack:?} is not a rack. Use a path without spaces, such as /rack-1")
        } else {
            return Ok(());
        };
        Err(FsError::new(ErrorKind::IllegalArgument, message))
    }
}
