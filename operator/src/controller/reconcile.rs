//! Reconciles the MetadataClusters. [`crate`] describes the steps.
//!
//! An invalid resource gets a condition with the error, and does not affect the others.

use std::sync::Arc;
use std::time::{Duration, Instant};

use k8s_openapi::jiff::Timestamp;
use kube::runtime::controller::Action;
use kube::{Api, Resource, ResourceExt};
use metafs_crds::{MetadataCluster, OPERATOR_ANNOTATION, condition};
use tracing::{debug, info, warn};

use super::acceptance::spec_in_force;
use super::context::Context;
use super::security::reconcile_secrets;
use super::status_writer::{StatusWriter, untyped_resources};
use super::{anchor, deletion, last_drain, namespace_deletion, stop};
use crate::apply::{self, AppliedObjects, resize};
use crate::build::PodCounts;
use crate::decide::{DataNodeStep, Decision, Housekeeping, Reason, Step, decide, format};
use crate::error::{Error, ErrorContext};
use crate::execute::{
    StepContext, apply_budgets, execute, execute_housekeeping, retain_deleted, retain_unscheduled,
    run_balancer,
};
use crate::fetch::{self, FetchedObjects, fetch};
use crate::finalize::{self, Progress};
use crate::installation::{self, Manager};
use crate::metrics::ClusterLabels;
use crate::observe::{AdminClients, observe};
use crate::status::condition::ConditionValue;
use crate::status::failures::Attempt;
use crate::status::{self, Blockers};
use crate::triggers::{Counts, GuardedCluster, PolledLeader, WatchTargets};
use crate::validate::invalid::Invalid;
use crate::validate::{ValidatedCluster, default_prefix, fallback};
use crate::view::View;
use crate::view::backup::TriggerState;
use crate::{build, events, locality};

/// Timeout for a reconcile. Steps and requests to servers have shorter ones.
const RECONCILE_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for polling the leader between two reconciles.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay after a step, to observe its effect.
const AFTER_STEP: Duration = Duration::from_secs(1);
/// Delay while the cluster is not ready. Not every change triggers a reconcile.
const WHILE_UNREADY: Duration = Duration::from_secs(3);
/// Longest delay after a failed reconcile.
const MAX_BACKOFF: Duration = Duration::from_secs(120);
/// Failed reconciles in a row after which the status reports the next error.
const QUIET_FAILURES: u32 = 2;
/// Reason of that report.
const RECONCILE_FAILED: &str = "ReconcileFailed";
/// Timeout for that report.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time between two events about another operator that manages the resource. Kubernetes keeps
/// events for an hour.
const EVENT_INTERVAL: Duration = Duration::from_secs(50 * 60);

pub async fn reconcile(
    object: Arc<GuardedCluster>,
    context: Arc<Context>,
) -> Result<Action, Error> {
    let start = Instant::now();
    let labels = labels_of(&object);
    let reconcile = Box::pin(reconcile_resource(&labels, &context));
    let result = match tokio::time::timeout(RECONCILE_TIMEOUT, reconcile).await {
        Ok(result) => result,
        Err(_) => Err(Error::Timeout(RECONCILE_TIMEOUT)),
    };
    context.metrics.record_reconcile(result.is_ok(), start.elapsed());
    if let Err(error) = &result {
        let report = Box::pin(report_failure(&labels, &context, error));
        if let Ok(Err(error)) = tokio::time::timeout(REPORT_TIMEOUT, report).await {
            debug!(cluster = object.name_any(), %error, "the failure is not in the status");
        }
    }
    result
}

fn keeps_failing(context: &Context, labels: &ClusterLabels) -> bool {
    context.with_history(labels, |history| history.failures >= QUIET_FAILURES)
}

