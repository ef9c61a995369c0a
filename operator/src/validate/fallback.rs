//! What the operator works with while the declared spec is refused.

use metafs_crds::{MetadataCluster, MetadataClusterSpec};
use serde_json::{Value, json};

use super::templates::privileges;
use super::{ValidatedCluster, validate};
use crate::config::Settings;
use crate::upgrade_record::UpgradeRecord;

/// The cluster with the last accepted spec, if one is recorded for this resource.
pub fn last_accepted(
    declared: &MetadataCluster,
    config: &Settings,
    record: &UpgradeRecord,
) -> Option<ValidatedCluster> {
    let accepted = record.accepted_for(declared)?;
    let mut resource = declared.clone();
    // The settings keep their generation, or the servers would ignore those of the declared spec
    // when it is accepted later.
    resource.metadata.generation = Some(accepted.generation);
    resource.spec = MetadataClusterSpec {
        // These are needed in an emergency, so they do not wait for other fields to be corrected.
        paused: declared.spec.paused,
        continue_from: declared.spec.continue_from.clone(),
        volume_retention: declared.spec.volume_retention,
        ..accepted.spec.clone()
    };
    // The spec may have been accepted before the chart withdrew its consent.
    if !config.allow_privileged_templates
        && let Some(templates) = &mut resource.spec.templates
    {
        privileges::remove(templates);
    }
    let cluster = validate(&resource, config, record.clone()).ok()?;
    Some(ValidatedCluster { generation: declared.metadata.generation?, ..cluster })
}

/// The cluster with defaults in place of the invalid fields. It is good enough to observe the
/// servers, but must never be applied.
pub fn valid_part(
    declared: &MetadataCluster,
    config: &Settings,
    record: &UpgradeRecord,
) -> Option<ValidatedCluster> {
    let check = |spec| {
        let resource = MetadataCluster { metadata: declared.metadata.clone(), spec, status: None };
        validate(&resource, config, record.clone()).ok()
    };
    let mut spec = declared.spec.clone();
    // The DataNodes stay in the status if only their template is wrong.
    if let Some(datanodes) = &mut spec.data_nodes {
        (datanodes.hdfs_site, datanodes.resources) = Default::default();
        (datanodes.pools, datanodes.balancer) = (None, None);
    }
    let cluster = check(fields_that(&json!(spec), |spec| check(spec).is_some()))?;
    Some(ValidatedCluster { upgrade_record: record.clone(), ..cluster })
}

/// The fields of a spec that have the right types.
pub fn readable_part(spec: &Value) -> MetadataClusterSpec {
    fields_that(spec, |_| true)
}

/// Adds one field after the other to the default spec, and keeps those with which it passes.
fn fields_that(spec: &Value, passes: impl Fn(MetadataClusterSpec) -> bool) -> MetadataClusterSpec {
    let fields = || spec.as_object().into_iter().flatten();
    // A field can need a later one, as observers needs replicas.
    fields().chain(fields()).fold(MetadataClusterSpec::default(), |kept, (name, value)| {
        let mut more = json!(kept);
        more[name] = value.clone();
        let more = serde_json::from_value::<MetadataClusterSpec>(more).ok();
        more.filter(|more| passes(more.clone())).unwrap_or(kept)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade_record::AcceptedSpec;
    use crate::validate::tests::{config, resource};

    fn with_typo() -> MetadataCluster {
        let resources = json!({ "limits": { "cpu": " 2 ", "memory": "4GB" } });
        resource(readable_part(&json!({
            "replicas": 5, "observers": 3, "paused": true, "resources": resources,
            "dataNodes": { "resources": resources }, "auditLog": "perhaps",
        })))
    }

    #[test]
    fn a_wrong_quantity_is_named_and_the_other_fields_can_be_observed() {
        let record = UpgradeRecord::default();
        let error = validate(&with_typo(), &config(), record.clone()).unwrap_err().to_string();
        assert!(error.starts_with("spec.resources.limits.memory: \"4GB\" is not"), "{error}");
        let cluster = valid_part(&with_typo(), &config(), &record).unwrap();
        assert_eq!((cluster.observers, cluster.datanodes.unwrap().replicas), (3, 3));
    }

    #[test]
    fn the_accepted_spec_can_be_paused_and_is_not_inherited_by_a_new_resource() {
        let accepted = AcceptedSpec::of(&resource(MetadataClusterSpec::default()));
        let record = UpgradeRecord { accepted, ..UpgradeRecord::default() };
        let mut declared = with_typo();
        declared.metadata.generation = Some(8);
        let cluster = last_accepted(&declared, &config(), &record).unwrap();
        assert_eq!((cluster.replicas, cluster.paused), (3, true));
        assert_eq!((cluster.generation, cluster.settings.generation), (8, 7));
        declared.metadata.uid = Some("another".into());
        assert!(last_accepted(&declared, &config(), &record).is_none());
    }
}
