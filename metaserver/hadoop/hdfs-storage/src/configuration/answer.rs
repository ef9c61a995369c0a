//! Reads a daemon's answer to `/conf`, which has all its files in one, with Hadoop's defaults.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::deprecated::present_name;
use super::{Configuration, Environment, Error, FILES, Origin, xml};

/// What a daemon shows in place of a sensitive value, in XML and in JSON.
const REDACTED: [&str; 2] = ["******", "<redacted>"];

fn is_redacted(value: &str) -> bool {
    REDACTED.iter().any(|mark| value.contains(mark))
}

/// Whether each NameNode gives itself this property, so that no administrator has chosen it.
fn is_set_at_start(property: &xml::Property) -> bool {
    const FILTERS: [&str; 2] = [
        "org.apache.hadoop.http.lib.StaticUserWebFilter",
        "org.apache.hadoop.hdfs.web.AuthFilterInitializer",
    ];
    let value = property.value.as_deref().unwrap_or_default();
    match property.name.as_str() {
        "dfs.namenode.startup" | "mapreduce.client.genericoptionsparser.used" => true,
        "hadoop.http.filter.initializers" => value.split(',').all(|it| FILTERS.contains(&it)),
        name => name.starts_with("rpc.engine."),
    }
}

impl Configuration {
    /// Parses an answer to `/conf`, and opens no file that it names. Errors start with `source`.
    ///
    /// # Errors
    /// The text is no such answer.
    pub fn from_answer(text: &str, source: &str, environment: &Environment) -> Result<Self, Error> {
        let source = Path::new(source);
        let mut properties = xml::parse_alone(text).map_err(|why| Error::file(source, why))?;
        let names: BTreeSet<String> = properties.iter().map(|it| it.name.clone()).collect();
        if !names.contains("fs.defaultFS") || FILES.iter().any(|name| source.ends_with(name)) {
            let problem = "it is no whole answer of a NameNode's /conf. Pass such an answer, or \
                           the directory with core-site.xml and hdfs-site.xml";
            return Err(Error::file(source, problem));
        }
        // A daemon copies values to former names, and does not keep these copies up to date.
        properties.retain(|it| {
            let present = present_name(&it.name);
            present == it.name || !names.contains(present)
        });
        properties.retain(|it| !(it.is_default && it.value.as_deref().is_some_and(is_redacted)));
        let defaults = properties.iter().filter(|it| it.is_default || is_set_at_start(it));
        let defaults = defaults.map(|it| present_name(&it.name).to_owned()).collect();
        let merged = Self::merge(properties, environment.clone());
        Ok(Self { defaults, origin: Origin::Answer, ..merged })
    }

    /// Whether a value uses an environment variable, which only the daemon can know.
    pub fn uses_environment(&self) -> bool {
        self.values.iter().any(|(key, value)| self.sets(key) && value.contains("${env."))
    }

    /// Replaces such values with those that the daemon has computed.
    pub fn resolve(&mut self, mut computed: BTreeMap<String, String>) {
        for (key, value) in self.values.iter_mut().filter(|(_, value)| value.contains("${env.")) {
            if let Some(own) = computed.remove(key) {
                *value = own;
            }
        }
    }

    /// Keeps the mark of a redacted value from being carried over as a name or a list.
    pub(super) fn require_visible(&self, key: &str, value: &str) -> Result<(), Error> {
        if self.origin == Origin::Answer && is_redacted(value) {
            let problem = "is needed, but /conf hides its value because of \
                           hadoop.security.sensitive-config-keys. Check the NameNode's files instead";
            return Err(Error::key(key, problem));
        }
        Ok(())
    }
}
