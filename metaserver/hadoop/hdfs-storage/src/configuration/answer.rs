//! Reads a daemon's answer to `/conf`, which has all its files in one, with Hadoop's defaults.

use std::collections::BTreeSet;
use std::path::Path;

use super::deprecated::present_name;
use super::{Configuration, Environment, Error, FILES, Origin, xml};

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
        let defaults = properties.iter().filter(|it| it.is_default);
        let defaults = defaults.map(|it| present_name(&it.name).to_owned()).collect();
        let merged = Self::merge(properties, environment.clone());
        Ok(Self { defaults, origin: Origin::Answer, ..merged })
    }
}