/// Reports a repeated error, because the last status may say Ready and is no longer checked.
async fn report_failure(
    labels: &ClusterLabels,
    context: &Context,
    error: &Error,
) -> Result<(), Error> {
    if !keeps_failing(context, labels) {
        return Ok(());
    }
    let object = read_resource(context, labels).await?;
    let Some(Ok(resource)) = object.as_ref().map(|object| &object.0) else { return Ok(()) };
    if resource.annotations().get(OPERATOR_ANNOTATION) != Some(&context.settings.installation) {
        return Ok(());
    }
    let (previous, reference) = (resource.status.as_ref(), resource.object_ref(&()));
    // Each write triggers a reconcile, so errors with changing texts would never back off.
    let stalled = ConditionValue::last(previous, condition::STALLED);
    let written = context.with_history(labels, |history| history.status_written);
    if stalled.is_some_and(|last| last.reason == RECONCILE_FAILED)
        && written.is_some_and(|time| time.elapsed() < context.settings.poll)
    {
        return Ok(());
    }
    let generation = resource.meta().generation.unwrap_or_default();
    let message = format!(
        "The operator fails repeatedly, so the rest of this status may be out of date: {}",
        error.user_message()
    );
    let status = status::stalled(generation, RECONCILE_FAILED, message, previous, Timestamp::now());
    StatusWriter { context, labels, reference, previous }.write(&status).await.map(drop)
}

/// Handles a failed reconcile: logs the error, and retries with an increasing delay.
pub fn on_error(object: Arc<GuardedCluster>, error: &Error, context: Arc<Context>) -> Action {
    let labels = labels_of(&object);
    let failures = context.with_history(&labels, |history| {
        history.failures = history.failures.saturating_add(1);
        history.failures
    });
    let delay = Duration::from_secs(1 << failures.min(7)).min(MAX_BACKOFF);
    let ClusterLabels { namespace, name } = labels;
    warn!(cluster = name, namespace, %error, failures, ?delay, "reconcile failed; retrying");
    Action::requeue(delay)
}

fn labels_of(object: &GuardedCluster) -> ClusterLabels {
    ClusterLabels { namespace: object.namespace().unwrap_or_default(), name: object.name_any() }
}

/// Reconciles a resource, unless another installation manages it. Handles invalid and deleted
/// resources.
async fn reconcile_resource(labels: &ClusterLabels, context: &Context) -> Result<Action, Error> {
    let object = read_resource(context, labels).await?;
    let Some(object) = object.as_deref() else {
        context.forget(labels);
        return Ok(Action::await_change());
    };
    let installation = &context.settings.installation;
    let manager = installation::manager(&context.client, object, installation).await?;
    if let Manager::OtherInstallation(other) = &manager {
        return Ok(leave_alone(context, labels, object, other).await);
    }
    let resource = match &object.0 {
        Ok(resource) => resource,
        Err(invalid) => {
            return Box::pin(reconcile_unreadable(context, labels, object, &invalid.error)).await;
        }
    };
    if resource.meta().deletion_timestamp.is_some() {
        return Ok(match Box::pin(deletion::reconcile(context, resource)).await? {
            Progress::Waiting => Action::requeue(AFTER_STEP),
            Progress::Done => {
                context.forget(labels);
                Action::await_change()
            }
        });
    }
    if manager == Manager::Unassigned {
        installation::assign(&context.client, resource, installation).await?;
        // This change triggers the next reconcile.
        return Ok(Action::await_change());
    }
    Box::pin(reconcile_cluster(context, labels, resource, None)).await
}

/// Asks the API server, because the watch may not have reported the last write of the status yet.
/// That status records a stop, and the events are the differences from it.
async fn read_resource(
    context: &Context,
    ClusterLabels { namespace, name }: &ClusterLabels,
) -> Result<Option<Box<GuardedCluster>>, Error> {
    let resources = Api::<GuardedCluster>::namespaced(context.client.clone(), namespace);
    let resource = Box::pin(resources.get_opt(name)).await;
    Ok(resource.context(|| format!("reading MetadataCluster {name}"))?.map(Box::new))
}

