//! Names, labels and ports of all objects of a cluster.
//!
//! They must not change: users refer to the Services and ConfigMaps, and kept volumes are found by
//! their names.

pub mod datanodes;
pub mod external;
pub mod files;
pub mod workers;

use std::collections::BTreeMap;

/// Field manager of all objects except the status.
pub const FIELD_MANAGER: &str = "metafs-operator";
/// Field manager of the status.
pub const STATUS_MANAGER: &str = "metafs-operator-status";
/// Field manager of the condition that must stay when an older operator writes the status.
pub const LOCK_MANAGER: &str = "metafs-operator-lock";
/// Finalizer of a resource whose volumes are deleted with it.
pub const FINALIZER: &str = "metafs.dev/volumes";
/// Annotation of the cluster's Secret with the [`crate::decide::deletion::Stage`] of a deletion.
pub const LAST_DRAIN: &str = "metafs.dev/last-drain";
/// Annotation of the [`anchor`], with the uid of the resource that was made its owner.
pub const RELEASED_TO: &str = "metafs.dev/released-to";
/// Label of a PersistentVolume, with the deleted Kubernetes namespace that had its claim.
pub const RETAINED_FROM: &str = "metafs.dev/retained-from";
/// Annotation of a claim whose volume need not outlast its Kubernetes namespace, with its uid.
pub const GIVEN_UP: &str = "metafs.dev/given-up";
/// Pod annotation with the hash of the configuration. It covers only what requires a restart.
pub const CONFIG_HASH: &str = "metafs.dev/config-hash";
/// Pod annotation with the version of the Secret that has the credentials for the backup.
///
/// A kubelet updates mounted files when the pod changes, and otherwise only about once a minute.
pub const CREDENTIALS_VERSION: &str = "metafs.dev/tablestore-credentials";
/// Annotation of the servers' StatefulSets; see [`crate::build::rollback`].
pub const TEMPLATE_HISTORY: &str = "metafs.dev/template-history";
/// Annotation of the Secret with these credentials: their source, and the stores that use them.
pub const CREDENTIALS_USE: &str = "metafs.dev/credentials-use";
/// Pod annotation with the same purpose, for the files of security and for the cluster key.
pub const FILES_VERSION: &str = "metafs.dev/security-files";
/// Pod annotation with the hash of the settings for security, if there are any.
pub const SECURITY_HASH: &str = "metafs.dev/security-hash";
/// Pod annotation with a hash of how servers and DataNodes authenticate, if they do.
pub const AUTHENTICATION: &str = "metafs.dev/authentication";
/// Annotation of a pod with ports that only its NetworkPolicy protects.
pub const WITHOUT_KDC: &str = "metafs.dev/without-kdc";
/// Pod annotation with the name of the file that has the server's password for LDAP.
pub const LDAP_PASSWORD_FILE: &str = "metafs.dev/ldap-password-file";
/// Pod annotation with the server's [`crate::security_state::TlsStage`].
pub const TLS_STAGE: &str = "metafs.dev/tls";
/// Annotation of a Secret whose key or authority changes in steps, with the time of the last one.
pub const LAST_STEP: &str = "metafs.dev/last-step";
/// Annotation of a server's volume claim: the volume has files that only a person may delete.
pub const KEEPS_FILES: &str = "metafs.dev/keeps-files";
/// Annotation of a pod or a claim that lists its labels and annotations from `spec.templates`.
pub const TEMPLATE: &str = "metafs.dev/template";
/// Pod annotation with the name of the operator's container.
pub const MAIN_CONTAINER: &str = "kubectl.kubernetes.io/default-container";
/// Pod label with the server's role for Hadoop clients, one of [`mod@role`].
pub const ROLE: &str = "metafs.dev/role";
/// Name of the container in each pod.
pub const CONTAINER: &str = "metaserver";
/// Name of the volume claim template.
pub const VOLUME: &str = "data";

