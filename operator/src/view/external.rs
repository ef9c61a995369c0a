//! What is known about the access from outside Kubernetes.

#[derive(Clone, Debug, Default)]
pub struct ExternalView {
    /// The field is removed, but the Services stay because the cluster is paused.
    pub is_left_open: bool,
    /// Why an object is refused.
    pub error: Option<String>,
    /// The Services admit no client until all pods authenticate.
    pub is_closed: bool,
    /// The admin API is declared, but the Service of a server does not have its port.
    pub lacks_admin: bool,
    /// The Services without an address.
    pub pending: Vec<String>,
    /// One of them has existed for longer than a load balancer needs.
    pub is_overdue: bool,
    /// The hosts that a certificate lacks.
    pub uncertified: Vec<String>,
    /// The servers whose version has no ports for outside peers.
    pub too_old: Vec<String>,
    /// The servers that do not give out the present addresses.
    pub behind: Vec<String>,
}