/// Takes the steps that [`crate`] describes. Their futures are boxed, because they hold whole
/// Kubernetes objects, and would overflow the stack of an unoptimised build.
async fn reconcile_cluster(
    context: &Context,
    labels: &ClusterLabels,
    resource: &MetadataCluster,
    unreadable: Option<Invalid>,
) -> Result<Action, Error> {
    if stop::is_requested(resource) {
        let stop = Box::pin(stop::reconcile(context, labels, resource, unreadable.as_ref()));
        if let Some(action) = stop.await? {
            return Ok(action);
        }
    }
    let client = &context.client;
    let previous = resource.status.as_ref();
    let reference = resource.object_ref(&());
    let writer = StatusWriter { context, labels, reference, previous };

    let record = fetch::upgrade::record(client, &labels.namespace, &labels.name).await?;
    let mut cluster = match Box::pin(spec_in_force(context, resource, unreadable, &record)).await? {
        Ok(cluster) => cluster,
        Err(error) => {
            let generation = resource.meta().generation.unwrap_or_default();
            let now = Timestamp::now();
            writer.write(&status::invalid_spec(generation, error, previous, now)).await?;
            return Ok(Action::await_change());
        }
    };
    cluster.anchor = Box::pin(anchor::reconcile(client, resource, &cluster)).await?;
    if finalize::ensure_finalizer(client, resource).await? {
        // This change triggers the next reconcile.
        return Ok(Action::await_change());
    }

    let mut fetched =
        Box::pin(fetch(client, &cluster.namespace, &cluster.name, cluster.credentials_secret()))
            .await?;
    Box::pin(namespace_deletion::catch_up(context, &cluster.namespace, &fetched)).await;
    if let Some(Decision { reason, message, .. }) = format::too_new(fetched.lock) {
        let (generation, now) = (cluster.generation, Timestamp::now());
        writer.write(&status::stalled(generation, reason.as_str(), message, previous, now)).await?;
        context.triggers.forget(labels);
        context.locality.inform(labels, None);
        return Ok(Action::requeue(context.settings.poll));
    }
    fetched.datanodes = Box::pin(fetch::datanodes::fetch(client, &cluster)).await?;
    let released = fetch::released_volumes::fetch(client, &cluster, &fetched.datanodes, previous);
    fetched.datanodes.released_volumes = Box::pin(released).await?;
    fetched.workers = Box::pin(fetch::workers::fetch(client, &cluster)).await?;
    let pods = [&fetched.pods[..], &fetched.datanodes.pods];
    fetched.external = Box::pin(fetch::external::fetch(client, &cluster, pods)).await?;
    retain_deleted(client, &cluster, &mut fetched.datanodes).await;
    Box::pin(retain_unscheduled(client, &cluster, &fetched)).await;
    Box::pin(writer.report_no_volumes(&fetched)).await;
    add_existing_state(&mut cluster, &fetched);
    let (generation, now) = (cluster.generation, Timestamp::now());
    let stalled = match Box::pin(reconcile_secrets(context, &mut cluster, &mut fetched)).await {
        Ok(None) => None,
        Ok(Some(problem)) => Some(status::security_refused(generation, problem, previous, now)),
        // Without its Secrets, a server cannot start, and the operator cannot ask it anything.
        Err(error) if error.is_permanent() => {
            Some(status::secret_rejected(generation, error.user_message(), previous, now))
        }
        Err(error) => return Err(error),
    };
    if let Some(status) = stalled {
        writer.write(&status).await?;
        return Ok(Action::requeue(context.settings.poll));
    }
    // The certificates have needed the hosts, and the ports depend on the accepted security.
    cluster.endpoints = build::external::endpoints(&cluster, &fetched);
    let mut has_failed = false;
    let applied = if cluster.paused {
        // A pin must outlast a rollback during the pause too.
        let is_valid = cluster.rejection.iter().all(|why| why.reason == Reason::PodStuck.as_str());
        if cluster.upgrade_record != record && is_valid {
            context.applier.ensure(&build::upgrade::record(&cluster, &cluster.image)).await?;
        }
        AppliedObjects::unchanged(&cluster, &fetched)
    } else {
        if build::external::is_closed(&cluster, &fetched) {
            cluster.templates.services.external_ips.clear();
        }
        let objects = build::objects(&cluster, PodCounts::new(&cluster, &fetched))?;
        match Box::pin(apply::apply(&context.applier, &cluster, &fetched, &objects)).await {
            // The labels, the status and repairs do not need the object that fails.
            Err(error) if keeps_failing(context, labels) => {
                has_failed = true;
                let object_error = Some(error.user_message());
                AppliedObjects { object_error, ..AppliedObjects::unchanged(&cluster, &fetched) }
            }
            other => other?,
        }
    };

    let admin = AdminClients::new(&cluster, &fetched);
    let last_format = previous.and_then(|status| status.format_version.as_ref());
    let view = Box::pin(observe(client, &cluster, &fetched, &applied, &admin, last_format)).await?;
    if let Some(prefix) = default_prefix::correction(&cluster, &view) {
        default_prefix::remember(&mut cluster.upgrade_record, prefix);
        context.applier.ensure(&build::upgrade::record(&cluster, &cluster.image)).await?;
        return Ok(Action::requeue(AFTER_STEP));
    }
    context.locality.inform(labels, locality::Audience::of(&cluster, &view, &admin));
    let decision = decide(&view);
    debug!(cluster = cluster.name, namespace = cluster.namespace, ?decision, "decided");
    let step_context =
        StepContext { client, cluster: &cluster, fetched: &fetched, view: &view, admin: &admin };
    let mut blockers =
        Box::pin(execute_decision(context, resource, step_context, &applied, &decision)).await;
    Box::pin(last_drain::cancel_inherited(step_context)).await;
    blockers.lasting_error = lasting_error(context, labels, resource, &decision, &blockers);

    let now = Timestamp::now();
    let status = status::status(&cluster, &view, &decision, &blockers, previous, now);
    let shown = if writer.write(&status).await? { Some(&status) } else { previous };
    let shown_counts = shown.map(Counts::shown).unwrap_or_default();
    if !has_failed {
        context.with_history(labels, |history| history.failures = 0);
    }
    context.triggers.watch(labels, watch_targets(&cluster, &view, &admin, shown_counts));
    let delay = requeue_delay(step_context, &decision, &blockers, context.settings.poll);
    Ok(Action::requeue(delay))
}

