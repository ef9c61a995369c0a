//! Step 1: checks a resource and fills in all defaults. The result is a [`ValidatedCluster`].
//!
//! The schema has the same rules. They are checked again, because a resource can be older than a
//! rule.

pub mod backup;
pub(crate) mod block_backup;
pub mod datanodes;
mod events;
pub mod external;
pub mod fallback;
pub mod invalid;
mod kept;
pub mod only_copies;
pub mod pools;
mod resources;
mod schedules;
pub mod security;
mod settings;
mod stores;
mod teams;
pub mod templates;
#[cfg(test)]
pub(crate) mod tests;

use std::time::Duration;

use k8s_openapi::api::core::v1::{LocalObjectReference, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Resource, ResourceExt};
use metafs_admin_api::{Feature, Format, NodeId};
use metafs_crds::quantity;
use metafs_crds::{
    Access, BlockWorkers, FormatVersion, ImagePullPolicy, MetadataCluster, MetadataClusterSpec,
    ObserverReads, Raft, Scheduling, Security, Storage, VolumeRetention,
};
use metafs_namespace::Settings;

use self::backup::ValidatedBackup;
use self::datanodes::ValidatedDataNodes;
use self::invalid::{Invalid, Rejection};
use crate::config;
use crate::security_state::SecurityState;
use crate::upgrade_record::UpgradeRecord;

/// Endings of the names of Services and StatefulSets.
const NAME_SUFFIXES: [&str; 5] = ["-members", "-active", "-observers", "-read", "-datanode"];
pub const MAX_READ_REPLICAS: u32 = 16;

/// A resource that obeys all rules, with all defaults filled in.
#[derive(Clone, Debug)]
pub struct ValidatedCluster {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    pub generation: i64,
    /// The owner of the cluster's objects: this resource.
    pub owner: OwnerReference,
    /// The second owner of what stays with the volumes: the cluster's Secret, if it exists.
    pub secret_owner: Option<OwnerReference>,
    /// Declared number of voters; odd.
    pub replicas: u32,
    /// How many of the voters are observers.
    pub observers: u32,
    pub read_replicas: u32,
    pub datanodes: Option<ValidatedDataNodes>,
    /// Milliseconds after which clients that read from observers synchronize with the active
    /// server; -1: never.
    pub auto_msync_period_ms: i64,
    pub nameservice: String,
    /// The image of the pod template. It differs from the declared one until that is accepted.
    pub image: String,
    pub declared_image: String,
    pub image_pull_policy: ImagePullPolicy,
    pub image_pull_secrets: Vec<LocalObjectReference>,
    /// How long all servers must be healthy before the format version is raised.
    pub raise_after: Duration,
    /// The highest format version that the operator gives the cluster.
    pub pin: Option<Format>,
    /// The record, with the kept fields of this spec.
    pub upgrade_record: UpgradeRecord,
    pub storage: Storage,
    /// The declared size of the volumes in bytes.
    pub storage_bytes: u64,
    /// The size of new volumes ([`crate::apply::resize::new_volume_size`]).
    pub new_volume_size: Quantity,
    pub volume_retention: VolumeRetention,
    pub resources: ResourceRequirements,
    pub scheduling: Scheduling,
    pub templates: templates::ValidatedTemplates,
    pub paused: bool,
    /// The operator has paused itself for lack of a spec to apply, but still replaces what is lost.
    pub repairs_while_paused: bool,
    /// Why this is not the declared spec, but a [`fallback`].
    pub rejection: Option<Rejection>,
    /// The resource has [`metafs_crds::SKIP_DRY_RUN_ANNOTATION`].
    pub skip_dry_run: bool,
    /// The resource has [`metafs_crds::ACCEPT_DEFAULTS_ANNOTATION`].
    pub accepts_defaults: bool,
    pub raft: Raft,
    /// Log filter of the servers.
    pub log_level: String,
    pub node_loss_grace: Duration,
    /// The survivor from which to continue without a majority.
    pub continue_from: Option<NodeId>,
    pub access: Access,
    pub external: Option<metafs_crds::External>,
    /// What is exposed, with the addresses that Kubernetes has assigned.
    pub endpoints: Vec<crate::endpoints::Endpoint>,
    pub relay_contents: bool,
    pub allow_key_in_clear: bool,
    pub declared_security: Security,
    /// The security of the built objects. It differs from the declared one until that is accepted.
    pub security: SecurityState,
    /// The namespace that the operator runs in.
    pub operator_namespace: String,
    /// Whether the platform assigns the user ids of pods.
    pub assigned_user_ids: bool,
    /// Whether DataNodes serve metrics for Prometheus.
    pub datanode_metrics: bool,
    /// The installation of the operator ([`crate::installation`]).
    pub installation: String,
    /// DNS domain of the Kubernetes cluster.
    pub cluster_domain: String,
    /// The declared settings. Servers get [`Self::settings_at`].
    pub settings: Settings,
    pub backup: Option<ValidatedBackup>,
    /// The pods keep credentials that nothing replaces ([`only_copies::keeps_credentials`]).
    pub keeps_credentials: bool,
    /// The user asked to reset forced roles ([`metafs_crds::RESTORE_ROLES_ANNOTATION`]).
    pub restore_roles: bool,
}

