//! Checks `spec.external`.

use std::net::IpAddr;

use metafs_crds::{Access, External, ExternalType, Security};

use super::invalid::Invalid;

/// Stands for the name of a pod.
pub const POD: &str = "{pod}";

/// # Errors
/// The first rule that the spec violates.
pub fn check(spec: &External, security: &Security, access: &Access) -> Result<(), Invalid> {
    let invalid = |field, message: &str| Err(Invalid::field(field, message));
    if !security.authenticates() && spec.allow_unauthenticated != Some(true) {
        return invalid(
            "spec.external.allowUnauthenticated",
            "must be true to expose a cluster without authentication",
        );
    }
    if spec.admin_api == Some(true) && security.allow_signed_admin_calls != Some(false) {
        return invalid(
            "spec.external.adminApi",
            "needs mutual TLS: set spec.security.allowSignedAdminCalls to false",
        );
    }
    if let Some(host) = &spec.host {
        if !is_host(&host.replace(POD, "pod")) {
            return invalid(
                "spec.external.host",
                "must be a DNS name in lower case or an IP address, without a port",
            );
        }
        if spec.type_ == ExternalType::LoadBalancer && !host.contains(POD) {
            return invalid(
                "spec.external.host",
                "must contain {pod}, because each pod has its own load balancer",
            );
        }
    }
    if let Some(key) = spec.annotations.keys().find(|key| key.starts_with("metafs.dev/")) {
        return invalid("spec.external.annotations", &format!("{key} belongs to the operator"));
    }
    if let Some(range) = spec.load_balancer_source_ranges.iter().find(|range| !is_network(range)) {
        return invalid(
            "spec.external.loadBalancerSourceRanges",
            &format!("{range:?} is not a network, such as 10.0.0.0/8"),
        );
    }
    let listed = access.clients.as_ref().filter(|_| access.network_policy);
    if listed.is_some_and(|peers| peers.iter().all(|peer| peer.ip_block.is_none())) {
        return invalid(
            "spec.access.clients",
            "needs an ipBlock for the clients of spec.external, and for the nodes",
        );
    }
    Ok(())
}

/// Whether a certificate and a URL can have this host.
pub fn is_host(host: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    let ends_in_number =
        host.bytes().rev().take_while(|byte| *byte != b'.').all(|byte| byte.is_ascii_digit());
    host.parse::<IpAddr>().is_ok()
        || host.len() <= 253 && host.split('.').all(is_label) && !ends_in_number
}

fn is_network(text: &str) -> bool {
    let (address, bits) = text.split_once('/').unwrap_or_default();
    let parts = address.parse::<IpAddr>().ok().zip(bits.parse::<u8>().ok());
    parts.is_some_and(|(address, bits)| bits <= if address.is_ipv4() { 32 } else { 128 })
}