/// Completes the validated spec with values that depend on existing objects.
fn add_existing_state(cluster: &mut ValidatedCluster, fetched: &FetchedObjects) {
    cluster.image = build::upgrade::template_image(cluster, fetched);
    cluster.secret_owner = fetched.secret.as_ref().and_then(|secret| secret.owner_ref(&()));
    fetched.datanodes.add_pools_to(cluster);
    cluster.endpoints = build::external::endpoints(cluster, fetched);
    cluster.new_volume_size = resize::new_volume_size(cluster, &fetched.claims);
    if let Some(mut backup) = cluster.settings.backup() {
        backup.stands_in_for = fetched.record().stands_in_for;
        cluster.settings.set_backup(Some(backup));
    }
}

/// Executes housekeeping and, unless something forbids it, the step.
async fn execute_decision(
    context: &Context,
    resource: &MetadataCluster,
    step_context: StepContext<'_>,
    applied: &AppliedObjects,
    decision: &Decision,
) -> Blockers {
    let budgets = Box::pin(apply_budgets(&context.applier, step_context)).await;
    let balancer_error = Box::pin(run_balancer(step_context, decision)).await;
    let tasks = execute_housekeeping(step_context, &decision.housekeeping).await;
    let mut blockers = Blockers {
        object_error: applied.object_error.clone().or(budgets.rejection),
        resize_error: applied.resize_error.clone(),
        datanode_resize_error: applied.datanode_resize_error.clone(),
        step_error: None,
        task_error: budgets.other.or(tasks.other),
        lasting_error: None,
        balancer_error,
        settings_error: tasks.rejection,
        credentials_error: applied.credentials_error.clone(),
        datanodes_wait: applied.datanodes_wait.clone(),
    };
    let StepContext { cluster, view, .. } = step_context;
    let Some(step) = decision.step.as_ref().filter(|step| may_take(cluster, step)) else {
        return blockers;
    };
    // While a StatefulSet is being replaced, the present pod template is unknown.
    if applied.replacing_set || applied.voter_set.is_none() {
        return blockers;
    }
    // If an object is rejected, the pod template may be wrong.
    if blockers.object_error.is_some() && decision.relies_on_templates(view) {
        return blockers;
    }
    let ValidatedCluster { name, namespace, .. } = cluster;
    info!(cluster = name, namespace, reason = decision.reason.as_str(), "{}", decision.message);
    match execute(step_context, step).await {
        Ok(events) => {
            context.metrics.record_step();
            events::publish(&context.recorder, &resource.object_ref(&()), &events).await;
        }
        Err(error) => {
            warn!(cluster = name, namespace, ?step, %error, "the step failed; retrying");
            blockers.step_error = Some(error.user_message());
        }
    }
    blockers
}

