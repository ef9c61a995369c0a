//! The observed state of an upgrade.

use std::time::Duration;

use metafs_admin_api::{Build, Format};

#[derive(Clone, Debug, Default)]
pub struct UpgradeView {
    /// How long all servers must be healthy before the format version is raised.
    pub raise_after: Duration,
    pub pin: Option<Format>,
    /// The format version of [`crate::format_lock`].
    pub lock: Format,
    /// The lowest format version with which a new cluster may start.
    pub lowest_first: Format,
    /// The format version in the status of the resource.
    pub last_format: Format,
    /// How long the operator has waited for the raise, according to the status of the resource.
    /// `None` if the wait has not started, or if a pod became ready after its start.
    pub healthy_for: Option<Duration>,
    /// The declared image, if it is not accepted yet.
    pub next_image: Option<NextImage>,
}

#[derive(Clone, Debug)]
pub struct NextImage {
    pub name: String,
    pub answer: ImageAnswer,
}

/// What an image says about itself.
#[derive(Clone, Debug, PartialEq)]
pub enum ImageAnswer {
    Pending,
    /// Why the pod of the check cannot start.
    Stuck(String),
    Server(Build),
    /// A server from before 0.1.0.
    Unversioned,
    /// What the image did instead of answering like a server.
    Other(String),
}
