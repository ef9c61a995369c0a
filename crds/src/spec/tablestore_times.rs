//! Puts [`MetadataClusterSpec::tablestore_times`] inside `spec.tablestore` of the resource.
//!
//! The struct [`crate::Tablestore`] cannot get these fields, because programs that were written for
//! 0.1.0 build it by naming all that it has.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::{Value, json};

use super::MetadataClusterSpec;
use super::backup::BackupTimes;

// With `remote = "Self"`, the derived code is in inherent functions, which these call.
impl Serialize for MetadataClusterSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut spec =
            Self::serialize(self, serde_json::value::Serializer).map_err(ser::Error::custom)?;
        if let (Some(Value::Object(tablestore)), Value::Object(times)) =
            (spec.get_mut("tablestore"), json!(self.tablestore_times))
        {
            tablestore.extend(times);
        }
        spec.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for MetadataClusterSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        read(&Value::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

fn read(spec: &Value) -> Result<MetadataClusterSpec, serde_json::Error> {
    let times = Option::<BackupTimes>::deserialize(&spec["tablestore"])?;
    let others = MetadataClusterSpec::deserialize(spec)?;
    Ok(MetadataClusterSpec { tablestore_times: times.unwrap_or_default(), ..others })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_times_are_read_and_written_inside_tablestore() {
        let tablestore = json!({
            "instance": "inst", "endpoint": "https://inst.example.com",
            "credentialsSecret": { "name": "keys" }, "retentionHours": 0.5,
        });
        let spec: MetadataClusterSpec =
            serde_json::from_value(json!({ "tablestore": tablestore })).unwrap();
        assert_eq!(spec.tablestore_times.retention_hours, Some(0.5));
        assert_eq!(json!(spec)["tablestore"]["retentionHours"], 0.5);
    }
}
