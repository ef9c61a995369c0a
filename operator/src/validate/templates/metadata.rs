//! Checks labels and annotations. Kubernetes would check those of a claim template only when it
//! creates a claim, which may be in the middle of a repair.

use metafs_crds::spec::templates::MetadataTemplate;

use super::{require, reserved};
use crate::names;
use crate::validate::invalid::Invalid;

const RESERVED: &str = "is reserved for the operator or for Kubernetes: remove it";
const NAME: &str =
    "at most 63 letters, digits, '-', '_' and '.', with a letter or digit at each end";

pub fn check(field: &str, template: &MetadataTemplate) -> Result<(), Invalid> {
    for (part, entries) in [("labels", &template.labels), ("annotations", &template.annotations)] {
        for key in entries.keys() {
            let at = || format!("{field}.{part}[{key}]");
            require(is_key(key), at(), &format!("the key must be an optional DOMAIN/ and {NAME}"))?;
            require(!reserved::is_key(key), at(), RESERVED)?;
        }
    }
    template.labels.iter().try_for_each(|(key, value)| {
        let message = format!("the value must have {NAME}");
        require(value.is_empty() || is_name(value), format!("{field}.labels[{key}]"), &message)
    })
}

pub fn check_of_claims(field: &str, template: &MetadataTemplate) -> Result<(), Invalid> {
    for key in names::kept_annotations().keys() {
        let is_free = !template.annotations.contains_key(key);
        require(is_free, format!("{field}.annotations[{key}]"), RESERVED)?;
    }
    check(field, template)
}

fn is_key(key: &str) -> bool {
    match key.split_once('/') {
        Some((domain, name)) => {
            domain.len() <= 253 && domain.split('.').all(is_dns_label) && is_name(name)
        }
        None => is_name(key),
    }
}

fn is_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric();
    text.len() <= 63
        && text.starts_with(is_plain)
        && text.ends_with(is_plain)
        && text.chars().all(|c| is_plain(c) || "-_.".contains(c))
}

pub fn is_dns_label(text: &str) -> bool {
    is_name(text) && !text.contains(|c: char| c.is_ascii_uppercase() || "_.".contains(c))
}