impl ValidatedCluster {
    /// The settings for servers at a format version, and the features that are held back.
    pub fn settings_at(&self, format: Format) -> (Settings, Vec<Feature>) {
        let mut limited = self.settings.clone();
        limited.generation = settings::generation_at(limited.generation, format);
        let held_back = limited.limit_to(format);
        (limited, held_back)
    }

    /// Whether new pods are tried with a dry run ([`crate::admission`]).
    pub fn tries_pods(&self) -> bool {
        !self.paused && !self.skip_dry_run
    }

    /// The workers of the block backup, if at least one is declared.
    pub fn workers(&self) -> Option<&BlockWorkers> {
        self.backup.as_ref()?.workers.as_deref().filter(|workers| workers.replicas > 0)
    }

    /// Name of the user's Secret with credentials for the backup.
    pub fn credentials_secret(&self) -> Option<&str> {
        Some(&self.backup.as_ref()?.credentials.as_ref()?.name)
    }
}

/// Checks a resource and fills in all defaults.
///
/// # Errors
/// The first rule that the resource violates.
pub fn validate(
    cluster: &MetadataCluster,
    config: &config::Settings,
    mut upgrade_record: UpgradeRecord,
) -> Result<ValidatedCluster, Invalid> {
    let metadata = &cluster.metadata;
    let name = metadata.name.clone().ok_or(Invalid::Metadata("name"))?;
    let namespace = metadata.namespace.clone().ok_or(Invalid::Metadata("namespace"))?;
    let uid = metadata.uid.clone().ok_or(Invalid::Metadata("uid"))?;
    let generation = metadata.generation.ok_or(Invalid::Metadata("generation"))?;
    let created =
        metadata.creation_timestamp.as_ref().ok_or(Invalid::Metadata("creationTimestamp"))?;
    let owner = cluster.controller_owner_ref(&()).ok_or(Invalid::Metadata("uid"))?;
    check_name(&name)?;

    // The pattern names every field, so that the compiler shows what to do with a new one.
    let MetadataClusterSpec {
        replicas,
        observers,
        read_replicas,
        data_nodes,
        observer_reads,
        nameservice,
        move_in,
        image,
        image_pull_policy,
        image_pull_secrets,
        format_version,
        storage,
        volume_retention,
        resources,
        scheduling,
        templates,
        paused,
        access,
        external,
        relay_contents,
        allow_key_in_clear,
        security,
        mut permissions,
        teams,
        snapshot_schedules,
        events,
        limits,
        defaults,
        leases,
        backup,
        tablestore,
        tablestore_times,
        undelete,
        trash_interval_minutes,
        empty_trash,
        trash_checkpoint_interval_minutes,
        access_time_precision_milliseconds,
        audit_log,
        log_level,
        raft,
        node_loss_grace_seconds,
        continue_from,
    } = kept::complete(&cluster.spec, &mut upgrade_record.fields)?;

    let (replicas, observers, read_replicas) = check_counts(replicas, observers, read_replicas)?;
    let ObserverReads { max_wait_milliseconds, auto_msync_period_milliseconds } = observer_reads;
    if auto_msync_period_milliseconds < -1 {
        return Err(Invalid::field(
            "spec.observerReads.autoMsyncPeriodMilliseconds",
            "must be -1 (off), 0 (before every read) or a number of milliseconds",
        ));
    }
    check_raft(&raft)?;
    resources::check("spec.resources", &resources)?;
    let continue_from = continue_from
        .map(|id| id.parse::<NodeId>())
        .transpose()
        .map_err(|error| Invalid::field("spec.continueFrom", error))?;
    let (raise_after, pin) = check_format_version(format_version.unwrap_or_default())?;
    let image = image.unwrap_or_else(|| config.image.clone());
    if let Err(error) = tracing_subscriber::EnvFilter::builder().parse(&log_level) {
        return Err(Invalid::field(
            "spec.logLevel",
            format!("{error}: use for example info or info,metafs_consensus=debug"),
        ));
    }
    let declared_security = security::validate(
        security.unwrap_or_default(),
        (&namespace, &name),
        &access,
        data_nodes.is_some(),
    )?;
    external.iter().try_for_each(|spec| external::check(spec, &declared_security, &access))?;
    let datanodes = data_nodes
        .map(|own| ValidatedDataNodes::new(&name, own, &declared_security))
        .transpose()?;
    if let Some(own) = &datanodes {
        own.add_balancer_user(&declared_security, &teams, &mut permissions)?;
    }
    let storage_bytes = quantity::value(&storage.size)?;
    let nameservice = nameservice.unwrap_or_else(|| name.clone());
    let backup = backup::declared(backup, tablestore, tablestore_times)?
        .map(|declared| ValidatedBackup::new(declared, &namespace, &name, &uid))
        .transpose()?;
    let mut settings = settings::SettingsSpec {
        generation: settings::generation(created.0.as_second(), generation),
        nameservice: &nameservice,
        move_in: move_in.unwrap_or(false),
        observers: settings::observer_names(&name, replicas, observers, read_replicas),
        observer_wait_ms: max_wait_milliseconds,
        managed_by: format!("MetadataCluster {namespace}/{name}"),
        permissions,
        limits,
        defaults,
        leases,
        trash_interval_minutes,
        empty_trash,
        trash_checkpoint_interval_minutes,
        access_time_precision_milliseconds,
        audit_log,
        backup: backup.as_ref().map(|backup| backup.settings.clone()),
        undelete,
        events,
    }
    .into_settings()?;
    teams::add_to(&mut settings, &teams, &declared_security, &mut upgrade_record)?;
    schedules::add_to(&mut settings, snapshot_schedules)?;
    let may_expose = declared_security.authenticates()
        || external.as_ref().is_some_and(|spec| spec.allow_unauthenticated == Some(true));
    let templates = templates::validate(
        templates,
        &name,
        &access,
        may_expose,
        config.allow_privileged_templates,
    )?;
    Ok(ValidatedCluster {
        name,
        namespace,
        uid,
        generation,
        owner,
        secret_owner: None,
        replicas,
        observers,
        read_replicas,
        datanodes,
        auto_msync_period_ms: auto_msync_period_milliseconds,
        nameservice,
        declared_image: image.clone(),
        image,
        image_pull_policy,
        image_pull_secrets,
        raise_after,
        pin,
        upgrade_record,
        new_volume_size: storage.size.clone(),
        storage,
        storage_bytes,
        volume_retention,
        resources,
        scheduling,
        templates,
        paused,
        repairs_while_paused: false,
        rejection: None,
        skip_dry_run: cluster.annotations().contains_key(metafs_crds::SKIP_DRY_RUN_ANNOTATION),
        accepts_defaults: cluster
            .annotations()
            .contains_key(metafs_crds::ACCEPT_DEFAULTS_ANNOTATION),
        raft,
        log_level,
        node_loss_grace: Duration::from_secs(node_loss_grace_seconds.into()),
        continue_from,
        access,
        external,
        endpoints: Vec::new(),
        relay_contents: relay_contents.unwrap_or(false),
        allow_key_in_clear: allow_key_in_clear.unwrap_or(false),
        declared_security,
        security: SecurityState::default(),
        operator_namespace: config.namespace.clone(),
        assigned_user_ids: config.assigned_user_ids,
        datanode_metrics: config.datanode_metrics,
        installation: config.installation.clone(),
        cluster_domain: config.cluster_domain.clone(),
        settings,
        keeps_credentials: backup.is_some() && only_copies::keeps_credentials(cluster),
        backup,
        restore_roles: cluster.annotations().contains_key(metafs_crds::RESTORE_ROLES_ANNOTATION),
    })
}

