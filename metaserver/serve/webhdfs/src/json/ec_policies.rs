//! The documents about erasure coding policies.

use std::collections::BTreeMap;

use metafs_namespace::erasure_coding::{Codec, EcPolicy, Entry, PolicyState, PolicyTable};
use serde::Serialize;
use serde_json::{Value, json};

use super::{Single, document, single};

/// A policy as part of a status.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct EcPolicyJson {
    name: String,
    cell_size: u32,
    num_data_units: u8,
    num_parity_units: u8,
    codec_name: &'static str,
    id: u8,
    extra_options: BTreeMap<String, String>,
}

impl From<EcPolicy> for EcPolicyJson {
    fn from(policy: EcPolicy) -> Self {
        Self {
            name: policy.to_string(),
            cell_size: policy.striping.cell,
            num_data_units: policy.striping.data,
            num_parity_units: policy.striping.parity,
            codec_name: policy.codec.name(),
            id: policy.id(),
            extra_options: BTreeMap::new(),
        }
    }
}

/// The properties of Hadoop's class `ErasureCodingPolicy`.
fn whole(entry: &Entry) -> Value {
    let EcPolicy { codec, striping } = entry.policy;
    json!({
        "name": entry.policy.to_string(),
        "schema": {
            "codecName": codec.name(),
            "numDataUnits": striping.data,
            "numParityUnits": striping.parity,
            "extraOptions": BTreeMap::from_iter(entry.options.iter().cloned()),
        },
        "cellSize": striping.cell,
        "id": striping.policy,
        "codecName": codec.name(),
        "numDataUnits": striping.data,
        "numParityUnits": striping.parity,
        "replicationPolicy": false,
        "systemPolicy": entry.policy.is_built_in(),
    })
}

/// GETECPOLICY.
pub(crate) fn one(entry: Option<&Entry>) -> Vec<u8> {
    document(256, &entry.map(whole))
}

/// GETECPOLICIES. An empty list is null.
pub(crate) fn all(table: &PolicyTable) -> Vec<u8> {
    let info = |entry: &Entry| {
        let state = match entry.state {
            PolicyState::Disabled => "DISABLED",
            PolicyState::Enabled => "ENABLED",
            PolicyState::Removed => "REMOVED",
        };
        json!({ "policy": whole(entry), "state": state })
    };
    let list = Vec::from_iter(table.sorted().into_iter().map(info));
    let list = (!list.is_empty()).then_some(list);
    single("ErasureCodingPolicies", &Single("ErasureCodingPolicyInfo", &list))
}

/// GETECCODECS.
pub(crate) fn codecs() -> Vec<u8> {
    single("ErasureCodingCodecs", &BTreeMap::from(Codec::ALL.map(|it| (it.name(), it.coders()))))
}
