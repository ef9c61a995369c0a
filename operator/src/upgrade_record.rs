//! What the operator records for upgrades, in a ConfigMap of its own. Neither an older operator nor
//! an older definition of the resource removes anything from it.

use std::collections::BTreeMap;

const IMAGE: &str = "image";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpgradeRecord {
    /// The image that the operator last accepted for the servers.
    pub image: Option<String>,
    /// The kept fields of the resource as JSON, by their paths. Those of newer operators stay too.
    pub fields: BTreeMap<String, String>,
}

impl UpgradeRecord {
    /// Reads the data of the ConfigMap.
    pub fn from_data(mut data: BTreeMap<String, String>) -> Self {
        Self { image: data.remove(IMAGE), fields: data }
    }

    /// Returns the data of the ConfigMap.
    pub fn to_data(&self) -> BTreeMap<String, String> {
        let mut data = self.fields.clone();
        data.extend(self.image.clone().map(|image| (IMAGE.to_owned(), image)));
        data
    }
}
