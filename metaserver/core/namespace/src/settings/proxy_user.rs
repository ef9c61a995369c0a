//! The rules of a proxy user: a service that acts for other users (`hadoop.proxyuser.NAME.*`).

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::caller::Caller;
use crate::permission::principal::{check_name, short_name};

/// As the only entry of a list, it matches everything.
const ANY: &str = "*";

/// Limit of entries in each list.
const MAX_ENTRIES: usize = 1000;

/// For whom a proxy user may act, and from where. An empty list matches nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ProxyUser {
    /// IP addresses, networks and host names.
    pub hosts: Vec<String>,
    pub users: Vec<String>,
    /// It may act for their members too.
    pub groups: Vec<String>,
}

impl ProxyUser {
    /// Checks the rules of the proxy user `name`.
    ///
    /// # Errors
    /// A message that names the user and the list.
    pub fn check(&self, name: &str) -> Result<(), String> {
        if short_name(name).map_err(|error| error.message)? != name || name == ANY {
            return Err(format!("{name:?} must name one user, without a host or a realm"));
        }
        let Self { hosts, users, groups } = self;
        for (field, list) in [("hosts", hosts), ("users", users), ("groups", groups)] {
            let check_entry = if field == "hosts" { check_host } else { check_member };
            let result = match &list[..] {
                [only] if only == ANY => Ok(()),
                _ if list.iter().any(|entry| entry == ANY) => {
                    Err("* must be the only entry".into())
                }
                _ if list.len() > MAX_ENTRIES => Err(format!("the limit is {MAX_ENTRIES} entries")),
                _ => list.iter().try_for_each(|entry| check_entry(entry)),
            };
            result.map_err(|problem| format!("{field} of {name}: {problem}"))?;
        }
        Ok(())
    }

    pub fn may_act_for(&self, caller: &Caller) -> bool {
        self.users == [ANY]
            || self.groups == [ANY]
            || self.users.contains(&caller.user)
            || caller.groups.iter().any(|group| self.groups.contains(group))
    }

    /// Whether the hosts have this address, apart from the [`Self::host_names`].
    pub fn has_address(&self, ip: IpAddr) -> bool {
        let mut networks = self.hosts.iter().filter_map(|host| network(host));
        self.hosts == [ANY] || networks.any(|network| network.contains(&ip))
    }

    /// The hosts that need a lookup.
    pub fn host_names(&self) -> impl Iterator<Item = &String> {
        self.hosts.iter().filter(|host| is_host_name(host))
    }
}

/// Parses a network, or a single address.
fn network(host: &str) -> Option<IpNet> {
    host.parse().ok().or_else(|| Some(host.parse::<IpAddr>().ok()?.to_canonical().into()))
}

/// A name needs a letter. The resolver would take a mistyped address such as `10.1` for another.
fn is_host_name(host: &str) -> bool {
    host.len() <= 253
        && host.contains(|c: char| c.is_ascii_alphabetic())
        && host.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))
}

fn check_host(host: &str) -> Result<(), String> {
    if network(host).is_none() && !is_host_name(host) {
        return Err(format!("{host:?} is no IP address, network such as 10.0.0.0/8, or host name"));
    }
    Ok(())
}

fn check_member(name: &str) -> Result<(), String> {
    check_name(name).map_err(|error| error.message)?;
    if name.contains(',') {
        return Err(format!("{name:?} has a comma. Give each name an entry of its own"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(hosts: &str, users: &str, groups: &str) -> ProxyUser {
        let list = |text: &str| text.split_whitespace().map(Into::into).collect();
        ProxyUser { hosts: list(hosts), users: list(users), groups: list(groups) }
    }

    #[test]
    fn either_the_user_or_one_of_its_groups_must_be_listed() {
        let groups = vec!["staff".into(), "sales".into()];
        let ann = Caller { user: "ann".into(), groups, superuser: false };
        for (users, groups) in [("joe ann", ""), ("joe", "sales"), ("*", ""), ("joe", "*")] {
            assert!(rules("", users, groups).may_act_for(&ann), "{users}, {groups}");
        }
        for (users, groups) in [("", ""), ("staff", "ann"), ("Ann an*", "")] {
            assert!(!rules("*", users, groups).may_act_for(&ann), "{users}, {groups}");
        }
    }

    #[test]
    fn hosts_are_addresses_networks_or_names() {
        let listed = rules("10.0.0.1 10.1.2.3/16 fd00::/8 hue.example", "", "");
        assert_eq!(listed.check("hue"), Ok(()));
        assert_eq!(Vec::from_iter(listed.host_names()), ["hue.example"]);
        for ip in ["10.0.0.1", "10.1.0.0", "10.1.255.255", "fd12::1"] {
            assert!(listed.has_address(ip.parse().unwrap()), "{ip}");
            assert!(!rules("", "*", "*").has_address(ip.parse().unwrap()), "{ip}");
        }
        for ip in ["10.0.0.2", "10.2.0.0", "::1"] {
            assert!(!listed.has_address(ip.parse().unwrap()), "{ip}");
            assert!(rules("*", "", "").has_address(ip.parse().unwrap()), "{ip}");
        }
    }

    #[test]
    fn an_error_names_the_list_with_the_mistake() {
        for hosts in ["10.0.0.0/33", "10.1", "a,b", "*.example", "* a", &"a ".repeat(1001)] {
            let error = rules(hosts, "*", "").check("hue").unwrap_err();
            assert!(error.starts_with("hosts of hue: "), "{error}");
        }
        assert!(rules("*", "a,b", "").check("hue").unwrap_err().starts_with("users of hue: "));
        assert!(rules("*", "", "a *").check("hue").unwrap_err().starts_with("groups of hue: "));
        for name in ["", "*", "hue@REALM"] {
            assert!(rules("*", "*", "").check(name).is_err(), "{name}");
        }
    }
}
