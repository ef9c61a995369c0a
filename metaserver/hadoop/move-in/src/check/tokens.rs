//! Finds the delegation tokens that do not carry over.

use metafs_hdfs_storage::image::{Image, ImageError, Secret};
use metafs_types::token::Identifier;

use super::finding::{Finding, Findings, MAX_EXAMPLES};
use crate::tokens::identifier;

const REMEDY: &str = "Let their jobs end before the takeover, or restart them after it";

/// Warns of tokens that servers refuse to read. Returns the number of all tokens.
pub(super) fn check_names(image: &Image, findings: &mut Findings) -> Result<u64, ImageError> {
    let problem = "These delegation tokens are invalid after the takeover, because a name in them \
                   has more than 255 bytes or a control character";
    let (mut finding, mut count) = (Finding::new("DelegationTokens", problem, REMEDY), 0);
    for secret in image.secrets()? {
        let Secret::Token(token) = secret? else { continue };
        count += 1;
        let example = format!("token {} of {:.100}", token.sequence, token.owner);
        if Identifier::decode(&identifier(token)).is_err() {
            finding.count += 1;
            finding.examples.extend((finding.examples.len() < MAX_EXAMPLES).then_some(example));
        }
    }
    if finding.count > 0 {
        findings.warn(finding);
    }
    Ok(count)
}

/// Warns of `count` tokens in an HDFS without Kerberos.
pub(super) fn check_are_used(count: u64, has_kerberos: bool, findings: &mut Findings) {
    if count > 0 && !has_kerberos {
        let problem = "Without Kerberos, metafs ignores delegation tokens, and cannot renew them";
        findings.warn(Finding { count, ..Finding::new("IgnoredTokens", problem, REMEDY) });
    }
}
