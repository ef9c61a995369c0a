//! Asks the servers what is wrong with their security, and which files they have loaded.

use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use k8s_openapi::jiff::fmt::rfc2822::DateTimeParser;
use kube::ResourceExt;
use metafs_admin_api::{ClusterKey, Credentials, SecurityProblem, SecurityReason};

use super::admin::{AdminClients, STATUS_TIMEOUT};
use crate::build::security::pods::{authentication, server_hash};
use crate::convert::truncate;
use crate::fetch::FetchedObjects;
use crate::names;
use crate::security_state::Problem;
use crate::validate::ValidatedCluster;
use crate::view::MemberView;
use crate::view::security::SecurityView;

/// What Kerberos tolerates by default.
const MAX_SKEW: Duration = Duration::from_secs(300);
const MAX_ANSWER_BYTES: u64 = 64 << 10;

/// A problem that keeps a server from starting also becomes the start error of its pod.
pub async fn observe(
    cluster: &ValidatedCluster,
    fetched: &FetchedObjects,
    admin: &AdminClients,
    members: &mut [MemberView],
) -> SecurityView {
    let problems = join_all(members.iter_mut().map(|member| async move {
        let pod = fetched.pods.iter().find(|pod| pod.name_any() == member.name)?;
        pod.annotations().get(names::SECURITY_HASH)?;
        // Each pod that is gone would cost a timeout.
        let is_there = member.server.is_some() || !member.node_is_gone();
        let pod = member.pod.as_mut().filter(|pod| is_there && pod.running && !pod.terminating)?;
        let mut problems = request_problems(admin.host(&member.name)?).await?;
        // They move with the leadership, and would stop a rollout. The health reports them.
        problems.retain(|problem| !problem.reason.is_about_ranger());
        problems.extend(admin.tls_error(&member.name).map(|error| SecurityProblem {
            reason: SecurityReason::CertificateInvalid,
            message: format!("the operator reaches the server only without TLS ({error})"),
            blocking: false,
        }));
        let worst =
            problems.into_iter().min_by_key(|problem| (!problem.blocking, problem.reason))?;
        let message = truncate(&worst.message, 1000);
        if worst.blocking {
            pod.start_error = Some(message.clone());
        }
        Some((member.name.clone(), Problem { reason: worst.reason.name(), message }))
    }));
    let problems = problems.await.into_iter().flatten().collect();

    let (method, hash) = (authentication(&cluster.security.spec), server_hash(cluster));
    let lacks =
        |pod: &Pod, key, value: &Option<String>| pod.annotations().get(key) != value.as_ref();
    let pods = fetched.pods.iter().chain(&fetched.datanodes.pods);
    let others = pods.filter(|pod| lacks(pod, names::AUTHENTICATION, &method));
    SecurityView {
        spec_problem: cluster.security.problem.clone(),
        problems,
        is_rolling: others.clone().count() > 0
            || fetched.pods.iter().any(|pod| lacks(pod, names::SECURITY_HASH, &hash)),
        other_authentication: others.map(ResourceExt::name_any).collect(),
    }
}

/// The health port answers even if the certificate is wrong. `None`: it does not answer.
async fn request_problems(host: &str) -> Option<Vec<SecurityProblem>> {
    let http = metafs_tls::http_client().no_proxy();
    let http = http.redirect(reqwest::redirect::Policy::none()).timeout(STATUS_TIMEOUT);
    let url = format!("http://{host}:{}/security", names::HEALTH_PORT);
    let response = http.build().ok()?.get(url).send().await.ok()?;
    response.content_length().filter(|length| *length <= MAX_ANSWER_BYTES)?;
    let date = response.headers().get(reqwest::header::DATE);
    let skew = date.and_then(|date| clock_skew(date.as_bytes(), Timestamp::now()));
    let problems: Vec<SecurityProblem> = response.json().await.ok()?;
    Some(skew.into_iter().chain(problems).collect())
}

fn clock_skew(http_date: &[u8], now: Timestamp) -> Option<SecurityProblem> {
    let skew = DateTimeParser::new().parse_timestamp(http_date).ok()?.duration_since(now);
    let direction = if skew.is_positive() { "ahead of" } else { "behind" };
    (skew.unsigned_abs() > MAX_SKEW).then(|| SecurityProblem {
        reason: SecurityReason::ClockSkew,
        message: format!("its clock is more than five minutes {direction} the operator's"),
        blocking: false,
    })
}

