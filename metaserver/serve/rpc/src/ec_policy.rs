//! Converts erasure coding policies to and from Hadoop's messages.

use metafs_namespace::erasure_coding::{EcPolicy, Entry, NewPolicy, PolicyState};
use metafs_namespace::striping::Striping;

use crate::proto::hdfs::{
    EcSchemaOptionEntryProto, EcSchemaProto, ErasureCodingPolicyProto, ErasureCodingPolicyState,
};

/// A built-in policy is sent as its id alone.
pub(crate) fn to_proto(policy: EcPolicy) -> ErasureCodingPolicyProto {
    let mut proto = ErasureCodingPolicyProto { id: policy.id().into(), ..Default::default() };
    if !policy.is_built_in() {
        (proto.name, proto.cell_size) = (Some(policy.to_string()), Some(policy.striping.cell));
        proto.schema = Some(schema(policy));
    }
    proto
}

/// Returns the geometry in a result of [`to_proto`].
pub(crate) fn striping(proto: &ErasureCodingPolicyProto) -> Option<Striping> {
    let NewPolicy { data, parity, cell, .. } = requested(proto);
    let [policy, data, parity] = [proto.id, data, parity].map(|own| u8::try_from(own).ok());
    Some(Striping { policy: policy?, data: data?, parity: parity?, cell })
}

fn schema(policy: EcPolicy) -> EcSchemaProto {
    EcSchemaProto {
        codec_name: policy.codec.name().to_owned(),
        data_units: policy.striping.data.into(),
        parity_units: policy.striping.parity.into(),
        options: Vec::new(),
    }
}

/// Like [`to_proto`], with the options and the state.
pub(crate) fn entry_to_proto(entry: &Entry) -> ErasureCodingPolicyProto {
    let mut proto = to_proto(entry.policy);
    if let Some(schema) = &mut proto.schema {
        let options = entry.options.iter().cloned();
        schema.options.extend(options.map(|(key, value)| EcSchemaOptionEntryProto { key, value }));
    }
    proto.set_state(match entry.state {
        PolicyState::Disabled => ErasureCodingPolicyState::Disabled,
        PolicyState::Enabled => ErasureCodingPolicyState::Enabled,
        PolicyState::Removed => ErasureCodingPolicyState::Removed,
    });
    proto
}

/// Missing fields become values that the namespace refuses.
pub(crate) fn requested(proto: &ErasureCodingPolicyProto) -> NewPolicy {
    let (schema, cell) = match u8::try_from(proto.id).ok().and_then(EcPolicy::built_in) {
        Some(policy) => (schema(policy), policy.striping.cell),
        None => (proto.schema.clone().unwrap_or_default(), proto.cell_size()),
    };
    NewPolicy {
        codec: schema.codec_name,
        data: schema.data_units,
        parity: schema.parity_units,
        cell,
        options: schema.options.into_iter().map(|option| (option.key, option.value)).collect(),
    }
}
