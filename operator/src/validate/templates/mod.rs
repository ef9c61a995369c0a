//! Checks `spec.templates`, and converts it to the types of Kubernetes.

mod metadata;
mod pod;
pub mod privileges;
pub mod reserved;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;

use metafs_crds::Access;
use metafs_crds::spec::templates::{MetadataTemplate, PodTemplate, ServiceTemplate, Templates};

pub use self::pod::PodAdditions;
use super::invalid::Invalid;

const EXPOSES: &str =
    "needs authentication in spec.security, or spec.external.allowUnauthenticated";

/// The kinds of pods that the operator makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodKind {
    /// A voter or a read replica.
    Server,
    DataNode,
    Worker,
    ImageCheck,
    Balancer,
}

impl PodKind {
    fn runs_java(self) -> bool {
        matches!(self, Self::DataNode | Self::Balancer)
    }
}

#[derive(Clone, Debug, Default)]
pub struct ValidatedTemplates {
    pub pods: BTreeMap<PodKind, PodAdditions>,
    pub services: ServiceTemplate,
    pub claims: MetadataTemplate,
}

/// The template of each kind of pod, with the path of its field.
fn pod_templates(spec: &mut Templates) -> [(PodKind, &'static str, &mut PodTemplate); 5] {
    [
        (PodKind::Server, "spec.templates.servers", &mut spec.servers),
        (PodKind::DataNode, "spec.templates.dataNodes", &mut spec.data_nodes),
        (PodKind::Worker, "spec.templates.workers", &mut spec.workers),
        (PodKind::ImageCheck, "spec.templates.imageCheck", &mut spec.image_check),
        (PodKind::Balancer, "spec.templates.balancer", &mut spec.balancer),
    ]
    .map(|(kind, field, template)| (kind, field, template.get_or_insert_default()))
}

/// `may_expose`: the cluster authenticates, or may be reached from outside without that.
///
/// # Errors
/// The first field that overrides something of the operator, is malformed, or needs privileges
/// that are not allowed.
pub fn validate(
    spec: Option<Box<Templates>>,
    cluster: &str,
    access: &Access,
    may_expose: bool,
    allows_privileges: bool,
) -> Result<ValidatedTemplates, Invalid> {
    let mut spec = spec.unwrap_or_default();
    if !allows_privileges && let Some(field) = privileges::remove(&mut spec).first() {
        let message = "needs the value allowPrivilegedTemplates of the operator's chart";
        return Err(Invalid::field(field, message));
    }
    let all_pods = spec.pods.take().unwrap_or_default();
    let services = spec.services.take().unwrap_or_default();
    let claims = spec.claims.take().unwrap_or_default();
    metadata::check("spec.templates.pods", &all_pods)?;
    metadata::check("spec.templates.services", &services.metadata)?;
    metadata::check_of_claims("spec.templates.claims", &claims)?;
    if let Some(text) = services.external_ips.iter().find(|text| text.parse::<IpAddr>().is_err()) {
        let message = format!("{text:?} is not an IP address");
        return Err(Invalid::field("spec.templates.services.externalIPs", message));
    }
    require(
        may_expose || services.external_ips.is_empty(),
        "spec.templates.services.externalIPs".into(),
        EXPOSES,
    )?;
    let mut pods = BTreeMap::new();
    for (kind, field, template) in pod_templates(&mut spec) {
        metadata::check(field, &template.metadata)?;
        if template.host_network == Some(true) && access.network_policy {
            let message = "needs spec.access.networkPolicy false: a NetworkPolicy neither protects \
                           nor admits pods in the node's network";
            return Err(Invalid::field(format!("{field}.hostNetwork"), message));
        }
        require(
            may_expose || template.host_network != Some(true),
            format!("{field}.hostNetwork"),
            EXPOSES,
        )?;
        pods.insert(kind, pod::validate(field, kind, cluster, template, &all_pods)?);
    }
    Ok(ValidatedTemplates { pods, services, claims })
}

fn require(holds: bool, field: String, message: &str) -> Result<(), Invalid> {
    if holds { Ok(()) } else { Err(Invalid::field(field, message)) }
}
