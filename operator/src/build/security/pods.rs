//! What security adds to the pods of servers and DataNodes.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    EnvVar, KeyToPath, PodSpec, PodTemplateSpec, SecretVolumeSource, Volume, VolumeMount,
};
use metafs_crds::Security;
use serde_json::json;

use super::account_users::as_hashed;
use super::{hadoop, server_config};
use crate::build::hash::hash;
use crate::build::site::site;
use crate::names::{self, files};
use crate::validate::ValidatedCluster;

/// The value of [`names::AUTHENTICATION`]. It covers what servers and DataNodes must agree on.
pub fn authentication(spec: &Security) -> Option<String> {
    let principals = spec.kerberos.as_ref().map(|all| (&all.principal, &all.data_node_principal));
    let Security { protection, data_transfer_protection, encrypt_data_transfer, .. } = spec;
    let agreed = json!([principals, protection, data_transfer_protection, encrypt_data_transfer]);
    spec.authenticates().then(|| hash(&agreed.to_string()))
}

/// The value of [`names::SECURITY_HASH`] for a server.
pub fn server_hash(cluster: &ValidatedCluster) -> Option<String> {
    let krb5_conf = cluster.security.spec.kerberos.as_ref().map(|kerberos| &kerberos.krb5_conf);
    Some(hash(&json!([server_config::section(&as_hashed(cluster))?, krb5_conf]).to_string()))
}

pub fn secure_server(cluster: &ValidatedCluster, mut template: PodTemplateSpec) -> PodTemplateSpec {
    let Some(hash) = server_hash(cluster) else { return template };
    let spec = &cluster.security.spec;
    let stage = cluster.security.stage.name();
    let annotations = annotate(&mut template, spec, hash);
    annotations.insert(names::TLS_STAGE.into(), stage.into());
    let file = spec.ldap.as_ref().map(server_config::ldap_password_file);
    annotations.extend(file.map(|file| (names::LDAP_PASSWORD_FILE.into(), file)));
    let pod = template.spec.get_or_insert_default();
    // With LDAP alone, there may be no file.
    mount_files(pod, names::server_files(&cluster.name), !cluster.security.has_tls(), None);
    // The server asks the API server about the tokens of its clients.
    pod.automount_service_account_token = Some(spec.service_accounts.is_some());
    template
}

/// A worker gets only the files for TLS. The leader sends it the keys for block tokens.
pub fn secure_worker(cluster: &ValidatedCluster, mut template: PodTemplateSpec) -> PodTemplateSpec {
    if cluster.security.has_tls() {
        let items = [files::CERTIFICATE, files::PRIVATE_KEY, files::AUTHORITIES]
            .map(|file| KeyToPath { key: file.into(), path: file.into(), mode: None });
        let pod = template.spec.get_or_insert_default();
        mount_files(pod, names::server_files(&cluster.name), false, Some(items.into()));
    }
    template
}

/// `host` is the DNS name of the pod, with references to the variables of its container.
pub fn secure_datanode(
    cluster: &ValidatedCluster,
    host: &str,
    mut template: PodTemplateSpec,
) -> PodTemplateSpec {
    let spec = &cluster.security.spec;
    if !spec.authenticates() {
        return template;
    }
    let krb5_conf = spec.kerberos.as_ref().map(|kerberos| &kerberos.krb5_conf);
    let (core, hdfs) =
        hadoop::authentication(cluster).map(|own| (own.core(), own.hdfs())).unwrap_or_default();
    let settings = json!([site(&core), site(&hdfs), krb5_conf]);
    annotate(&mut template, spec, hash(&settings.to_string()));
    let Some(kerberos) = &spec.kerberos else { return template };
    let pod = template.spec.get_or_insert_default();
    mount_files(pod, names::datanodes::files(&cluster.name), false, None);
    // Hadoop's commands log in with these, as start.sh needs it.
    let principal = kerberos.data_node_principal.as_deref().unwrap_or_default();
    set_variable(pod, "KRB5PRINCIPAL", principal.replace("_HOST", host));
    set_variable(pod, "KRB5KEYTAB", files::path(files::KEYTAB));
    template
}

fn annotate<'a>(
    template: &'a mut PodTemplateSpec,
    spec: &Security,
    hash: String,
) -> &'a mut BTreeMap<String, String> {
    let annotations = template.metadata.get_or_insert_default().annotations.get_or_insert_default();
    annotations.insert(names::SECURITY_HASH.into(), hash);
    annotations.extend(authentication(spec).map(|value| (names::AUTHENTICATION.into(), value)));
    annotations.extend(spec.is_without_kdc().then(|| (names::WITHOUT_KDC.into(), "true".into())));
    annotations
}

fn set_variable(pod: &mut PodSpec, name: &str, value: String) {
    let variable = EnvVar { name: name.into(), value: Some(value), value_from: None };
    for container in &mut pod.containers {
        container.env.get_or_insert_default().push(variable.clone());
    }
}

fn mount_files(pod: &mut PodSpec, secret: String, optional: bool, items: Option<Vec<KeyToPath>>) {
    let secret = Some(SecretVolumeSource {
        secret_name: Some(secret),
        items,
        optional: optional.then_some(true),
        default_mode: Some(0o440),
    });
    let volume = Volume { name: "security".into(), secret, ..Volume::default() };
    for container in &mut pod.containers {
        container.volume_mounts.get_or_insert_default().push(VolumeMount {
            name: volume.name.clone(),
            mount_path: files::DIRECTORY.into(),
            read_only: Some(true),
            ..VolumeMount::default()
        });
    }
    pod.volumes.get_or_insert_default().push(volume);
}
