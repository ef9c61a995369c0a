//! Reads the credentials for Tablestore from files that Kubernetes mounts from a Secret.
//!
//! They are read again while the server runs, so that new credentials need no restart.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_namespace::settings::CREDENTIAL_FILES;
use metafs_tablestore::{Credentials, CredentialsError, CredentialsProvider};
use parking_lot::Mutex;

/// Names of the files. The last one exists only with temporary credentials.
const KEY_ID: &str = "accessKeyId";
const KEY_SECRET: &str = "accessKeySecret";
const TOKEN: &str = "securityToken";

const AUTHORITY: &str = "ca.crt";

/// Time for which the files are not read again.
const CACHE_TIME: Duration = Duration::from_secs(1);

type CredentialsResult = Result<Arc<Credentials>, CredentialsError>;

/// Chooses between the files `STORE.NAME` of one store, and the files `NAME` of all stores.
#[derive(Clone, Copy, Debug)]
pub struct CredentialFiles<'a> {
    pub dir: &'a Path,
    store: &'a str,
    has_own_keys: bool,
}

impl<'a> CredentialFiles<'a> {
    /// `store`: see [`metafs_namespace::settings::Location::credentials_name`].
    pub fn of(dir: &'a Path, store: &'a str) -> Self {
        let mut keys = CREDENTIAL_FILES.into_iter().filter(|file| *file != AUTHORITY);
        let has_own_keys = keys.any(|file| dir.join(format!("{store}.{file}")).exists());
        Self { dir, store, has_own_keys }
    }

    /// The file with a part of the key. The parts of two keys are never mixed.
    pub fn name(&self, part: &str) -> String {
        if self.has_own_keys { format!("{}.{part}", self.store) } else { part.to_owned() }
    }

    /// The file with the certificates of a private CA.
    pub fn authority(&self) -> String {
        let own = format!("{}.{AUTHORITY}", self.store);
        if self.dir.join(&own).exists() { own } else { AUTHORITY.to_owned() }
    }
}

pub(super) struct MountedCredentials {
    dir: Option<PathBuf>,
    store: String,
    last: Mutex<Option<(Instant, CredentialsResult)>>,
}

impl MountedCredentials {
    /// `dir` is the directory with the files; `None` if the configuration has none.
    pub(super) fn new(dir: Option<PathBuf>, store: &str) -> Self {
        Self { dir, store: store.to_owned(), last: Mutex::default() }
    }

    fn read(&self) -> CredentialsResult {
        let Some(dir) = &self.dir else {
            return Err(CredentialsError(
                "the server's configuration has no tablestoreCredentials: set it to the directory \
                 with the files accessKeyId and accessKeySecret"
                    .into(),
            ));
        };
        let files = CredentialFiles::of(dir, &self.store);
        let required = |name: &str| {
            read_credential(dir, &files.name(name))?.ok_or_else(|| {
                let path = dir.join(files.name(name));
                CredentialsError(format!("{} is missing or empty", path.display()))
            })
        };
        Ok(Arc::new(Credentials {
            access_key_id: required(KEY_ID)?,
            access_key_secret: required(KEY_SECRET)?,
            security_token: read_credential(dir, &files.name(TOKEN))?,
        }))
    }
}

/// Reads a file and removes white space around the text; `None` if it is missing or empty.
///
/// # Errors
/// If it cannot be read, or has several lines. The message has nothing of the text.
pub fn read_credential(dir: &Path, name: &str) -> Result<Option<String>, CredentialsError> {
    let path = dir.join(name);
    match metafs_settings_file::text::read(&path) {
        Ok(text) => {
            let mut lines =
                text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty());
            match (lines.next(), lines.next()) {
                (value, None) => Ok(value.map(|(line, _)| line.to_owned())),
                (_, Some((_, number))) => Err(CredentialsError(format!(
                    "{}, line {number}: the file must have only the {name}, in one line",
                    path.display()
                ))),
            }
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(CredentialsError(format!("{}: {error}", path.display()))),
    }
}

impl CredentialsProvider for MountedCredentials {
    fn credentials(&self) -> CredentialsResult {
        let mut last = self.last.lock();
        if let Some((read, credentials)) = &*last
            && read.elapsed() < CACHE_TIME
        {
            return credentials.clone();
        }
        // This is quick: a few hundred bytes in a file system in memory, at most once per second.
        let credentials = self.read();
        *last = Some((Instant::now(), credentials.clone()));
        credentials
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_credentials_are_used_and_errors_name_the_missing_file() {
        let dir = tempfile::tempdir().unwrap();
        let credentials =
            || MountedCredentials::new(Some(dir.path().to_owned()), "s").credentials();
        assert!(credentials().unwrap_err().0.contains("accessKeyId is missing"));
        std::fs::write(dir.path().join(KEY_ID), "id\n").unwrap();
        assert!(credentials().unwrap_err().0.contains("accessKeySecret is missing"));
        std::fs::write(dir.path().join(KEY_SECRET), "one").unwrap();
        assert_eq!(*credentials().unwrap(), Credentials::new("id", "one"));
        std::fs::write(dir.path().join(KEY_SECRET), "two").unwrap();
        std::fs::write(dir.path().join(TOKEN), "token").unwrap();
        let security_token = Some("token".into());
        let temporary = Credentials { security_token, ..Credentials::new("id", "two") };
        assert_eq!(*credentials().unwrap(), temporary);
        assert!(
            MountedCredentials::new(None, "s")
                .credentials()
                .unwrap_err()
                .0
                .contains("tablestoreCredentials")
        );
    }

    #[test]
    fn a_byte_order_mark_is_ignored_and_a_second_line_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let read = |text: &str| {
            std::fs::write(dir.path().join(TOKEN), text).unwrap();
            read_credential(dir.path(), TOKEN)
        };
        assert_eq!(read("\u{feff}token\r\n\r\n").unwrap().as_deref(), Some("token"));
        assert_eq!(read("\u{feff}\r\n").unwrap(), None);
        let error = read("hidden\nhidden\n").unwrap_err().0;
        assert!(error.contains("securityToken, line 2") && !error.contains("hidden"), "{error}");
    }
}