/// Whether a change of the key or the authority has taken a step that the servers have loaded.
pub async fn is_step_delivered(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> bool {
    let mut secrets = fetched.secret.iter().chain(fetched.security.values());
    if !secrets.any(|secret| secret.annotations().contains_key(names::LAST_STEP)) {
        return false;
    }
    let fingerprints = |text: &str| -> Vec<String> {
        metafs_tls::describe(text).into_iter().flatten().map(|one| one.fingerprint).collect()
    };
    let keys = ClusterKey::from(fetched.key().unwrap_or_default()).fingerprints();
    let pem = fetched.server_pem(&cluster.name);
    let (chain, authorities) = (fingerprints(&pem.certificate), fingerprints(&pem.authorities));
    let admin = &AdminClients::new(cluster, fetched);
    let is_current = &|loaded: Credentials| {
        let mut tls = loaded.tls.iter();
        loaded.keys == keys
            && !loaded.resealing
            && tls.all(|tls| chain.contains(&tls.certificate) && tls.authorities == authorities)
    };
    all_have_loaded(fetched, |pod| async move {
        admin.client(&pod, STATUS_TIMEOUT).ok()??.credentials().await.ok().map(is_current)
    })
    .await
}

/// `ask` returns whether the server in a pod has the present files, or `None` without an answer.
///
/// A server that is not ready may be needed for the next quorum, so its answer counts too. It may
/// be silent, because it reads the present files when it starts. But one server must confirm them.
async fn all_have_loaded<F: Future<Output = Option<bool>>>(
    fetched: &FetchedObjects,
    ask: impl Fn(String) -> F,
) -> bool {
    let ready: Vec<String> = fetched.ready_pods().map(ResourceExt::name_any).collect();
    let staying = fetched.pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none());
    let others: Vec<String> =
        staying.map(ResourceExt::name_any).filter(|pod| !ready.contains(pod)).collect();
    let answers = join_all([ready.clone(), others].concat().into_iter().map(ask)).await;
    answers.contains(&Some(true))
        && !answers.contains(&Some(false))
        && !answers[..ready.len()].contains(&None)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_step_is_delivered_if_a_server_confirms_it_and_none_may_lack_it() {
        let (new, old, silent) = (Some(true), Some(false), None);
        for (servers, expected) in [
            ([("ready", new), ("ready", new)], true),
            ([("ready", new), ("ready", old)], false),
            ([("ready", new), ("ready", silent)], false),
            ([("unready", silent), ("ready", new)], true),
            ([("unready", old), ("ready", new)], false),
            ([("deleted", old), ("ready", new)], true),
            ([("unready", silent), ("unready", silent)], false),
            ([("unready", new), ("unready", old)], false),
            ([("unready", new), ("unready", new)], true),
        ] {
            let pods = servers.iter().enumerate().map(|(number, (state, _))| {
                let deleted = (*state == "deleted").then_some("2026-01-01T00:00:00Z");
                let ready = if *state == "ready" { "True" } else { "False" };
                let pod = json!({
                    "metadata": { "name": number.to_string(), "deletionTimestamp": deleted },
                    "status": { "conditions": [{ "type": "Ready", "status": ready }] },
                });
                serde_json::from_value(pod).unwrap()
            });
            let fetched = FetchedObjects { pods: pods.collect(), ..FetchedObjects::default() };
            let ask = |pod: String| async move { servers[pod.parse::<usize>().unwrap()].1 };
            assert_eq!(all_have_loaded(&fetched, ask).await, expected, "{servers:?}");
        }
    }

    #[test]
    fn a_clock_is_reported_if_it_differs_by_more_than_kerberos_tolerates() {
        let at = |now: &str| clock_skew(b"Thu, 01 Jan 2026 12:00:00 GMT", now.parse().unwrap());
        assert_eq!(at("2026-01-01T12:04:00Z"), None);
        assert!(at("2026-01-01T12:06:00Z").unwrap().message.contains("behind"));
        assert!(at("2026-01-01T11:54:00Z").unwrap().message.contains("ahead"));
    }
}
