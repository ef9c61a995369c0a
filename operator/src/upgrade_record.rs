//! What the operator records for upgrades, in a ConfigMap of its own. Neither an older operator nor
//! an older definition of the resource removes anything from it.

use std::collections::BTreeMap;

use metafs_crds::Security;
use serde_json::json;

const IMAGE: &str = "image";
const SECURITY: &str = "security";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct UpgradeRecord {
    /// The image that the operator last accepted for the servers.
    pub image: Option<String>,
    /// The same for `spec.security`.
    pub security: Option<Security>,
    /// The kept fields of the resource as JSON, by their paths. Those of newer operators stay too.
    pub fields: BTreeMap<String, String>,
}

impl UpgradeRecord {
    /// Reads the data of the ConfigMap.
    pub fn from_data(mut data: BTreeMap<String, String>) -> Self {
        let security = data.remove(SECURITY).and_then(|text| serde_json::from_str(&text).ok());
        Self { image: data.remove(IMAGE), security, fields: data }
    }

    /// Returns the data of the ConfigMap.
    pub fn to_data(&self) -> BTreeMap<String, String> {
        let mut data = self.fields.clone();
        data.extend(self.image.clone().map(|image| (IMAGE.to_owned(), image)));
        data.extend(self.security.iter().map(|spec| (SECURITY.into(), json!(spec).to_string())));
        data
    }
}
