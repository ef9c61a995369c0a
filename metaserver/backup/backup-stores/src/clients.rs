//! Builds the clients of `object_store`.

use std::sync::Arc;

use http::header::IF_NONE_MATCH;
use http::{HeaderMap, HeaderName, HeaderValue};
use metafs_backup::objects::IfExists;
use metafs_backup::{StoreError, StoreErrorKind};
use metafs_namespace::settings::{AzureLocation, GcsLocation, Location, S3Location};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::HttpConnector;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::list::PaginatedListStore;
use object_store::multipart::MultipartStore;
use object_store::{ClientOptions, ObjectStore, PutMode};

use crate::oss;
use crate::secrets::{Secrets, is_url};

pub trait Client: ObjectStore + PaginatedListStore + MultipartStore {}

impl<T: ObjectStore + PaginatedListStore + MultipartStore> Client for T {}

type Built = object_store::Result<Arc<dyn Client>>;

/// What a client of S3 is for. `object_store` has these choices only for a whole client.
#[derive(Clone, Copy, Debug)]
pub enum Purpose {
    General,
    /// For a store without `DeleteObjects`.
    SingleDeletions,
    /// Adds "create if absent" where `object_store` does not: to the completion of an upload in
    /// parts, which a bucket's policy may demand, and to all writes to OSS.
    Creations,
}

impl Purpose {
    /// The client and the mode for a write in one request.
    pub fn of_write(location: &Location, if_exists: IfExists) -> (Self, PutMode) {
        match (if_exists, location) {
            (IfExists::Replace, _) => (Self::General, PutMode::Overwrite),
            (IfExists::Fail, Location::S3(at)) if oss::is_oss(at) => {
                (Self::Creations, PutMode::Overwrite)
            }
            (IfExists::Fail, _) => (Self::General, PutMode::Create),
        }
    }
}

pub fn build(
    location: &Location,
    purpose: Purpose,
    secrets: &Secrets,
    http: impl HttpConnector,
) -> Result<Arc<dyn Client>, StoreError> {
    let checked = |url: String| match is_url(&url) {
        true => Ok(url.trim_end_matches('/').to_owned()),
        false => Err(StoreErrorKind::Rejected.error(format!("the endpoint {url} is no valid URL"))),
    };
    let built = match location {
        Location::S3(at) => s3(at, purpose, checked(s3_endpoint(at))?, secrets, http),
        Location::Gcs(at) => gcs(at, at.endpoint.clone().map(checked).transpose()?, secrets, http),
        Location::Azure(at) => {
            azure(at, at.endpoint.clone().map(checked).transpose()?, secrets, http)
        }
        Location::Tablestore(_) | Location::Directory(_) => {
            return Err(StoreErrorKind::Rejected.error(format!("{location} is no bucket")));
        }
    };
    built.map_err(|error| {
        let message = format!("the credentials for {location} are not valid: {error}");
        StoreErrorKind::BadCredentials.error(message)
    })
}

fn region(at: &S3Location) -> &str {
    at.region.as_deref().unwrap_or("us-east-1")
}

/// The URL of a service of AWS in the bucket's region.
fn aws_url(service: &str, at: &S3Location) -> String {
    let country = if region(at).starts_with("cn-") { ".cn" } else { "" };
    format!("https://{service}.{}.amazonaws.com{country}", region(at))
}

fn is_virtual_hosted(at: &S3Location) -> bool {
    at.virtual_hosted_style || oss::is_oss(at)
}

/// In the virtual-hosted style, `object_store` expects the bucket in the endpoint.
fn s3_endpoint(at: &S3Location) -> String {
    let url = at.endpoint.clone().unwrap_or_else(|| aws_url("s3", at));
    match is_virtual_hosted(at) {
        true => url.replacen("://", &format!("://{}.", at.bucket), 1),
        false => url,
    }
}

