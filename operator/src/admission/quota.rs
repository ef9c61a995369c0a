//! Reads the rejection of a ResourceQuota. A dry run counts the new pod beside the old one, whose
//! share is free again when the real pod is created.

use k8s_openapi::api::core::v1::{Container, Pod};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use metafs_crds::quantity;

/// Whether `message` reports an exceeded quota that has enough room once `old` is deleted.
pub fn fits_without(old: &Pod, message: &str) -> bool {
    let fits = || {
        let (_, rest) = message.split_once("exceeded quota: ")?.1.split_once(", requested: ")?;
        let (requested, rest) = rest.split_once(", used: ")?;
        let (used, limited) = rest.split_once(", limited: ")?;
        entries(requested).try_fold(true, |fits, (resource, requested)| {
            let of = |list| entries(list).find(|(name, _)| *name == resource).map(|(_, n)| n);
            let others = of(used)?.saturating_sub(share(old, resource));
            Some(fits && others + requested <= of(limited)?)
        })
    };
    fits().unwrap_or(false)
}

/// Reads a list such as `cpu=200m,pods=1`.
fn entries(list: &str) -> impl Iterator<Item = (&str, u128)> {
    let pairs = list.split(',').filter_map(|entry| entry.split_once('='));
    pairs.map(|(resource, amount)| (resource, thousandths(&Quantity(amount.into()))))
}

fn thousandths(amount: &Quantity) -> u128 {
    (quantity::amount(amount).unwrap_or_default() * 1000.0).round() as u128
}

/// What a quota counts for the pod, in thousandths.
fn share(pod: &Pod, resource: &str) -> u128 {
    if matches!(resource, "pods" | "count/pods") {
        return 1000;
    }
    let Some(spec) = &pod.spec else { return 0 };
    let name = resource.trim_start_matches("limits.").trim_start_matches("requests.");
    let of = |container: &Container| {
        let all = container.resources.as_ref()?;
        let list = if resource.starts_with("limits.") { &all.limits } else { &all.requests };
        list.as_ref()?.get(name).map(thousandths)
    };
    // Admission may have added containers. Init containers run one by one, unless they are sidecars.
    let (sidecars, init): (Vec<_>, Vec<_>) =
        spec.init_containers.iter().flatten().partition(|init| init.restart_policy.is_some());
    let running = spec.containers.iter().chain(sidecars).filter_map(of).sum();
    let overhead = spec.overhead.as_ref().and_then(|all| all.get(name)).map_or(0, thousandths);
    init.into_iter().filter_map(of).fold(running, u128::max) + overhead
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_replacement_fits_if_each_resource_has_room_without_the_old_pod() {
        let resources = json!({ "requests": { "cpu": "100m" }, "limits": { "memory": "1Gi" } });
        let old = json!({ "spec": { "containers": [{ "resources": resources }] } });
        let old = serde_json::from_value(old).unwrap();
        for (requested, used, limited, fits) in [
            ("pods=1", "pods=3", "pods=3", true),
            ("pods=1", "pods=3", "pods=2", false),
            ("requests.cpu=100m", "requests.cpu=300m", "requests.cpu=300m", true),
            ("cpu=101m,pods=1", "cpu=300m,pods=3", "cpu=300m,pods=3", false),
            ("limits.memory=2Gi", "limits.memory=3Gi", "limits.memory=4Gi", true),
            ("limits.memory=2049Mi", "limits.memory=3Gi", "limits.memory=4Gi", false),
        ] {
            let message = format!(
                "pods \"demo-0\" is forbidden: exceeded quota: team, requested: {requested}, used: \
                 {used}, limited: {limited}"
            );
            assert_eq!(fits_without(&old, &message), fits, "{message}");
        }
        assert!(!fits_without(&old, "failed quota: team: must specify limits.cpu"));
    }
}