fn check_name(name: &str) -> Result<(), Invalid> {
    if name.len() > 40 || !name.starts_with(|c: char| c.is_ascii_lowercase()) || name.contains('.')
    {
        return Err(Invalid::field(
            "metadata.name",
            "use at most 40 lower-case letters, digits and '-', beginning with a letter",
        ));
    }
    if NAME_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)) {
        return Err(Invalid::field(
            "metadata.name",
            "must not end in -members, -active, -observers, -read or -datanode: an object of \
             another MetadataCluster may have this name",
        ));
    }
    Ok(())
}

fn check_counts(
    replicas: i32,
    observers: i32,
    read_replicas: i32,
) -> Result<(u32, u32, u32), Invalid> {
    let voters = match u32::try_from(replicas) {
        Ok(n) if n % 2 == 1 && n <= 9 => n,
        _ => {
            let message = format!("must be 1, 3, 5, 7 or 9, not {replicas}");
            return Err(Invalid::field("spec.replicas", message));
        }
    };
    let observers = match u32::try_from(observers) {
        Ok(n) if n == 0 || n + 2 <= voters => n,
        _ => {
            let message = format!("must be 0 to spec.replicas - 2, not {observers}");
            return Err(Invalid::field("spec.observers", message));
        }
    };
    let read_replicas = match u32::try_from(read_replicas) {
        Ok(n) if n <= MAX_READ_REPLICAS => n,
        _ => {
            let message = format!("must be 0 to {MAX_READ_REPLICAS}, not {read_replicas}");
            return Err(Invalid::field("spec.readReplicas", message));
        }
    };
    Ok((voters, observers, read_replicas))
}

fn check_format_version(spec: FormatVersion) -> Result<(Duration, Option<Format>), Invalid> {
    let FormatVersion { raise_after_seconds, pin } = spec;
    let pin = pin.filter(|pin| *pin != 0).map(Format);
    if pin.is_some_and(|pin| pin < Format::OLDEST) {
        let message = format!("must be 0 (no pin) or at least {}", Format::OLDEST);
        return Err(Invalid::field("spec.formatVersion.pin", message));
    }
    let seconds = raise_after_seconds.unwrap_or(FormatVersion::DEFAULT_RAISE_AFTER_SECONDS);
    Ok((Duration::from_secs(seconds.into()), pin))
}

fn check_raft(raft: &Raft) -> Result<(), Invalid> {
    if raft.election_min_ms < 3 * raft.heartbeat_ms {
        let message = "must be at least three times heartbeatMs";
        return Err(Invalid::field("spec.raft.electionMinMs", message));
    }
    if raft.election_max_ms <= raft.election_min_ms {
        let message = "must be greater than electionMinMs";
        return Err(Invalid::field("spec.raft.electionMaxMs", message));
    }
    Ok(())
}