/// Records the failures of this reconcile, and returns the error of one that lasts.
fn lasting_error(
    context: &Context,
    labels: &ClusterLabels,
    resource: &MetadataCluster,
    decision: &Decision,
    blockers: &Blockers,
) -> Option<String> {
    let step = match blockers.step_error.as_deref() {
        Some(error) => Attempt::Failed(error),
        None if decision.step.is_some() || decision.reason == Reason::Ready => Attempt::Done,
        None => Attempt::Postponed,
    };
    let tasks = blockers.task_error.as_deref().map_or(Attempt::Done, Attempt::Failed);
    let generation = resource.meta().generation.unwrap_or_default();
    let (previous, now) = (resource.status.as_ref(), Instant::now());
    context.with_history(labels, |history| {
        let of_tasks = history.task_failures.record(tasks, generation, previous, now);
        history.step_failures.record(step, generation, previous, now).or(of_tasks)
    })
}

fn may_take(cluster: &ValidatedCluster, step: &Step) -> bool {
    match step {
        _ if cluster.paused => cluster.repairs_while_paused && step.is_repair(),
        // A raise cannot be undone, and the refused spec may have a pin.
        Step::RaiseFormat { .. } => cluster.rejection.is_none(),
        // The refused spec may put these DataNodes back. A failed trial refuses no such field.
        Step::DataNodes(DataNodeStep::Shrink { .. } | DataNodeStep::DeleteVolumes { .. }) => {
            cluster.rejection.iter().all(|why| why.reason == Reason::PodStuck.as_str())
        }
        _ => true,
    }
}

/// Returns the delay until the next reconcile if nothing triggers it before.
fn requeue_delay(
    step_context: StepContext<'_>,
    decision: &Decision,
    blockers: &Blockers,
    poll: Duration,
) -> Duration {
    let StepContext { cluster, fetched, view, .. } = step_context;
    let are_workers_changing = match &view.workers {
        Some(workers) => {
            !workers.is_rolled_out
                || workers.pods.len() != workers.wanted
                || workers.error.is_some()
        }
        None => fetched.workers.deployment.is_some(),
    };
    let is_rejected = blockers.object_error.is_some();
    match decision {
        _ if cluster.paused && !cluster.repairs_while_paused => poll,
        Decision { step: Some(step), .. } if !may_take(cluster, step) => poll,
        Decision { step: None, reason: Reason::Ready, .. } if cluster.paused => poll,
        _ if fetched.voter_set.is_none() && is_rejected => poll,
        _ if fetched.voter_set.is_none() => AFTER_STEP,
        Decision { step: Some(_), .. } if is_rejected && decision.relies_on_templates(view) => poll,
        Decision { step: Some(_), .. } if blockers.step_error.is_none() => AFTER_STEP,
        _ if blockers.settings_error.is_some() || blockers.task_error.is_some() => {
            WHILE_UNREADY.min(poll)
        }
        // Some conditions are Unknown until the leader has applied the settings.
        Decision { housekeeping, .. } if housekeeping.contains(&Housekeeping::PutSettings) => {
            AFTER_STEP
        }
        _ if view
            .external
            .as_ref()
            .is_some_and(|own| own.lacks_admin || !own.behind.is_empty()) =>
        {
            WHILE_UNREADY.min(poll)
        }
        _ if status::teams::is_pending(cluster, view) => WHILE_UNREADY.min(poll),
        // Deployments are not watched, so that clusters without workers need no right to them.
        _ if are_workers_changing => WHILE_UNREADY.min(poll),
        Decision { reason: Reason::Ready, .. } => poll,
        _ => WHILE_UNREADY.min(poll),
    }
}

