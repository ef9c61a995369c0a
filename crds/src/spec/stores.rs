//! The stores of `spec.backup`, and the identity of the pods at a cloud.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A name that can be part of a URL.
const NAME: &str = r"^[A-Za-z0-9][-._A-Za-z0-9]*$";
/// A URL without a user or a query, which could hold a secret.
const URL: &str = r"^https?://[\[A-Za-z0-9][-._:/\[\]A-Za-z0-9]*$";

/// An instance of Tablestore.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct TablestoreInstance {
    /// Name of the instance.
    #[schemars(length(max = 63), regex(pattern = NAME))]
    pub instance: String,

    /// URL of the instance's endpoint, such as https://INSTANCE.REGION.vpc.tablestore.aliyuncs.com.
    #[schemars(length(max = 512), regex(pattern = URL))]
    pub endpoint: String,

    /// Region of the instance. With a region, requests have signatures of version 4, and without
    /// one of version 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = NAME))]
    pub region: Option<String>,
}

/// A bucket of S3, or of a store that is compatible with it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct S3Bucket {
    /// Name of the bucket. It must exist.
    #[schemars(length(max = 255), regex(pattern = NAME))]
    pub bucket: String,

    /// Region of the bucket. Default: us-east-1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = NAME))]
    pub region: Option<String>,

    /// URL of the store, such as https://minio.example.com:9000. Default: AWS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512), regex(pattern = URL))]
    pub endpoint: Option<String>,

    /// Whether requests have the bucket in the host name instead of the path.
    #[serde(default)]
    pub virtual_hosted_style: bool,

    /// Id, ARN or alias of the KMS key with which S3 encrypts the backup (SSE-KMS). Set it if the
    /// policy of the bucket demands the key in each write. Default: the encryption of the bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048), regex(pattern = r"^[-._:/A-Za-z0-9]+$"))]
    pub kms_key_id: Option<String>,
}

/// A bucket of Google Cloud Storage.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct GcsBucket {
    /// Name of the bucket. It must exist.
    #[schemars(length(max = 255), regex(pattern = NAME))]
    pub bucket: String,

    /// URL of the store. Default: Google's public one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512), regex(pattern = URL))]
    pub endpoint: Option<String>,
}

/// A container of Azure Blob Storage.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct AzureContainer {
    /// Name of the storage account.
    #[schemars(length(max = 63), regex(pattern = NAME))]
    pub account: String,

    /// Name of the container. It must exist.
    #[schemars(length(max = 63), regex(pattern = NAME))]
    pub container: String,

    /// URL of the account. Default: the one in Azure's public cloud.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512), regex(pattern = URL))]
    pub endpoint: Option<String>,
}

/// The identity that a cloud gives to the ServiceAccount of the pods.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct PodIdentity {
    /// For s3: the IAM role that trusts the ServiceAccount (IRSA). Default: the role that EKS Pod
    /// Identity associates with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048), regex(pattern = r"^arn:[-\w+=,.@:/]+$"))]
    pub role_arn: Option<String>,

    /// For gcs: the address of the IAM service account to act as. Default: the ServiceAccount
    /// itself has access to the bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 254), regex(pattern = r"^[-\w.]+@[-\w.]+$"))]
    pub service_account: Option<String>,

    /// For azure: the client id of the identity that trusts the ServiceAccount.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = NAME))]
    pub client_id: Option<String>,

    /// For azure: the tenant of that identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = NAME))]
    pub tenant_id: Option<String>,
}
