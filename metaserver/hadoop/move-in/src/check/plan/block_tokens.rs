//! Translates block tokens, and the encryption that uses their keys.
//!
//! A DataNode exits if its NameNodes change their mind about block tokens. So metafs must have
//! them exactly if HDFS has, and no rolling restart can turn them on or off.

use metafs_hdfs_storage::configuration::Error;

use super::Field::Security;
use super::{Plan, limits};
use crate::check::finding::Finding;

const ENABLE: &str = "dfs.block.access.token.enable";
const ENCRYPT: &str = "dfs.encrypt.data.transfer";

impl Plan<'_> {
    pub fn has_block_tokens(&self) -> bool {
        self.has_kerberos() || self.server["security"]["blockTokens"]["enabled"] == true
    }

    /// Runs after the translation of Kerberos.
    pub(super) fn block_tokens(&mut self) -> Result<(), Error> {
        self.carried.insert(ENABLE.into(), "whether the servers have block tokens".into());
        match (self.configuration.boolean(ENABLE)?.unwrap_or(false), self.has_kerberos()) {
            (false, false) => return Ok(()),
            (true, true) => {}
            (false, true) => self.refuse_block_tokens(
                "With Kerberos, metafs always has block tokens, and DataNodes must agree",
                "Stop all NameNodes and DataNodes, set the key to true",
            ),
            (true, false) if self.is_for_kubernetes() => {
                self.refuse_block_tokens(
                    "A MetadataCluster has block tokens only if clients authenticate, and \
                     DataNodes must agree",
                    &format!(
                        "Use standalone servers. Or stop all NameNodes and DataNodes, set the key \
                         and {ENCRYPT} to false"
                    ),
                );
                return Ok(());
            }
            (true, false) => {
                self.carry(&[ENABLE], Security("blockTokens.enabled"), true);
                self.encryption()?;
            }
        }
        self.algorithms()?;
        self.numbers(&limits::OF_BLOCK_TOKENS)
    }

    fn refuse_block_tokens(&mut self, problem: &str, steps: &str) {
        let remedy = format!(
            "{steps}, and start them again. This needs a stop of all HDFS: in a rolling restart, \
             the running DataNodes exit"
        );
        self.findings.stop(Finding::new("BlockTokens", problem, remedy).of([ENABLE]));
    }

    /// Returns whether all data transfer is encrypted.
    pub(super) fn encryption(&mut self) -> Result<bool, Error> {
        let encrypts = self.configuration.boolean(ENCRYPT)?.unwrap_or(false);
        self.carry(&[ENCRYPT], Security("encryptDataTransfer"), encrypts);
        Ok(encrypts)
    }

    /// DataNodes verify block tokens with their own algorithm, so no block could be read.
    fn algorithms(&mut self) -> Result<(), Error> {
        for (key, own) in [
            ("hadoop.security.secret-manager.key-generator.algorithm", "HmacSHA1"),
            ("hadoop.security.sasl.mechanism", "DIGEST-MD5"),
        ] {
            self.carried.insert(key.to_owned(), format!("metafs always has {own}"));
            if self.configuration.get(key)?.is_some_and(|name| !name.eq_ignore_ascii_case(own)) {
                let finding = Finding::new(
                    "TokenAlgorithm",
                    "metafs has only Hadoop's default algorithms for tokens: HmacSHA1 and \
                     DIGEST-MD5",
                    "Remove the keys, and restart all of HDFS and its clients at once. Let jobs \
                     finish first, because their delegation tokens become invalid",
                );
                self.findings.stop(finding.of([key]));
            }
        }
        let key = "hadoop.security.secret-manager.key-length";
        self.carried.insert(key.to_owned(), "metafs takes keys of any length".to_owned());
        Ok(())
    }
}
