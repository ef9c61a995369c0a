//! Issues and renews certificates, or takes them from the user's Secret.
//!
//! Pods get new files at different times. So another authority comes in three steps: all trust
//! both, all get the new certificate, and all stop trusting the old authority.

use std::time::{Duration, SystemTime};

use metafs_admin_api::SecurityReason;
use metafs_client_config::java_store;
use metafs_crds::Security;
use metafs_tls::{Issued, Pem, Usage, describe, issue, issue_authority};

use super::secrets::{Files, Inputs, Secrets};
use crate::build::config_map;
use crate::build::pod_counts::PodCounts;
use crate::endpoints;
use crate::names::datanodes::HostNames;
use crate::names::{self, files};
use crate::security_state::Problem;
use crate::validate::ValidatedCluster;

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
/// Time between two steps. Kubelets update the discovery ConfigMap of clients within it.
const PAUSE: Duration = Duration::from_secs(120);

pub fn update(inputs: Inputs<'_>, spec: &Security, secrets: &mut Secrets) -> Result<(), Problem> {
    // The files stay, because the servers need them until the last stage.
    let Some(tls) = &spec.tls else {
        secrets.last_step = None;
        return Ok(());
    };
    let ValidatedCluster { name, namespace, cluster_domain, datanodes, .. } = inputs.cluster;
    let mut wanted = match &tls.secret_name {
        Some(secret) => of_user(inputs, secret)?,
        None => {
            let authority = authority(inputs, &mut secrets.authority)?;
            let hosts = server_hosts(inputs.cluster);
            issued(inputs, &authority, &secrets.servers, &hosts, Usage::Member)?
        }
    };
    if spec.kerberos.is_none() || datanodes.is_none() {
        approach(inputs, wanted, secrets);
        return Ok(());
    }
    let authority = authority(inputs, &mut secrets.authority)?;
    wanted.authorities = union(&wanted.authorities, &authority.certificate);
    let is_trusted = approach(inputs, wanted, secrets);
    let target = &mut secrets.datanodes;
    if is_trusted || target.pem().certificate.is_empty() {
        let mut hosts = vec![HostNames::new(name, namespace, cluster_domain).host("*")];
        hosts.extend(endpoints::hosts(&inputs.cluster.endpoints, true));
        let pem = issued(inputs, &authority, target, &hosts, Usage::WebOnly)?;
        target.set(files::KEYSTORE, Some(&java_store::keystore(&pem.certificate, &pem.key)));
        target.set_pem(&pem);
    }
    Ok(())
}

/// Takes the next step towards the wanted files. Returns whether all trust their authorities.
fn approach(inputs: Inputs<'_>, wanted: Pem, secrets: &mut Secrets) -> bool {
    let live = secrets.servers.pem();
    let both = union(&live.authorities, &wanted.authorities);
    // The live certificate need not name the servers that are being added.
    let first = config_map::host(inputs.cluster, &names::pod(&inputs.cluster.name, 0));
    let is_in_use = !inputs.fetched.pods.is_empty()
        && live.check(&first, Usage::Member, inputs.now.into()).is_ok();
    if is_in_use && both != live.authorities {
        secrets.servers.set_pem(&Pem { authorities: both, ..live });
        secrets.last_step = Some(inputs.now);
        return false;
    }
    if is_in_use && !inputs.may_continue(secrets.last_step, PAUSE) {
        return false;
    }
    let drops_authority = union(&wanted.authorities, &live.authorities) != wanted.authorities;
    if is_in_use && drops_authority && live.certificate != wanted.certificate {
        secrets.servers.set_pem(&Pem { authorities: both, ..wanted });
        secrets.last_step = Some(inputs.now);
    } else {
        secrets.servers.set_pem(&wanted);
        secrets.last_step = None;
    }
    true
}

/// Appends the certificates of `more` that `first` lacks.
fn union(first: &str, more: &str) -> String {
    let known = pem::parse_many(first).unwrap_or_default();
    let more = pem::parse_many(more).unwrap_or_default();
    let new = more.iter().filter(|block| block.tag() == "CERTIFICATE" && !known.contains(block));
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    new.fold(first.to_owned(), |all, block| all + &pem::encode_config(block, config))
}

