//! All that a server needs to know its clients by Kerberos.

use metafs_gssapi::Acceptor;

use crate::auth_to_local::AuthToLocal;

#[derive(Clone, Debug)]
pub struct Kerberos {
    pub acceptor: Acceptor,
    pub rules: AuthToLocal,
    /// Who may act as a DataNode, as in `dn/*@REALM`. A `*` matches no `/` and no `@`.
    pub datanode_principals: Vec<String>,
}

impl Kerberos {
    pub fn is_datanode(&self, principal: &str) -> bool {
        self.datanode_principals.iter().any(|pattern| matches(pattern, principal))
    }
}

fn matches(pattern: &str, principal: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once('*') else { return pattern == principal };
    principal.strip_prefix(start).is_some_and(|rest| {
        let end = rest.find(['/', '@']).unwrap_or(rest.len());
        (0..=end).filter_map(|skipped| rest.get(skipped..)).any(|rest| matches(pattern, rest))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stays_within_one_part_of_a_principal() {
        for (pattern, principal, expected) in [
            ("dn/a@R", "dn/a@R", true),
            ("dn/*@R", "dn/ä.b@R", true),
            ("dn/d-*.*.svc@R", "dn/d-0.data.svc@R", true),
            ("dn/*@R", "dn@R", false),
            ("dn/*@R", "xdn/a@R", false),
            ("dn/*@R", "dn/a@R.OTHER", false),
            ("dn/*R", "dn/a@OTHER", false),
            ("dn*@R", "dn/a@R", false),
            ("*", "joe@R", false),
        ] {
            assert_eq!(matches(pattern, principal), expected, "{pattern} {principal}");
        }
    }
}
