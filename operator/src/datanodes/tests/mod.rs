mod objects;
mod properties;
mod simulator;
mod status;
mod steps;

use metafs_crds::{DataNodes, MetadataClusterSpec};

fn spec(datanodes: DataNodes) -> MetadataClusterSpec {
    MetadataClusterSpec { data_nodes: Some(datanodes), ..MetadataClusterSpec::default() }
}
