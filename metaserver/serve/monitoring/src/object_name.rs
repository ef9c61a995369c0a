//! Patterns for the names of beans (`javax.management.ObjectName`), such as `Hadoop:name=FS*,*`.

use std::collections::BTreeMap;

pub struct Pattern<'a> {
    domain: &'a str,
    properties: BTreeMap<&'a str, &'a str>,
    /// Whether a name may have more properties.
    is_open: bool,
}

impl<'a> Pattern<'a> {
    /// # Errors
    /// What is wrong with the text.
    pub fn parse(text: &'a str) -> Result<Self, &'static str> {
        let text = if text.is_empty() { "*:*" } else { text };
        let (domain, list) = text.split_once(':').ok_or("a colon must follow the domain")?;
        let mut pattern = Self { domain, properties: BTreeMap::new(), is_open: false };
        for property in list.split(',') {
            if property == "*" && !pattern.is_open {
                pattern.is_open = true;
                continue;
            }
            let (key, value) = property.split_once('=').ok_or("a property must be KEY=VALUE")?;
            if key.is_empty() || key.contains(['*', '?', ':']) {
                return Err("a key must not be empty, or contain a wildcard or a colon");
            }
            if !value.starts_with('"') && value.contains([':', '=', '"']) {
                return Err("a value must not contain a colon, an equals sign or a quote");
            }
            if pattern.properties.insert(key, value).is_some() {
                return Err("a key must not be repeated");
            }
        }
        Ok(pattern)
    }

    pub fn matches(&self, domain: &str, properties: &[(&str, &str)]) -> bool {
        fits(self.domain, domain)
            && (self.is_open || self.properties.len() == properties.len())
            && self.properties.iter().all(|(wanted, pattern)| {
                properties.iter().any(|(key, value)| key == wanted && fits(pattern, value))
            })
    }
}

/// Whether a text in ASCII fits a pattern with `*` and `?`. It never backtracks.
fn fits(pattern: &str, text: &str) -> bool {
    // Whether the pattern so far fits the first N bytes.
    let mut fitting = vec![false; text.len() + 1];
    fitting[0] = true;
    for wanted in pattern.bytes() {
        let Some(shortest) = fitting.iter().position(|fits| *fits) else { return false };
        if wanted == b'*' {
            fitting[shortest..].fill(true);
            continue;
        }
        for (at, byte) in text.bytes().enumerate().rev() {
            fitting[at + 1] = fitting[at] && (wanted == b'?' || wanted == byte);
        }
        fitting[0] = false;
    }
    fitting[text.len()]
}
