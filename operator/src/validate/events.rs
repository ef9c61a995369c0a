//! Converts `spec.events` to its replicated setting.

use metafs_crds::{Events, quantity};
use metafs_namespace::settings::{EventSettings, MIN_EVENT_BYTES};

use super::invalid::Invalid;

/// A size of 0 becomes `None`, which needs no format version.
///
/// # Errors
/// The size is no quantity, or too small.
pub fn setting(events: Option<&Events>) -> Result<Option<EventSettings>, Invalid> {
    let invalid = |message: String| Invalid::field("spec.events.maxSize", message);
    let size = events.map(|events| quantity::value(&events.max_size)).transpose();
    match size.map_err(|error| invalid(error.to_string()))? {
        None | Some(0) => Ok(None),
        Some(..MIN_EVENT_BYTES) => {
            let least = quantity::from_bytes(MIN_EVENT_BYTES).0;
            Err(invalid(format!("must be 0 (off) or at least {least}")))
        }
        Some(max_bytes) => Ok(Some(EventSettings { max_bytes })),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::upgrade_record::UpgradeRecord;
    use crate::validate::tests::{config, resource};
    use crate::validate::validate;

    #[test]
    fn events_stay_on_without_the_field_until_their_size_is_0() {
        let mut record = UpgradeRecord::default();
        let mut max_bytes = |events: Value| {
            let resource = resource(serde_json::from_value(json!({ "events": events })).unwrap());
            let cluster = validate(&resource, &config(), record.clone());
            let cluster = cluster.map_err(|error| error.to_string())?;
            record = cluster.upgrade_record;
            Ok::<_, String>(cluster.settings.events.map(|events| events.max_bytes))
        };
        assert_eq!(max_bytes(Value::Null), Ok(None));
        assert_eq!(max_bytes(json!({ "maxSize": "64Ki" })), Ok(Some(65536)));
        for size in [json!(65535), json!("-1"), json!("much")] {
            let error = max_bytes(json!({ "maxSize": size })).unwrap_err();
            assert!(error.starts_with("spec.events.maxSize: "), "{error}");
        }
        assert_eq!(max_bytes(Value::Null), Ok(Some(65536)));
        assert_eq!(max_bytes(json!({ "maxSize": 0 })), Ok(None));
        assert_eq!(max_bytes(Value::Null), Ok(None));
    }
}