/// Returns what to watch until the next reconcile.
fn watch_targets(
    cluster: &ValidatedCluster,
    view: &View,
    admin: &AdminClients,
    shown_counts: Counts,
) -> WatchTargets {
    let leader = view.leader().and_then(|leader| {
        let client = admin.client(&leader.member.name, POLL_TIMEOUT).ok()??;
        Some(PolledLeader { client, last_state: TriggerState::new(leader.status), shown_counts })
    });
    WatchTargets { secret: cluster.credentials_secret().map(str::to_owned), leader }
}

/// Skips a resource that another installation manages. An event reports it every 50 minutes,
/// because that installation may not exist any more.
async fn leave_alone(
    context: &Context,
    labels: &ClusterLabels,
    object: &GuardedCluster,
    other: &str,
) -> Action {
    context.metrics.set_ready(labels, None);
    context.triggers.forget(labels);
    context.locality.inform(labels, None);
    let is_due = context.with_history(labels, |history| {
        let last = history.other_manager_reported;
        let is_due = last.is_none_or(|last| last.elapsed() >= EVENT_INTERVAL);
        if is_due {
            history.other_manager_reported = Some(Instant::now());
        }
        is_due
    });
    if is_due {
        let ClusterLabels { namespace, name } = labels;
        let event = installation::other_manager_event(name, &context.settings.installation, other);
        info!(cluster = name, namespace, reason = event.reason, "{}", event.message);
        events::publish(&context.recorder, &object.object_ref(&()), &[event]).await;
    }
    Action::requeue(EVENT_INTERVAL)
}