/// Port of Hadoop RPC.
pub const RPC_PORT: u16 = 8020;
/// Port of WebHDFS.
pub const WEB_PORT: u16 = 9870;
/// Port of WebHDFS with TLS.
pub const HTTPS_PORT: u16 = 9871;
/// Port of Hadoop RPC for DataNodes that cannot authenticate.
pub const DATANODES_PORT: u16 = 8022;
/// Port of Raft.
pub const RAFT_PORT: u16 = 8030;
/// Port of the admin API.
pub const ADMIN_PORT: u16 = 8031;
/// Port of health checks and metrics.
pub const HEALTH_PORT: u16 = 9872;
/// The ports that every server has, with their names.
pub const PORTS: [(&str, u16); 5] = [
    ("rpc", RPC_PORT),
    ("web", WEB_PORT),
    ("raft", RAFT_PORT),
    ("admin", ADMIN_PORT),
    ("health", HEALTH_PORT),
];

/// Values of [`ROLE`]: the roles that Hadoop knows.
pub mod role {
    /// Handles writes.
    pub const ACTIVE: &str = "active";
    /// Can take over.
    pub const STANDBY: &str = "standby";
    /// Answers reads.
    pub const OBSERVER: &str = "observer";
}

/// Label with the name of the cluster that an object belongs to.
///
/// `app.kubernetes.io/instance` is not used, because other tools claim it: Argo CD deletes objects
/// that have its application's name there.
pub const CLUSTER: &str = "metafs.dev/cluster";
/// Replaces [`CLUSTER`] on the pod that checks an image, which must not count as a server.
pub const IMAGE_CHECK: &str = "metafs.dev/image-check";
/// Label with the kind of pods that an object belongs to.
pub const COMPONENT: &str = "app.kubernetes.io/component";
/// Label of all objects that the operator made.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// Selects all objects that the operator made, for all clusters.
pub const MANAGED_SELECTOR: &str =
    "app.kubernetes.io/name=metafs,app.kubernetes.io/managed-by=metafs-operator";

/// The two groups of servers in a cluster. Each has a StatefulSet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    /// Servers with a vote.
    Voters,
    /// Additional observers without a vote.
    ReadReplicas,
}

impl Group {
    fn component(self) -> &'static str {
        match self {
            Group::Voters => CONTAINER,
            Group::ReadReplicas => "read-replica",
        }
    }
}

/// Labels that select the pods of all servers of a cluster.
pub fn cluster_selector(cluster: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(CLUSTER.into(), cluster.into())])
}

/// Labels that select the pods and volume claims of a cluster that the operator made.
pub fn managed_selector(cluster: &str) -> BTreeMap<String, String> {
    let mut labels = cluster_selector(cluster);
    labels.insert(MANAGED_BY.into(), FIELD_MANAGER.into());
    labels
}

/// Labels that select the pods of a group. They never change, because a StatefulSet's selector is
/// immutable.
pub fn group_selector(cluster: &str, group: Group) -> BTreeMap<String, String> {
    let mut labels = cluster_selector(cluster);
    labels.insert(COMPONENT.into(), group.component().into());
    labels
}

/// Labels that select the pods of a cluster that have this role now.
pub fn role_selector(cluster: &str, role: &str) -> BTreeMap<String, String> {
    let mut labels = cluster_selector(cluster);
    labels.insert(ROLE.into(), role.into());
    labels
}

/// Labels of all objects of a group.
pub fn labels(cluster: &str, group: Group) -> BTreeMap<String, String> {
    with_managed_labels(group_selector(cluster, group))
}

/// Adds the labels of [`MANAGED_SELECTOR`].
pub fn with_managed_labels(mut labels: BTreeMap<String, String>) -> BTreeMap<String, String> {
    labels.insert("app.kubernetes.io/name".into(), "metafs".into());
    labels.insert(MANAGED_BY.into(), FIELD_MANAGER.into());
    labels
}

/// Annotations that keep Argo CD from deleting the cluster's Secret and the volume claims. These
/// outlive the resource, so they have no owner.
pub fn kept_annotations() -> BTreeMap<String, String> {
    BTreeMap::from([
        ("argocd.argoproj.io/sync-options".into(), "Prune=false,Delete=false".into()),
        ("argocd.argoproj.io/compare-options".into(), "IgnoreExtraneous".into()),
    ])
}

/// Formats labels as a label selector.
pub fn format_selector(labels: &BTreeMap<String, String>) -> String {
    labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",")
}

/// Headless Service with a stable DNS name for each pod.
pub fn members_service(cluster: &str) -> String {
    format!("{cluster}-members")
}

