//! The calls about erasure coding policies that both protocols share.
//!
//! A format without erasure coding accepts the policy `replication` and stores nothing, because
//! MapReduce sets it on the staging directory of every job.

use metafs_namespace::access::Access;
use metafs_namespace::erasure_coding::{
    DEFAULT, EcPolicy, Entry, PolicyTable, REPLICATION, Scheme, TableChange,
};
use metafs_namespace::features::ERASURE_CODING;
use metafs_namespace::reply::ContentSummary;
use metafs_namespace::{Caller, ErrorKind, Failure, Format, FsError, Mutation};

use crate::backend::CommittedView;
use crate::safe_mode;
use crate::superuser::require_superuser;

/// Returns the name of the policy in a content summary, which `hadoop fs -ls -e` shows.
pub fn name_in(summary: &ContentSummary) -> String {
    match summary.scheme {
        Some(scheme) => scheme.to_string(),
        None if summary.directories == 0 => "Replicated".to_owned(),
        None => String::new(),
    }
}

/// Returns the policy of `path`, with its options.
///
/// # Errors
/// FileNotFound; AccessControl.
pub fn get(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
) -> Result<Option<Entry>, Failure> {
    let Some(policy) = view.ec_policy_at(caller, path)? else { return Ok(None) };
    Ok(view.ec_policies()?.get(policy.id()).cloned())
}

/// The `ec_policy` of a [`Mutation::Create`] whose file must be replicated.
pub fn replicated(format: Format) -> Option<u8> {
    format.has(ERASURE_CODING).then_some(Scheme::Replicated.id())
}

/// The `ec_policy` of a [`Mutation::Create`] whose request names a policy.
///
/// The command checks that the policy is enabled, so that a retry gets its stored reply.
///
/// # Errors
/// Unsupported in an older format; HadoopIllegalArgument for an unknown name.
pub fn chosen(view: &CommittedView<'_>, name: &str) -> Result<Option<u8>, Failure> {
    if name.eq_ignore_ascii_case(REPLICATION) {
        return Ok(replicated(view.format()));
    }
    view.format().require(Some(ERASURE_CODING)).map_err(FsError::from)?;
    let table = view.ec_policies()?;
    Ok(Some(table.scheme(name).map_or_else(|| table.choose(name), Ok)?.id()))
}

/// The name that a request to set a policy asks for.
pub fn name_or_default(name: Option<&str>) -> String {
    name.map_or_else(|| DEFAULT.to_string(), str::to_owned)
}

/// Returns the mutation that sets or unsets the policy of `path`; `None`: nothing is to be stored.
///
/// # Errors
/// In an older format: Unsupported; SafeMode; FileNotFound; AccessControl; Io for a file.
pub fn set(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    name: Option<&str>,
) -> Result<Option<Mutation>, Failure> {
    if view.format().has(ERASURE_CODING) {
        let (path, policy) = (path.to_owned(), name.map(str::to_owned));
        return Ok(Some(Mutation::SetEcPolicy { path, policy }));
    }
    let (verb, error_for_file) = match name {
        Some(_) => ("set", "Attempt to set an erasure coding policy for a file"),
        None => ("unset", "Cannot unset an erasure coding policy on a file"),
    };
    safe_mode::check_off(view, format_args!("Cannot {verb} erasure coding policy on {path}"))?;
    chosen(view, name.unwrap_or(REPLICATION))?;
    crate::snapshots::check_changeable(path)?;
    view.check_access(caller, path, Access::WRITE.bits())?;
    if view.find(caller, path)?.is_some_and(|inode| inode.file().is_some()) {
        return Err(FsError::new(ErrorKind::Io, format!("{error_for_file} {path}")).into());
    }
    Ok(None)
}

/// Returns the mutation that changes the table; `None`: nothing is to be stored.
///
/// # Errors
/// AccessControl. In an older format: Unsupported; SafeMode; HadoopIllegalArgument.
pub fn change(
    view: &CommittedView<'_>,
    caller: &Caller,
    change: &TableChange,
) -> Result<Option<Mutation>, Failure> {
    require_superuser(caller)?;
    match (view.format().require(Some(ERASURE_CODING)), change) {
        (Ok(()), _) => Ok(Some(Mutation::ChangeEcPolicies(Box::new(change.clone())))),
        (Err(_), TableChange::Disable(name)) => {
            let action = format_args!("Cannot disable erasure coding policy {name:.64}");
            safe_mode::check_off(view, action)?;
            PolicyTable::default().apply(change)?;
            Ok(None)
        }
        (Err(too_low), _) => Err(FsError::from(too_low).into()),
    }
}

/// Says whether each block of a group can get its own DataNode, and the group survives the loss of
/// a rack. Scripts match HDFS's messages.
///
/// # Errors
/// What the cluster lacks.
pub fn verify_topology(
    policies: &[EcPolicy],
    datanodes: usize,
    racks: usize,
) -> Result<String, String> {
    let stripings = policies.iter().map(|policy| policy.striping);
    let widest = stripings.clone().map(|it| it.width()).max();
    let most_racks = stripings.map(|it| it.width().div_ceil(it.parity.max(1))).max();
    let Some((widest, most_racks)) = widest.zip(most_racks) else {
        return Ok("No erasure coding policy is given.".to_owned());
    };
    let names = Vec::from_iter(policies.iter().map(EcPolicy::to_string)).join(", ");
    for (what, needed, present) in [("DataNodes", widest, datanodes), ("racks", most_racks, racks)]
    {
        if present < usize::from(needed) {
            return Err(format!(
                "{needed} {what} are required for the erasure coding policies: {names}. The \
                 number of {what} is only {present}."
            ));
        }
    }
    Ok(format!("The cluster setup can support EC policies: {names}"))
}

#[cfg(test)]
mod tests {
    use metafs_namespace::erasure_coding::BUILT_IN;

    use super::*;

    #[test]
    fn the_most_demanding_policy_decides_about_the_topology() {
        assert!(verify_topology(&[], 0, 0).is_ok());
        assert!(verify_topology(&BUILT_IN, 14, 4).is_ok());
        assert!(verify_topology(&BUILT_IN, 13, 3).unwrap_err().starts_with("14 DataNodes"));
        assert!(verify_topology(&BUILT_IN, 14, 3).unwrap_err().starts_with("4 racks"));
    }
}
