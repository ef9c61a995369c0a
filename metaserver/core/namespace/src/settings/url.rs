//! Writes and reads the location of a backup as one URL. It never contains credentials.

use std::fmt;
use std::str::FromStr;

use super::{
    AzureLocation, BackupSettings, DirectoryLocation, GcsLocation, Identity, Location, S3Location,
    TablestoreLocation,
};

/// For messages.
pub const URL_FORMS: &str = "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, \
                             azure://ACCOUNT/CONTAINER/PREFIX, tablestore://INSTANCE/PREFIX or \
                             file:///DIRECTORY/PREFIX";

const NO_KEYS: &str = "Keys belong into the directory of credentials";

/// For example `s3://bucket/demo?endpoint=https://host:9000&region=eu-1`.
///
/// The parameters have the names of the store's settings. [`Location::check`] checks their values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupUrl {
    pub location: Location,
    /// A path does not show where its prefix starts, so the URL of a directory is read without one.
    pub prefix: Option<String>,
}

impl BackupSettings {
    pub fn url(&self) -> Option<BackupUrl> {
        Some(BackupUrl { location: self.location().ok()?, prefix: Some(self.prefix.clone()) })
    }
}

/// A field of a store that is not in the path of its URL.
enum Parameter<'a> {
    Text(&'a mut String),
    Optional(&'a mut Option<String>),
    Flag(&'a mut bool),
    Login(&'a mut Identity),
}

fn parameters(location: &mut Location) -> Vec<(&'static str, Parameter<'_>)> {
    use Parameter::{Flag, Login, Optional, Text};
    match location {
        Location::Tablestore(TablestoreLocation { endpoint, region, .. }) => {
            vec![("endpoint", Text(endpoint)), ("region", Optional(region))]
        }
        Location::S3(s3) => vec![
            ("endpoint", Optional(&mut s3.endpoint)),
            ("region", Optional(&mut s3.region)),
            ("virtualHostedStyle", Flag(&mut s3.virtual_hosted_style)),
            ("kmsKeyId", Optional(&mut s3.kms_key_id)),
            ("identity", Login(&mut s3.identity)),
        ],
        Location::Gcs(GcsLocation { endpoint, identity, .. })
        | Location::Azure(AzureLocation { endpoint, identity, .. }) => {
            vec![("endpoint", Optional(endpoint)), ("identity", Login(identity))]
        }
        Location::Directory(_) => Vec::new(),
    }
}

impl Parameter<'_> {
    /// `None`: it has its default.
    fn get(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text.as_str()).filter(|text| !text.is_empty()),
            Self::Optional(text) => text.as_deref(),
            Self::Flag(flag) => (**flag).then_some("true"),
            Self::Login(identity) => (**identity == Identity::Pod).then_some("Pod"),
        }
    }

    /// The error names the valid values.
    fn set(self, value: &str) -> Result<(), &'static str> {
        match (self, value) {
            (Self::Text(text), _) => *text = value.into(),
            (Self::Optional(text), _) => *text = Some(value.into()),
            (Self::Flag(flag), _) => *flag = value.parse().map_err(|_| "true or false")?,
            (Self::Login(identity), "Keys") => *identity = Identity::Keys,
            (Self::Login(identity), "Pod") => *identity = Identity::Pod,
            (Self::Login(_), _) => return Err("Keys or Pod"),
        }
        Ok(())
    }
}

impl fmt::Display for BackupUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.location)?;
        self.prefix.iter().try_for_each(|prefix| write!(f, "/{prefix}"))?;
        let (mut location, mut separator) = (self.location.clone(), '?');
        for (name, parameter) in parameters(&mut location) {
            if let Some(value) = parameter.get() {
                write!(f, "{separator}{name}={value}")?;
                separator = '&';
            }
        }
        Ok(())
    }
}

/// An error repeats no part of the URL, which may have a key or a signature.
impl FromStr for BackupUrl {
    type Err = String;