/// DNS name of a server's pod.
pub fn member_host(cluster: &str, namespace: &str, cluster_domain: &str, pod: &str) -> String {
    format!("{pod}.{}.{namespace}.svc.{cluster_domain}", members_service(cluster))
}

/// Service of the active server.
pub fn active_service(cluster: &str) -> String {
    format!("{cluster}-active")
}

/// Service of the observers.
pub fn observers_service(cluster: &str) -> String {
    format!("{cluster}-observers")
}

/// ConfigMap with the configuration of the servers.
pub fn config(cluster: &str) -> String {
    format!("{cluster}-config")
}

/// ConfigMap with the configuration for Hadoop clients.
pub fn discovery(cluster: &str) -> String {
    format!("{cluster}-discovery")
}

/// ConfigMap with the [`crate::upgrade_record`].
pub fn upgrade_record(cluster: &str) -> String {
    format!("{cluster}-upgrade")
}

/// ConfigMap that is the second owner of what must outlast the start of a foreground deletion.
pub fn anchor(cluster: &str) -> String {
    format!("{cluster}-anchor")
}

/// Pod that checks a new image.
pub fn image_check(cluster: &str) -> String {
    format!("{cluster}-image-check")
}

/// Secret with the cluster's key and id.
pub fn secret(cluster: &str) -> String {
    format!("{cluster}-cluster")
}

/// Secret with the operator's certificate authority. No pod mounts it.
pub fn authority(cluster: &str) -> String {
    format!("{cluster}-authority")
}

/// Secret with the certificate, keytab and password that the servers mount.
pub fn server_files(cluster: &str) -> String {
    format!("{cluster}-server-files")
}

/// Secret with the credentials for the backup that the pods mount.
pub fn tablestore_secret(cluster: &str) -> String {
    format!("{cluster}-tablestore")
}

/// StatefulSet of a group. The names of its pods begin with this name.
pub fn stateful_set(cluster: &str, group: Group) -> String {
    match group {
        Group::Voters => cluster.to_owned(),
        Group::ReadReplicas => format!("{cluster}-read"),
    }
}

/// Pod of a StatefulSet.
pub fn pod(stateful_set: &str, ordinal: u32) -> String {
    format!("{stateful_set}-{ordinal}")
}

/// Volume claim of a pod.
pub fn claim(pod: &str) -> String {
    format!("{VOLUME}-{pod}")
}

/// Returns the ordinal of a pod, if it belongs to this StatefulSet.
pub fn ordinal(stateful_set: &str, pod: &str) -> Option<u32> {
    let digits = pod.strip_prefix(stateful_set)?.strip_prefix('-')?;
    let canonical = !digits.is_empty() && (digits == "0" || !digits.starts_with('0'));
    if canonical && digits.bytes().all(|b| b.is_ascii_digit()) { digits.parse().ok() } else { None }
}

/// Returns the ordinal of a volume claim, if it belongs to this StatefulSet.
pub fn claim_ordinal(stateful_set: &str, claim: &str) -> Option<u32> {
    ordinal(stateful_set, claim.strip_prefix(VOLUME)?.strip_prefix('-')?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_have_no_label_that_argo_cd_tracks() {
        for group in [Group::Voters, Group::ReadReplicas] {
            let labels = labels("demo", group);
            assert!(!labels.contains_key("app.kubernetes.io/instance"));
            assert!(group_selector("demo", group).iter().all(|(key, value)| labels[key] == *value));
        }
    }

    #[test]
    fn ordinals_are_parsed_from_names_of_the_same_stateful_set_only() {
        assert_eq!(ordinal("demo", &pod("demo", 12)), Some(12));
        assert_eq!(claim_ordinal("demo", &claim(&pod("demo", 3))), Some(3));
        let read = stateful_set("demo", Group::ReadReplicas);
        assert_eq!(ordinal(&read, &pod(&read, 0)), Some(0));
        assert_eq!(ordinal("demo", &pod(&read, 0)), None);
        assert_eq!(claim_ordinal("demo", &claim(&pod(&read, 0))), None);
        for other in ["demo", "demo-", "demo-01", "demo-x", "demo-members-0", "demo2-0", "other-0"]
        {
            assert_eq!(ordinal("demo", other), None, "{other}");
        }
        assert_eq!(claim_ordinal("demo", "demo-0"), None);
    }
}