fn of_user(inputs: Inputs<'_>, secret: &str) -> Result<Pem, Problem> {
    let text =
        |key| inputs.value(secret, key).map(|text| String::from_utf8_lossy(text).into_owned());
    let pem = Pem {
        certificate: text(files::CERTIFICATE)?,
        key: text(files::PRIVATE_KEY)?,
        // The file is published, so a key in it must not be copied.
        authorities: union("", &text(files::AUTHORITIES)?),
    };
    check(inputs, &pem).map_err(|error| invalid(&format!("Secret {secret}"), &error))?;
    Ok(pem)
}

/// Checks the files for each server.
fn check(inputs: Inputs<'_>, pem: &Pem) -> Result<(), metafs_tls::Error> {
    let ValidatedCluster { name, namespace, cluster_domain, .. } = inputs.cluster;
    PodCounts::new(inputs.cluster, inputs.fetched).servers(name).iter().try_for_each(|pod| {
        let host = names::member_host(name, namespace, cluster_domain, pod);
        pem.check(&host, Usage::Member, inputs.now.into())
    })
}

/// Returns the operator's authority, after it has created or renewed it.
fn authority(inputs: Inputs<'_>, files: &mut Files) -> Result<Issued, Problem> {
    let (Pem { certificate, key, .. }, now) = (files.pem(), inputs.now.into());
    if is_fresh(&certificate, now) {
        return Ok(Issued { certificate, key });
    }
    // Some clients confuse two authorities of the same name.
    let name = format!("metafs {} {}", inputs.cluster.name, inputs.now.as_second());
    let new = issue_authority(&name, now, 10 * YEAR);
    let new = new.map_err(|error| invalid("Creating an authority", &error))?;
    files.set(files::CERTIFICATE, Some(new.certificate.as_bytes()));
    files.set(files::PRIVATE_KEY, Some(new.key.as_bytes()));
    Ok(new)
}

/// Returns the present certificate if it is fresh, from this authority and for these hosts.
/// Otherwise it issues a new one.
fn issued(
    inputs: Inputs<'_>,
    authority: &Issued,
    present: &Files,
    hosts: &[String],
    usage: Usage,
) -> Result<Pem, Problem> {
    let now = inputs.now.into();
    let present = Pem { authorities: authority.certificate.clone(), ..present.pem() };
    let pod = hosts.first().map(|host| host.replace('*', "pod")).unwrap_or_default();
    let named =
        describe(&present.certificate).map(|chain| chain[0].hosts.clone()).unwrap_or_default();
    let is_valid_for = |host: &String| present.check(host, usage, now).is_ok();
    let has_all = hosts.iter().skip(1).all(|host| named.contains(host) || is_valid_for(host));
    if is_fresh(&present.certificate, now) && is_valid_for(&pod) && has_all {
        return Ok(present);
    }
    let new = issue(authority, hosts, usage, now, YEAR).and_then(|Issued { certificate, key }| {
        let new = Pem { certificate, key, ..present };
        new.check(&pod, usage, now).map(|()| new)
    });
    let secret = names::authority(&inputs.cluster.name);
    new.map_err(|error| invalid(&format!("Issuing with Secret {secret}"), &error))
}

fn is_fresh(certificate: &str, now: SystemTime) -> bool {
    describe(certificate).is_ok_and(|chain| chain.iter().all(|one| !one.is_due(now)))
}

/// The pods, the Services, and the end of `kubectl port-forward`.
fn server_hosts(cluster: &ValidatedCluster) -> Vec<String> {
    let ValidatedCluster { name, namespace, cluster_domain, .. } = cluster;
    let mut hosts = vec![names::member_host(name, namespace, cluster_domain, "*")];
    for service in [name.clone(), names::active_service(name), names::observers_service(name)] {
        let short = format!("{service}.{namespace}");
        hosts.extend([
            format!("{short}.svc.{cluster_domain}"),
            format!("{short}.svc"),
            short,
            service,
        ]);
    }
    hosts.push("localhost".into());
    hosts.extend(endpoints::hosts(&cluster.endpoints, false));
    hosts
}

fn invalid(subject: &str, error: &metafs_tls::Error) -> Problem {
    let reason = SecurityReason::CertificateInvalid.name();
    Problem { reason, message: format!("{subject}: {error}") }
}
