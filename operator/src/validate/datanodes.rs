//! Checks `spec.dataNodes`.

use metafs_crds::{Balancer, DataNodes, Permissions, Security, Team, User};
use metafs_namespace::settings::BALANCER_USER;

use crate::validate::invalid::Invalid;
use crate::validate::pools::{self, Pool};
use crate::validate::resources;

/// The properties of hdfs-site.xml that the operator relies on.
const RESERVED: [&str; 6] = [
    "dfs.nameservices",
    "dfs.datanode.address",
    "dfs.datanode.http.address",
    "dfs.datanode.ipc.address",
    "dfs.datanode.hostname",
    "dfs.datanode.data.dir",
];
/// Beginnings of more such properties, which end in a nameservice or a server.
const RESERVED_PREFIXES: [&str; 2] = ["dfs.ha.namenodes", "dfs.namenode.rpc-address"];

/// A `spec.dataNodes` that obeys all rules.
#[derive(Clone, Debug)]
pub struct ValidatedDataNodes {
    /// Declared DataNodes of all pools.
    pub replicas: u32,
    /// The unnamed pool comes first. [`crate::fetch::pools`] adds what depends on existing objects.
    pub pools: Vec<Pool>,
    pub spec: DataNodes,
}

impl ValidatedDataNodes {
    /// # Errors
    /// The first rule that the spec violates.
    pub fn new(cluster: &str, spec: DataNodes, security: &Security) -> Result<Self, Invalid> {
        let pools = pools::validate(cluster, &spec)?;
        resources::check("spec.dataNodes.resources", &spec.resources)?;
        for (name, value) in &spec.hdfs_site {
            let message = if is_reserved(name.trim()) {
                format!("remove {name}, because the operator sets it")
            } else if name.chars().chain(value.chars()).any(char::is_control) {
                format!("remove line breaks and other control characters from {name:?}")
            } else {
                continue;
            };
            return Err(Invalid::field("spec.dataNodes.hdfsSite", message));
        }
        let valid = Self { replicas: pools.iter().map(|pool| pool.wanted).sum(), pools, spec };
        valid.balancer().map_or(Ok(()), |balancer| check_balancer(balancer, security))?;
        Ok(valid)
    }

    /// The Balancer, if it is enabled.
    pub fn balancer(&self) -> Option<&Balancer> {
        self.spec.balancer.as_ref().filter(|balancer| balancer.enabled)
    }

    /// Adds the superuser for whom the port of the DataNodes serves the calls of the Balancer.
    ///
    /// # Errors
    /// A ServiceAccount would become this superuser.
    pub fn add_balancer_user(
        &self,
        security: &Security,
        teams: &[Team],
        permissions: &mut Permissions,
    ) -> Result<(), Invalid> {
        if self.balancer().is_none() || !security.is_without_kdc() {
            return Ok(());
        }
        let mapped = security.service_accounts.iter().flat_map(|own| own.users.values());
        let in_teams = teams.iter().flat_map(|team| &team.users).map(|user| &user.name);
        let owners = teams.iter().map(|team| team.owner.as_ref().unwrap_or(&team.name));
        if mapped.chain(in_teams).chain(owners).any(|user| user == BALANCER_USER) {
            let message = format!(
                "it makes {BALANCER_USER} a superuser: give no ServiceAccount and no team this user"
            );
            return Err(Invalid::field("spec.dataNodes.balancer", message));
        }
        permissions.users.retain(|user| user.name != BALANCER_USER);
        permissions.users.push(User {
            name: BALANCER_USER.into(),
            groups: vec![permissions.supergroup.clone()],
        });
        Ok(())
    }
}

fn check_balancer(spec: &Balancer, security: &Security) -> Result<(), Invalid> {
    if security.kerberos.is_some() && (spec.principal.is_none() || spec.keytab_secret.is_none()) {
        let message = "with Kerberos, set the principal and the keytabSecret of a superuser";
        return Err(Invalid::field("spec.dataNodes.balancer", message));
    }
    let check = |own| resources::check("spec.dataNodes.balancer.resources", own);
    spec.resources.iter().try_for_each(check)
}

fn is_reserved(name: &str) -> bool {
    RESERVED.contains(&name) || RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
