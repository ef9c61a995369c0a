//! Carries the KMS of the encryption zones over.

use metafs_hdfs_storage::configuration::Error;
use metafs_namespace::settings::{ROWS, kms_urls};

use super::Field::Setting;
use super::Plan;
use crate::check::finding::Finding;

const KEY: &str = "hadoop.security.key.provider.path";

impl Plan<'_> {
    pub(super) fn key_provider(&mut self, has_zones: bool) -> Result<(), Error> {
        let uri = match self.configuration.get(KEY) {
            Err(error) if has_zones => return Err(error),
            uri => uri.ok().flatten().unwrap_or_default(),
        };
        if let Some(urls) = kms_urls(&uri) {
            self.carry(&[KEY], Setting(&ROWS.key_provider), uri);
            let grant = "Give the servers the NameNode's rights there: GET_METADATA and \
                         GENERATE_EEK, and READ and GENERATE_EEK for each key";
            self.warn_of_calls(("KmsAccess", "the KMS"), &urls, grant);
        } else if has_zones {
            let finding = Finding::new(
                "KeyProvider",
                "HDFS has encryption zones, and this key names no KMS. metafs reads no key store",
                "Let a KMS serve the key store, and make NameNodes and clients trust its \
                 certificate in ssl-client.xml. Then set the key to kms://https@HOST:PORT/kms, and \
                 restart the NameNodes",
            );
            self.findings.stop(finding.of([KEY]));
        }
        Ok(())
    }
}
