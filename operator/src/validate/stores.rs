//! Converts the stores of the spec to settings of the servers.

use metafs_crds::{AzureContainer, GcsBucket, S3Bucket, TablestoreInstance};
use metafs_namespace::settings::{
    AzureLocation, GcsLocation, Identity, S3Location, TablestoreLocation,
};

fn url(endpoint: &str) -> String {
    endpoint.trim_end_matches('/').to_owned()
}

pub fn tablestore(store: TablestoreInstance) -> TablestoreLocation {
    let TablestoreInstance { instance, endpoint, region } = store;
    TablestoreLocation { endpoint: url(&endpoint), instance, region }
}

pub fn s3(store: S3Bucket, identity: Identity) -> S3Location {
    let S3Bucket { bucket, region, endpoint, virtual_hosted_style, kms_key_id } = store;
    let endpoint = endpoint.as_deref().map(url);
    S3Location { bucket, region, endpoint, virtual_hosted_style, identity, kms_key_id }
}

pub fn gcs(GcsBucket { bucket, endpoint }: GcsBucket, identity: Identity) -> GcsLocation {
    GcsLocation { bucket, endpoint: endpoint.as_deref().map(url), identity }
}

pub fn azure(store: AzureContainer, identity: Identity) -> AzureLocation {
    let AzureContainer { account, container, endpoint } = store;
    AzureLocation { account, container, endpoint: endpoint.as_deref().map(url), identity }
}
