//! Finds what gives a template access to the node, to the traffic of others, or to their data.

use metafs_crds::spec::templates::{MetadataTemplate, PodTemplate, Sidecar, Templates};

use super::pod_templates;
use super::reserved::is_listed;

/// Annotations that loosen the confinement of a pod, or give it devices, networks or addresses.
const ANNOTATIONS: &[&str] = &[
    "container.apparmor.security.beta.kubernetes.io/*",
    "container.seccomp.security.alpha.kubernetes.io/*",
    "seccomp.security.alpha.kubernetes.io/*",
    "io.kubernetes.cri*",
    "io.katacontainers.*",
    "cdi.k8s.io/*",
    "k8s.v1.cni.cncf.io/*",
    "v1.multus-cni.io/*",
    "cni.projectcalico.org/*",
];

/// Removes all privileges, and returns the fields that had them.
///
/// A pod template with a privilege keeps only its labels and annotations, because its other parts
/// may depend on the privilege.
pub fn remove(spec: &mut Templates) -> Vec<String> {
    let mut fields = remove_annotations("spec.templates.pods", spec.pods.get_or_insert_default());
    if !std::mem::take(&mut spec.services.get_or_insert_default().external_ips).is_empty() {
        fields.push("spec.templates.services.externalIPs".into());
    }
    for (_, field, template) in pod_templates(spec) {
        fields.extend(remove_annotations(field, &mut template.metadata));
        if let Some(part) = of_pod(template) {
            fields.push(format!("{field}.{part}"));
            template.metadata = std::mem::take(template).metadata;
        }
    }
    fields
}

fn remove_annotations(field: &str, template: &mut MetadataTemplate) -> Vec<String> {
    let annotations = &mut template.annotations;
    annotations
        .extract_if(.., |key, value| is_listed(ANNOTATIONS, key) && value != "runtime/default")
        .map(|(key, _)| format!("{field}.annotations[{key}]"))
        .collect()
}

fn first<const N: usize>(fields: [(&'static str, bool); N]) -> Option<&'static str> {
    fields.into_iter().find_map(|(field, is_privileged)| is_privileged.then_some(field))
}

fn of_pod(template: &PodTemplate) -> Option<String> {
    let namespace = first([
        ("hostNetwork", template.host_network == Some(true)),
        ("hostPID", template.host_pid == Some(true)),
        ("hostIPC", template.host_ipc == Some(true)),
    ]);
    let volume = template.volumes.iter().find_map(|volume| {
        let source = first([
            ("hostPath", volume.host_path.is_some()),
            ("persistentVolumeClaim", volume.persistent_volume_claim.is_some()),
        ])?;
        Some(format!("volumes[{}].{source}", volume.name))
    });
    let mut sidecars = template.sidecars.iter();
    let sidecar =
        sidecars.find_map(|own| Some(format!("sidecars[{}].{}", own.name, of_sidecar(own)?)));
    namespace.map(str::to_owned).or(volume).or(sidecar)
}

/// What the restricted Pod Security Standard forbids.
fn of_sidecar(sidecar: &Sidecar) -> Option<&'static str> {
    let context = sidecar.security_context.clone().unwrap_or_default();
    let added = context.capabilities.and_then(|all| all.add).unwrap_or_default();
    first([
        ("securityContext.privileged", context.privileged == Some(true)),
        (
            "securityContext.allowPrivilegeEscalation",
            context.allow_privilege_escalation == Some(true),
        ),
        ("securityContext.runAsUser", context.run_as_user == Some(0)),
        ("securityContext.runAsNonRoot", context.run_as_non_root == Some(false)),
        ("securityContext.capabilities.add", added.iter().any(|name| name != "NET_BIND_SERVICE")),
        ("ports.hostPort", sidecar.ports.iter().flatten().any(|port| port.host_port.is_some())),
    ])
}
