//! Reads the credentials for an object store, from files or from what the cloud gives to a pod.
//!
//! It finds one whole set or fails, because `object_store` would otherwise ask the machine's
//! metadata address for the identity of the node.

use std::path::Path;

use metafs_backup::{CredentialFiles, read_credential};
use metafs_namespace::settings::{Identity, Location};

/// Names and values of options of `object_store`.
type Options = Vec<(&'static str, String)>;

/// Looks up a variable of the environment.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

// The names that each file may have.
const KEY_ID: &[&str] = &["accessKeyId", "AWS_ACCESS_KEY_ID"];
const KEY_SECRET: &[&str] = &["accessKeySecret", "secretAccessKey", "AWS_SECRET_ACCESS_KEY"];
const TOKEN: &[&str] = &["securityToken", "sessionToken", "AWS_SESSION_TOKEN"];

// Sets of options. Their variables have the same names in upper case.
const WEB_IDENTITY: &[&str] = &["aws_role_arn", "aws_web_identity_token_file"];
const EKS_POD_IDENTITY: &[&str] =
    &["aws_container_credentials_full_uri", "aws_container_authorization_token_file"];
const AZURE_IDENTITY: &[&str] =
    &["azure_client_id", "azure_tenant_id", "azure_federated_token_file"];

#[derive(Clone, PartialEq, Eq)]
pub struct Secrets {
    pub options: Options,
    /// The certificates of a private CA, in PEM.
    pub authority: Option<String>,
}

impl Secrets {
    /// # Errors
    /// A message that names the file or variable, and has nothing of its value.
    pub fn read(
        location: &Location,
        dir: Option<&Path>,
        environment: Environment<'_>,
    ) -> Result<Self, String> {
        let store = location.credentials_name().unwrap_or_default();
        let files = dir.map(|dir| CredentialFiles::of(dir, &store));
        let keys =
            || files.ok_or("no directory with credentials is configured (backupCredentials)");
        let options = match location {
            Location::S3(s3) if s3.identity == Identity::Pod => pod_identity(
                environment,
                &[WEB_IDENTITY, EKS_POD_IDENTITY],
                "aws_endpoint_url_sts",
            )?,
            Location::Azure(azure) if azure.identity == Identity::Pod => {
                pod_identity(environment, &[AZURE_IDENTITY], "azure_authority_host")?
            }
            // GKE answers for the pod at the metadata address.
            Location::Gcs(gcs) if gcs.identity == Identity::Pod => Vec::new(),
            Location::S3(_) => s3_keys(keys()?)?,
            Location::Azure(_) => azure_keys(keys()?)?,
            Location::Gcs(_) => gcs_key(keys()?)?,
            Location::Tablestore(_) | Location::Directory(_) => Vec::new(),
        };
        let authority =
            files.map(|own| read_text(own.dir, &own.authority())).transpose()?.flatten();
        Ok(Self { options, authority })
    }
}

fn s3_keys(files: CredentialFiles<'_>) -> Result<Options, String> {
    let required = |names| read_line(files, names)?.ok_or_else(|| missing(files, names));
    let mut options = vec![
        ("aws_access_key_id", required(KEY_ID)?),
        ("aws_secret_access_key", required(KEY_SECRET)?),
    ];
    options.extend(read_line(files, TOKEN)?.map(|token| ("aws_session_token", token)));
    Ok(options)
}

fn azure_keys(files: CredentialFiles<'_>) -> Result<Options, String> {
    match (read_line(files, &["accountKey"])?, read_line(files, &["sasToken"])?) {
        (Some(key), _) => Ok(vec![("azure_storage_account_key", key)]),
        (None, Some(token)) => Ok(vec![("azure_storage_sas_token", token)]),
        (None, None) => Err(missing(files, &["accountKey", "sasToken"])),
    }
}

fn gcs_key(files: CredentialFiles<'_>) -> Result<Options, String> {
    let part = "serviceAccountKey";
    let (dir, name) = (files.dir, files.name(part));
    let key = read_text(dir, &name)?.ok_or_else(|| missing(files, &[part]))?;
    // The error of the parser could quote the key.
    if !serde_json::from_str(&key).is_ok_and(|key: serde_json::Value| key.is_object()) {
        return Err(format!("{} must be a key in JSON", dir.join(name).display()));
    }
    Ok(vec![("google_service_account_key", key)])
}

/// The first set whose variables all exist, and the URL of the tokens' `issuer` if that is set.
fn pod_identity(
    environment: Environment<'_>,
    sets: &[&[&'static str]],
    issuer: &'static str,
) -> Result<Options, String> {
    let option = |name: &'static str| {
        Some((name, environment(&name.to_uppercase()).filter(|value| !value.is_empty())?))
    };
    let whole = sets.iter().find_map(|set| set.iter().copied().map(option).collect());
    let mut options: Options = whole.ok_or_else(|| {
        let sets = Vec::from_iter(sets.iter().map(|set| set.join(", ").to_uppercase()));
        format!("the pod has no identity: it needs the variables {}", sets.join("; or "))
    })?;
    options.extend(option(issuer));
    for (name, value) in &options {
        let (is_valid, rule) = match *name {
            _ if name.ends_with("_file") => (Path::new(value).is_file(), "a file that exists"),
            _ if name.ends_with("_uri") || *name == issuer => (is_url(value), "a URL"),
            _ => (
                value.chars().all(|c| c.is_ascii_alphanumeric() || "+=,.@_-:/".contains(c)),
                "an id",
            ),
        };
        if !is_valid {
            return Err(format!("the variable {} must be {rule}", name.to_uppercase()));
        }
    }
    Ok(options)
}

/// `object_store` panics unless both parsers accept a URL.
pub fn is_url(text: &str) -> bool {
    reqwest::Url::parse(text).is_ok_and(|url| url.has_host()) && text.parse::<http::Uri>().is_ok()
}

fn missing(files: CredentialFiles<'_>, names: &[&str]) -> String {
    let names = Vec::from_iter(names.iter().map(|part| files.name(part)));
    format!("the file {} in {} is missing or empty", names.join(" or "), files.dir.display())
}

/// The value in the first of these files that has one.
fn read_line(files: CredentialFiles<'_>, names: &[&str]) -> Result<Option<String>, String> {
    for part in names {
        let (dir, name) = (files.dir, files.name(part));
        let Some(value) = read_credential(dir, &name).map_err(|error| error.0)? else { continue };
        // It could not stand in a header.
        if value.contains(char::is_control) {
            return Err(format!("{} has a control character", dir.join(name).display()));
        }
        return Ok(Some(value));
    }
    Ok(None)
}

fn read_text(dir: &Path, name: &str) -> Result<Option<String>, String> {
    let path = dir.join(name);
    match metafs_settings_file::text::read(&path) {
        Ok(text) => Ok(Some(text).filter(|text| !text.trim().is_empty())),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("{}: {error}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::settings::{AzureLocation, GcsLocation, S3Location};

    use super::*;

    #[test]
    fn missing_credentials_are_named_and_nothing_takes_their_place() {
        let (dir, identity) = (tempfile::tempdir().unwrap(), Identity::Pod);
        let environment = |name: &str| {
            ["AWS_ACCESS_KEY_ID", "AWS_ROLE_ARN", "AZURE_CLIENT_ID"]
                .contains(&name)
                .then(|| "x".into())
        };
        for (location, named) in [
            (Location::S3(S3Location::default()), "accessKeyId"),
            (Location::Gcs(GcsLocation::default()), "serviceAccountKey"),
            (Location::Azure(AzureLocation::default()), "accountKey or sasToken"),
            (Location::S3(S3Location { identity, ..Default::default() }), "IDENTITY_TOKEN_FILE"),
            (Location::Azure(AzureLocation { identity, ..Default::default() }), "AZURE_TENANT_ID"),
        ] {
            let error = Secrets::read(&location, Some(dir.path()), &environment).err().unwrap();
            assert!(error.contains(named), "{error}");
        }
    }

    #[test]
    fn a_store_with_files_of_its_own_takes_no_part_of_the_common_key() {
        let dir = tempfile::tempdir().unwrap();
        let write = |name, text| std::fs::write(dir.path().join(name), text).unwrap();
        let read = |endpoint: &str| {
            let (bucket, endpoint) = ("b".to_owned(), Some(endpoint.to_owned()));
            let store = Location::S3(S3Location { bucket, endpoint, ..Default::default() });
            let secrets = Secrets::read(&store, Some(dir.path()), &|_| None);
            secrets.map(|all| String::from_iter(all.options.into_iter().map(|(_, value)| value)))
        };
        for name in ["accessKeyId", "accessKeySecret", "securityToken"] {
            write(name, "c");
        }
        write("b_two.test_9000.accessKeyId", "i");
        assert!(read("http://two.test:9000").unwrap_err().contains("_9000.accessKeySecret"));
        write("b_two.test_9000.secretAccessKey", "s");
        assert_eq!(read("http://two.test:9000/").unwrap(), "is");
        assert_eq!(read("http://one.test:9000").unwrap(), "ccc");
    }

    #[test]
    fn keys_may_have_the_names_of_aws_and_bad_ones_are_not_quoted() {
        let dir = tempfile::tempdir().unwrap();
        let write = |name, text| std::fs::write(dir.path().join(name), text).unwrap();
        write("AWS_ACCESS_KEY_ID", "id\n");
        write("secretAccessKey", "secret");
        let values = s3_keys(CredentialFiles::of(dir.path(), "s"))
            .unwrap()
            .into_iter()
            .map(|(_, value)| value);
        assert_eq!(Vec::from_iter(values), ["id", "secret"]);
        write("sessionToken", "hidden\0");
        write("serviceAccountKey", "\"hidden\"");
        for error in [
            s3_keys(CredentialFiles::of(dir.path(), "s")).unwrap_err(),
            gcs_key(CredentialFiles::of(dir.path(), "s")).unwrap_err(),
        ] {
            assert!(!error.contains("hidden"), "{error}");
        }
    }
}