fn s3(
    at: &S3Location,
    purpose: Purpose,
    endpoint: String,
    secrets: &Secrets,
    http: impl HttpConnector,
) -> Built {
    let mut builder = AmazonS3Builder::new()
        .with_http_connector(http)
        .with_bucket_name(&at.bucket)
        .with_region(region(at))
        .with_endpoint(&endpoint)
        .with_config(object_store::aws::AmazonS3ConfigKey::StsEndpoint, aws_url("sts", at))
        .with_virtual_hosted_style_request(is_virtual_hosted(at));
    builder = match purpose {
        Purpose::General => builder,
        Purpose::SingleDeletions => builder.with_config("aws_disable_bulk_delete".parse()?, "true"),
        Purpose::Creations => {
            let (name, value) = match oss::is_oss(at) {
                true => (HeaderName::from_static(oss::FORBID_OVERWRITE), "true"),
                false => (IF_NONE_MATCH, "*"),
            };
            let headers = HeaderMap::from_iter([(name, HeaderValue::from_static(value))]);
            builder.with_client_options(ClientOptions::new().with_default_headers(headers))
        }
    };
    if let Some(key) = &at.kms_key_id {
        builder = builder.with_sse_kms_encryption(key);
    }
    // With Object Lock, AWS refuses writes without it. Some other stores refuse those with it.
    if endpoint.contains(".amazonaws.com") {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    for (name, value) in &secrets.options {
        builder = builder.with_config(name.parse()?, value);
    }
    Ok(Arc::new(builder.build()?))
}

fn gcs(
    at: &GcsLocation,
    endpoint: Option<String>,
    secrets: &Secrets,
    http: impl HttpConnector,
) -> Built {
    let mut builder = GoogleCloudStorageBuilder::new()
        .with_http_connector(http)
        .with_bucket_name(&at.bucket)
        // A batch needs the JSON API. All other requests use the XML API, whose errors we know.
        .with_disable_bulk_delete(true);
    if let Some(endpoint) = endpoint {
        builder = builder.with_base_url(&endpoint);
    }
    for (name, value) in &secrets.options {
        builder = builder.with_config(name.parse()?, value);
    }
    Ok(Arc::new(builder.build()?))
}

fn azure(
    at: &AzureLocation,
    endpoint: Option<String>,
    secrets: &Secrets,
    http: impl HttpConnector,
) -> Built {
    let mut builder = MicrosoftAzureBuilder::new()
        .with_http_connector(http)
        .with_account(&at.account)
        .with_container_name(&at.container);
    if let Some(endpoint) = endpoint {
        builder = builder.with_endpoint(endpoint);
    }
    for (name, value) in &secrets.options {
        builder = builder.with_config(name.parse()?, value);
    }
    Ok(Arc::new(builder.build()?))
}

#[cfg(test)]
mod tests {
    use metafs_namespace::settings::Identity;
    use object_store::client::{
        HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    };

    use super::*;
    use crate::failure::{Failure, Meaning};

    /// Sends nothing, and fails with the URL and the headers of the request.
    #[derive(Debug)]
    struct Echo;

    #[async_trait::async_trait]
    impl HttpService for Echo {
        async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
            let message = format!("{} {:?}", request.uri(), request.headers());
            let failure = Failure { meaning: Meaning::Error(StoreErrorKind::Server), message };
            Err(HttpError::new(HttpErrorKind::Unknown, failure))
        }
    }

    impl HttpConnector for Echo {
        fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
            Ok(HttpClient::new(Self))
        }
    }

    /// The first request for creating an object. Each value is both a file and a variable.
    async fn first_request(location: Location, values: &[(&str, &str)]) -> String {
        let dir = tempfile::tempdir().unwrap();
        values.iter().for_each(|(name, text)| std::fs::write(dir.path().join(name), text).unwrap());
        let environment = |name: &str| {
            let path = dir.path().join(name);
            let text = std::fs::read_to_string(&path).ok()?;
            Some(if name.ends_with("_FILE") { path.display().to_string() } else { text })
        };
        let secrets = Secrets::read(&location, Some(dir.path()), &environment).unwrap();
        let (purpose, mode) = Purpose::of_write(&location, IfExists::Fail);
        let client = build(&location, purpose, &secrets, Echo).unwrap();
        let result = client.put_opts(&"o".into(), "v".into(), mode.into()).await;
        Failure::of(&result.unwrap_err()).message
    }

    #[track_caller]
    fn assert_request(request: &str, url: &str, part: &str) {
        assert!(request.starts_with(url) && request.contains(part), "{request}");
    }

    #[tokio::test]
    async fn each_cloud_gets_its_url_and_its_condition() {
        let (bucket, region) = (String::from("b"), Some("cn-north-1".into()));
        let gcs = GcsLocation { bucket: bucket.clone(), ..Default::default() };
        let key =
            r#"{"private_key":"","private_key_id":"","client_email":"","disable_oauth":true}"#;
        let request = first_request(Location::Gcs(gcs), &[("serviceAccountKey", key)]).await;
        assert_request(
            &request,
            "https://storage.googleapis.com/b/o",
            "x-goog-if-generation-match",
        );

        let s3 = S3Location { bucket, region, virtual_hosted_style: true, ..Default::default() };
        let keys = [("accessKeyId", "i"), ("accessKeySecret", "s"), ("securityToken", "t")];
        let request = first_request(Location::S3(s3), &keys).await;
        assert_request(&request, "https://b.s3.cn-north-1.amazonaws.com.cn/o", "if-none-match");
        assert!(request.contains("x-amz-checksum-sha256"), "{request}");

        let azure =
            AzureLocation { account: "a".into(), container: "c".into(), ..Default::default() };
        let request = first_request(Location::Azure(azure), &[("sasToken", "?sig=s")]).await;
        assert_request(&request, "https://a.blob.core.windows.net/c/o?sig=s", "if-none-match");
    }

    #[tokio::test]
    async fn oss_gets_the_bucket_in_the_host_name_its_own_condition_and_no_chunks() {
        let keys = [("accessKeyId", "i"), ("accessKeySecret", "s")];
        for virtual_hosted_style in [false, true] {
            let endpoint = Some("https://s3.oss-cn-hangzhou-internal.aliyuncs.com".into());
            let s3 = S3Location { bucket: "b".into(), endpoint, ..Default::default() };
            let s3 = S3Location { virtual_hosted_style, ..s3 };
            let request = first_request(Location::S3(s3), &keys).await;
            let url = "https://b.s3.oss-cn-hangzhou-internal.aliyuncs.com/o ";
            assert_request(&request, url, r#""x-oss-forbid-overwrite": "true""#);
            for refused in ["if-none-match", "STREAMING", "aws-chunked", "x-amz-checksum"] {
                assert!(!request.contains(refused), "{request}");
            }
        }
    }

    #[tokio::test]
    async fn the_token_of_the_pod_goes_to_the_issuer_that_its_variables_name() {
        let (identity, issuer) = (Identity::Pod, "https://issuer.test");
        let s3 = Location::S3(S3Location { identity, ..Default::default() });
        let web = [
            ("AWS_ROLE_ARN", "r"),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", "jwt"),
            ("AWS_ENDPOINT_URL_STS", issuer),
        ];
        assert_request(&first_request(s3.clone(), &web).await, issuer, "WebIdentityToken=jwt");
        let agent = [
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", issuer),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "jwt"),
        ];
        assert_request(&first_request(s3, &agent).await, issuer, "authorization");

        let azure = AzureLocation { account: "a".into(), identity, ..Default::default() };
        let workload = [
            ("AZURE_CLIENT_ID", "c"),
            ("AZURE_TENANT_ID", "t"),
            ("AZURE_FEDERATED_TOKEN_FILE", "jwt"),
            ("AZURE_AUTHORITY_HOST", issuer),
        ];
        assert_request(
            &first_request(Location::Azure(azure), &workload).await,
            issuer,
            "/t/oauth2",
        );
    }

    #[tokio::test]
    async fn a_write_names_the_kms_key() {
        let s3 = S3Location { kms_key_id: Some("alias/k".into()), ..Default::default() };
        let keys = [("accessKeyId", "i"), ("accessKeySecret", "s")];
        let request = first_request(Location::S3(s3), &keys).await;
        assert_request(&request, "https://", r#"encryption": "aws:kms""#);
        assert_request(&request, "https://", r#"aws-kms-key-id": "alias/k""#);
    }

    #[test]
    fn an_endpoint_with_a_bad_port_is_an_error() {
        let s3 = S3Location { endpoint: Some("http://s3.test:99999".into()), ..Default::default() };
        let secrets = Secrets { options: Vec::new(), authority: None };
        let error = build(&Location::S3(s3), Purpose::General, &secrets, Echo).unwrap_err();
        assert!(error.message.contains("no valid URL"), "{error}");
    }
}
