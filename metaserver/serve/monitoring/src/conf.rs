//! The settings under Hadoop's names, in the forms of its `ConfServlet`.
//!
//! A setting is shown only if its row names a key of HDFS, so a new one cannot reveal a secret.

use std::collections::BTreeMap;

use metafs_namespace::Settings;
use metafs_namespace::settings::{ROWS, Syntax};
use serde_json::{Value, json};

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
    let values = json!(settings);
    for row in ROWS.iter() {
        let Some(hdfs) = row.hdfs.filter(|hdfs| hdfs.syntax != Syntax::Compound) else { continue };
        match &values[row.name] {
            Value::Null if row.zero_is_unset => set(hdfs.key, &0),
            Value::Null => {}
            Value::String(text) => set(hdfs.key, text),
            value => set(hdfs.key, value),
        }
    }
    set("fs.defaultFS", &format!("hdfs://{service}"));
    set("hadoop.security.authentication", &"simple");
    set("dfs.namenode.acls.enabled", &true);
    set("dfs.namenode.xattrs.enabled", &true);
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
