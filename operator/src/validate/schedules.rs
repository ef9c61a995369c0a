//! Puts `spec.snapshotSchedules` into the replicated settings.

use metafs_crds::SnapshotSchedule;
use metafs_namespace::{Settings, settings};

use super::invalid::Invalid;

/// # Errors
/// The first schedule that is invalid, or conflicts with another one.
pub fn add_to(settings: &mut Settings, schedules: Vec<SnapshotSchedule>) -> Result<(), Invalid> {
    for SnapshotSchedule { name, path, interval_minutes, keep, .. } in schedules {
        let interval_seconds = u64::from(interval_minutes) * 60;
        let schedule = settings::SnapshotSchedule { path, interval_seconds, keep };
        if settings.snapshot_schedules.insert(name.clone(), schedule).is_some() {
            let field = format!("spec.snapshotSchedules[{name}].name");
            return Err(Invalid::field(field, "is listed twice: keep one entry"));
        }
    }
    settings.check_schedules().map_err(|(field, why)| {
        let field = field.replace("].intervalSeconds", "].intervalMinutes");
        Invalid::field(format!("spec.{field}"), why)
    })
}

#[cfg(test)]
mod tests {
    use metafs_admin_api::Format;
    use metafs_crds::MetadataCluster;
    use serde_json::{Value, json};

    use crate::upgrade_record::UpgradeRecord;
    use crate::validate::tests::{config, resource, valid};
    use crate::validate::validate;

    fn schedule(name: &str, path: &str, minutes: u32) -> Value {
        json!({ "name": name, "path": path, "intervalMinutes": minutes, "keep": 24 })
    }

    #[test]
    fn the_schedules_and_events_of_the_sample_become_settings_of_format_5() {
        let sample = include_str!("../../../manifests/samples/snapshots.yaml");
        let cluster = valid(serde_yaml::from_str::<MetadataCluster>(sample).unwrap().spec);
        let (settings, held_back) = cluster.settings_at(Format::V5);
        let hourly = json!({ "path": "/warehouse", "intervalSeconds": 3600, "keep": 24 });
        assert_eq!(json!(settings.snapshot_schedules["hourly"]), hourly);
        assert_eq!(json!(settings.events), json!({ "maxBytes": 1 << 30 }));
        assert!(held_back.is_empty());
        let (older, held_back) = cluster.settings_at(Format::V4);
        assert!(older.snapshot_schedules.is_empty() && older.events.is_none());
        assert_eq!(held_back.len(), 2, "{held_back:?}");
    }

    #[test]
    fn an_invalid_schedule_is_refused_with_its_field() {
        for (second, field) in [
            (schedule("a", "/b", 60), "[a].name"),
            (schedule("b", "/a/b", 60), "[b].path"),
            (schedule("b", "/b/..", 60), "[b].path"),
            (schedule("b", "/b", 0), "[b].intervalMinutes"),
        ] {
            let spec = json!({ "snapshotSchedules": [schedule("a", "/a", 60), second] });
            let resource = resource(serde_json::from_value(spec).unwrap());
            let error = validate(&resource, &config(), UpgradeRecord::default()).unwrap_err();
            let start = format!("spec.snapshotSchedules{field}: ");
            assert!(error.to_string().starts_with(&start), "{error}");
        }
    }
}