/// Reconciles a resource that does not match the present schema like one with an invalid spec.
async fn reconcile_unreadable(
    context: &Context,
    labels: &ClusterLabels,
    object: &GuardedCluster,
    error: &str,
) -> Result<Action, Error> {
    let raw = untyped_resources(context, &labels.namespace).get_opt(&labels.name).await;
    let Some(raw) = raw.context(|| format!("reading MetadataCluster {}", labels.name))? else {
        return Ok(Action::await_change());
    };
    let resource = MetadataCluster {
        metadata: object.meta().clone(),
        spec: fallback::readable_part(&raw.data["spec"]),
        status: serde_json::from_value(raw.data["status"].clone()).ok(),
    };
    let invalid = Invalid::field("spec", error);
    if resource.meta().deletion_timestamp.is_none() {
        return Box::pin(reconcile_cluster(context, labels, &resource, Some(invalid))).await;
    }
    let (previous, reference) = (resource.status.as_ref(), object.object_ref(&()));
    let generation = object.meta().generation.unwrap_or_default();
    let status = status::invalid_spec(generation, &invalid, previous, Timestamp::now());
    StatusWriter { context, labels, reference, previous }.write(&status).await?;
    Ok(Action::await_change())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_api::FakeApi;
    use crate::validate::tests::{config, resource};
    use k8s_openapi::api::core::v1::ConfigMap;
    use metafs_crds::{MetadataClusterSpec, MetadataClusterStatus};
    use serde_json::json;

    #[tokio::test]
    async fn a_resource_that_becomes_unreadable_gets_a_condition() {
        let api = FakeApi::default();
        let context = Context::new(api.client(), config(), Arc::default(), Arc::default(), None);
        let mut resource = resource(MetadataClusterSpec::default());
        resource.annotations_mut().insert(OPERATOR_ANNOTATION.into(), config().installation);
        let mut resource = serde_json::to_value(resource).unwrap();
        resource["status"] = json!({
            "leader": "demo-1",
            "conditions": [{
                "type": "Ready", "status": "True", "reason": "Ready", "message": "",
                "lastTransitionTime": "2026-01-01T00:00:00Z",
            }],
        });
        resource["spec"]["replicas"] = "three".into();
        api.put::<MetadataCluster>(&resource);
        let resource: GuardedCluster = serde_json::from_value(resource).unwrap();
        // The previous reconcile was successful, and wrote the status a moment ago.
        let written = Some(Instant::now());
        context.with_history(&labels_of(&resource), |history| history.status_written = written);

        reconcile_resource(&labels_of(&resource), &context).await.unwrap();
        let status = api.get::<MetadataCluster>("demo")["status"].take();
        let status: MetadataClusterStatus = serde_json::from_value(status).unwrap();
        let ready = status.conditions.iter().find(|c| c.type_ == condition::READY).unwrap();
        assert_eq!((ready.status.as_str(), ready.reason.as_str()), ("False", "InvalidSpec"));
        assert!(ready.message.contains("three"), "{}", ready.message);
        assert_eq!(status.leader.as_deref(), Some("demo-1"));
        assert!(api.writes().contains(&"POST events".to_owned()));
    }

    #[tokio::test]
    async fn a_watch_that_lags_behind_the_status_repeats_no_event() {
        let api = FakeApi::default();
        let context =
            Arc::new(Context::new(api.client(), config(), Arc::default(), Arc::default(), None));
        let mut resource = resource(MetadataClusterSpec { replicas: -1, ..Default::default() });
        resource.annotations_mut().insert(OPERATOR_ANNOTATION.into(), config().installation);
        api.put::<MetadataCluster>(&resource);
        let watched: Arc<GuardedCluster> =
            Arc::new(serde_json::from_value(json!(resource)).unwrap());

        reconcile(watched.clone(), context.clone()).await.unwrap();
        assert!(api.writes().contains(&"POST events".to_owned()));
        reconcile(watched, context).await.unwrap();
        assert_eq!(api.writes(), Vec::<String>::new());
    }

    #[tokio::test]
    async fn the_third_failure_in_a_row_is_in_the_status() {
        // The first object is read before all others, and the second one when it is applied.
        for (name, reason) in [("demo-upgrade", RECONCILE_FAILED), ("demo-config", "ObjectRefused")]
        {
            let api = FakeApi::default();
            let context = Arc::new(Context::new(
                api.client(),
                config(),
                Arc::default(),
                Arc::default(),
                None,
            ));
            let mut resource = resource(MetadataClusterSpec::default());
            resource.annotations_mut().insert(OPERATOR_ANNOTATION.into(), config().installation);
            api.put::<MetadataCluster>(&resource);
            api.put::<ConfigMap>(&json!({ "metadata": { "name": name }, "data": "unreadable" }));
            let object: GuardedCluster = serde_json::from_value(json!(resource)).unwrap();
            let object = Arc::new(object);
            for expected in [None, None, Some(reason), Some(reason)] {
                if let Err(error) = reconcile(object.clone(), context.clone()).await {
                    let _ = on_error(object.clone(), &error, context.clone());
                }
                let ready = &api.get::<MetadataCluster>("demo")["status"]["conditions"][0];
                assert_eq!(ready["reason"].as_str(), expected, "{ready}");
            }
        }
    }

    #[tokio::test]
    async fn the_storage_can_be_corrected_before_the_first_reconcile_has_ended() {
        let api = FakeApi::default();
        let context = Context::new(api.client(), config(), Arc::default(), Arc::default(), None);
        let mut resource = resource(MetadataClusterSpec::default());
        resource.annotations_mut().insert(OPERATOR_ANNOTATION.into(), config().installation);
        api.put::<MetadataCluster>(&resource);
        api.put::<ConfigMap>(&json!({ "metadata": { "name": "demo-config" }, "data": "wrong" }));
        let object: GuardedCluster = serde_json::from_value(json!(resource)).unwrap();
        let error = Box::pin(reconcile_resource(&labels_of(&object), &context)).await.unwrap_err();
        assert!(error.to_string().contains("demo-config"), "{error}");
        assert_eq!(api.get::<MetadataCluster>("demo")["status"]["storageSize"], "0");
    }
}