    fn from_str(url: &str) -> Result<Self, String> {
        let (scheme, rest) = url.split_once("://").unwrap_or(("file", url));
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut names = path.trim_end_matches('/').split('/');
        let mut name = || names.next().unwrap_or_default().to_owned();
        let mut location = match scheme {
            "file" if rest.starts_with('/') => {
                let location = Location::Directory(DirectoryLocation { path: rest.into() });
                return Ok(Self { location, prefix: None });
            }
            _ if rest.contains('@') => return Err(format!("the URL takes no user. {NO_KEYS}")),
            "s3" | "s3a" => Location::S3(S3Location { bucket: name(), ..Default::default() }),
            "gs" => Location::Gcs(GcsLocation { bucket: name(), ..Default::default() }),
            "azure" => {
                let (account, container) = (name(), name());
                Location::Azure(AzureLocation { account, container, ..Default::default() })
            }
            "tablestore" => {
                Location::Tablestore(TablestoreLocation { instance: name(), ..Default::default() })
            }
            _ => return Err(format!("the URL must be {URL_FORMS}")),
        };
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            set_parameter(&mut location, pair)?;
        }
        let prefix = Some(Vec::from_iter(names).join("/")).filter(|prefix| !prefix.is_empty());
        Ok(Self { location, prefix })
    }
}

fn set_parameter(location: &mut Location, pair: &str) -> Result<(), String> {
    let (given, value) = pair.split_once('=').unwrap_or((pair, ""));
    let all = parameters(location);
    let known = Vec::from_iter(all.iter().map(|(name, _)| *name)).join(", ");
    let Some((name, parameter)) = all.into_iter().find(|(name, _)| *name == given) else {
        return Err(format!("the URL of this store takes only the parameters {known}. {NO_KEYS}"));
    };
    parameter.set(&unescape(value)).map_err(|valid| format!("{name} in the URL must be {valid}"))
}

/// Undoes the percent-encoding of the reserved characters that a valid value can have.
fn unescape(value: &str) -> String {
    let escapes = [("%3A", ":"), ("%2F", "/"), ("%5B", "["), ("%5D", "]")];
    escapes.into_iter().fold(value.to_owned(), |text, (code, plain)| {
        text.replace(code, plain).replace(&code.to_lowercase(), plain)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> BackupUrl {
        text.parse().unwrap()
    }

    #[test]
    fn each_store_is_read_as_it_is_written() {
        for store in ["s3://b", "gs://b", "azure://a/c", "tablestore://i"] {
            let BackupUrl { location, prefix } = read(&format!("{store}/x/y/"));
            assert_eq!((&*location.to_string(), prefix.as_deref()), (store, Some("x/y")));
            assert_eq!(read(store), BackupUrl { location, prefix: None });
        }
        for url in [
            "s3://b/p?endpoint=http://[::1]:9&region=r&virtualHostedStyle=true&kmsKeyId=alias/k",
            "gs://b/p?identity=Pod",
            "azure://a/c/p?endpoint=https://h/a&identity=Pod",
            "tablestore://i/p?endpoint=https://h&region=r",
            "file:///a?/b@c",
        ] {
            assert_eq!((read(url).to_string().as_str(), read(url).location.check()), (url, Ok(())));
        }
        assert_eq!(read("/a/b"), read("file:///a/b"));
        assert_eq!(read("gs://b?endpoint=http%3A%2f%2Fh"), read("gs://b?endpoint=http://h"));
    }

    #[test]
    fn a_wrong_url_is_explained_and_not_repeated() {
        for (url, expected) in [
            ("secret", "must be s3://"),
            ("https://host/secret", "must be s3://"),
            ("s3://id:secret@b", "takes no user"),
            ("azure://a/c?sig=secret", "only the parameters endpoint, identity"),
            ("s3://b?identity=secret", "must be Keys or Pod"),
        ] {
            let error = url.parse::<BackupUrl>().unwrap_err();
            assert!(error.contains(expected) && !error.contains("secret"), "{error}");
        }
    }
}
