//! The settings under Hadoop's names, in the forms of its `ConfServlet`.
//!
//! Only what is listed here is shown, so a new setting cannot reveal a secret.

use std::collections::BTreeMap;

use metafs_namespace::Settings;
use serde_json::json;

use crate::facts::Addresses;

/// Stands where Hadoop names the file of a property.
const SOURCE: &str = "metafs";

type Properties = BTreeMap<String, String>;

pub fn properties(settings: &Settings, addresses: &Addresses) -> Properties {
    let (service, own) = (&settings.nameservice, &addresses.name);
    let mut all = Properties::new();
    let mut set = |name: &str, value: &dyn ToString| {
        all.insert(name.to_owned(), value.to_string());
    };
    set("fs.defaultFS", &format!("hdfs://{service}"));
    set("fs.trash.interval", &settings.trash_interval_minutes);
    set("fs.trash.checkpoint.interval", &settings.trash_checkpoint_interval_minutes.unwrap_or(0));
    set("hadoop.security.authentication", &"simple");
    set("dfs.replication", &settings.default_replication);
    set("dfs.blocksize", &settings.default_block_size);
    set("dfs.permissions.enabled", &settings.permissions_enabled);
    set("dfs.permissions.superusergroup", &settings.supergroup);
    set("dfs.namenode.acls.enabled", &true);
    set("dfs.namenode.xattrs.enabled", &true);
    set("dfs.namenode.accesstime.precision", &settings.access_time_precision_ms.unwrap_or(0));
    set("dfs.namenode.lease-hard-limit-sec", &settings.lease_hard_limit_seconds);
    set("dfs.namenode.fs-limits.max-directory-items", &settings.max_directory_items);
    set("dfs.namenode.fs-limits.max-xattrs-per-inode", &settings.max_xattrs_per_inode);
    set("dfs.namenode.fs-limits.max-xattr-size", &settings.max_xattr_size);
    set("dfs.namenode.fs-limits.min-block-size", &settings.min_block_size.unwrap_or(0));
    set("dfs.nameservices", service);
    set("dfs.nameservice.id", service);
    set("dfs.ha.namenode.id", own);
    let members = Vec::from_iter(addresses.web.keys().map(String::as_str));
    set(&format!("dfs.ha.namenodes.{service}"), &members.join(","));
    // Members do not know each other's ports for RPC.
    set("dfs.namenode.rpc-address", &addresses.rpc());
    set(&format!("dfs.namenode.rpc-address.{service}.{own}"), &addresses.rpc());
    for (member, address) in &addresses.web {
        set(&format!("dfs.namenode.http-address.{service}.{member}"), address);
        if member == own {
            set("dfs.namenode.http-address", address);
        }
    }
    all
}

/// Returns all properties, or the one with a name. `None`: there is no such property.
pub fn json(all: &Properties, name: Option<&str>) -> Option<String> {
    let one = |(key, value): (&String, &String)| json!({ "key": key, "value": value, "isFinal": false, "resource": SOURCE });
    let answer = match name {
        Some(name) => json!({ "property": one(all.get_key_value(name)?) }),
        None => json!({ "properties": Vec::from_iter(all.iter().map(one)) }),
    };
    Some(answer.to_string())
}

/// Like [`json()`].
pub fn xml(all: &Properties, name: Option<&str>) -> Option<String> {
    let one = |(name, value): (&String, &String)| {
        format!(
            "<property><name>{}</name><value>{}</value><final>false</final>\
             <source>{SOURCE}</source></property>\n",
            escape(name),
            escape(value)
        )
    };
    let properties = match name {
        Some(name) => one(all.get_key_value(name)?),
        None => all.iter().map(one).collect(),
    };
    let head = r#"<?xml version="1.0" encoding="UTF-8" standalone="no"?>"#;
    Some(format!("{head}<configuration>\n{properties}</configuration>"))
}

fn escape(text: &str) -> String {
    // XML has no way to write most of these.
    metafs_types::markup::escape(text).replace(char::is_control, "\u{fffd}")
}
