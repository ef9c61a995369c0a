//! Reads `hadoop-policy.xml`. A NameNode lays it over its other files, and omits it from `/conf`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::{Configuration, Environment, Error, xml};

/// The policy file of a configuration directory, if it has one.
pub(super) fn file_in(directory: &Path, environment: &Environment) -> Option<PathBuf> {
    let name = environment.property("hadoop.policy.file").unwrap_or("hadoop-policy.xml");
    Some(directory.join(name)).filter(|file| file.symlink_metadata().is_ok())
}

impl Configuration {
    pub fn policy_file(&self) -> Option<&Path> {
        self.policy_file.as_deref()
    }

    pub fn with_policy_file(self, file: &Path) -> Self {
        Self { policy_file: Some(file.to_owned()), ..self }
    }

    /// Reads the policy file, and returns the values of `keys`. They are not trimmed, because a
    /// space separates users from groups.
    ///
    /// # Errors
    /// The file cannot be read, or a variable has no value.
    pub fn policy(
        &self,
        keys: impl Iterator<Item = String>,
    ) -> Result<BTreeMap<String, String>, Error> {
        let mut all = self.clone();
        if let Some(file) = &self.policy_file {
            let directory = file.parent().unwrap_or(Path::new(""));
            let properties = xml::read(directory, std::slice::from_ref(file))?.properties;
            let own = Self::merge(properties, Environment::default()).values;
            all.values.extend(own.into_iter().filter(|(key, _)| !self.finals.contains(key)));
        }
        let mut values = BTreeMap::new();
        for key in keys {
            if let Some(value) = all.expand(&key)? {
                values.insert(key, value.text);
            }
        }
        Ok(values)
    }
}
