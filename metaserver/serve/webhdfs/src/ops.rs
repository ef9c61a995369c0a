//! The table of operations: HTTP method, name, and name in HDFS's audit log.

use http::Method;
use metafs_load::usage::Operation;

use crate::error::WebHdfsError;

/// An HTTP method that has operations (`HttpOpParam.Type`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Get,
    Put,
    Post,
    Delete,
}

impl Verb {
    /// HEAD is a GET whose body is not sent.
    pub(crate) fn of(method: &Method) -> Option<Self> {
        match *method {
            Method::GET | Method::HEAD => Some(Self::Get),
            Method::PUT => Some(Self::Put),
            Method::POST => Some(Self::Post),
            Method::DELETE => Some(Self::Delete),
            _ => None,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Put => "PUT",
            Self::Post => "POST",
            Self::Delete => "DELETE",
        }
    }
}

/// Declares the operations. The last column is the name in the audit log (`operationName` in
/// `FSNamesystem`), and empty for operations that are not audited.
macro_rules! ops {
    ($($op:ident $verb:ident $name:literal $audit:literal,)*) => {
        /// An operation.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Op { $($op,)* }

        impl Op {
            const ALL: &[(Verb, Op)] = &[$((Verb::$verb, Op::$op),)*];

            /// Returns the value of the parameter `op`.
            pub(crate) fn name(self) -> &'static str {
                match self { $(Op::$op => $name,)* }
            }

            /// Returns the name in the audit log, or an empty string.
            pub(crate) fn audit_name(self) -> &'static str {
                match self { $(Op::$op => $audit,)* }
            }

            fn find(verb: Verb, name: &str) -> Option<Op> {
                match (verb, name) {
                    $((Verb::$verb, $name) => Some(Op::$op),)*
                    _ => None,
                }
            }
        }
    };
}

ops! {
    GetFileStatus Get "GETFILESTATUS" "getfileinfo",
    ListStatus Get "LISTSTATUS" "listStatus",
    ListStatusBatch Get "LISTSTATUS_BATCH" "listStatus",
    Open Get "OPEN" "open",
    GetContentSummary Get "GETCONTENTSUMMARY" "contentSummary",
    GetQuotaUsage Get "GETQUOTAUSAGE" "quotaUsage",
    GetFileChecksum Get "GETFILECHECKSUM" "open",
    GetHomeDirectory Get "GETHOMEDIRECTORY" "",
    GetDelegationToken Get "GETDELEGATIONTOKEN" "getDelegationToken",
    GetBlockLocations Get "GET_BLOCK_LOCATIONS" "open",
    GetFileBlockLocations Get "GETFILEBLOCKLOCATIONS" "open",
    GetAclStatus Get "GETACLSTATUS" "getAclStatus",
    GetXAttrs Get "GETXATTRS" "getXAttrs",
    ListXAttrs Get "LISTXATTRS" "listXAttrs",
    GetTrashRoot Get "GETTRASHROOT" "",
    GetTrashRoots Get "GETTRASHROOTS" "",
    GetAllStoragePolicy Get "GETALLSTORAGEPOLICY" "",
    GetStoragePolicy Get "GETSTORAGEPOLICY" "",
    GetEcPolicy Get "GETECPOLICY" "getErasureCodingPolicy",
    GetEcPolicies Get "GETECPOLICIES" "getErasureCodingPolicies",
    GetEcCodecs Get "GETECCODECS" "getErasureCodingCodecs",
    CheckAccess Get "CHECKACCESS" "checkAccess",
    GetServerDefaults Get "GETSERVERDEFAULTS" "",
    GetStatus Get "GETSTATUS" "",
    GetLinkTarget Get "GETLINKTARGET" "",
    GetFileLinkStatus Get "GETFILELINKSTATUS" "getfileinfo",
    GetSnapshotDiff Get "GETSNAPSHOTDIFF" "computeSnapshotDiff",
    GetSnapshotDiffListing Get "GETSNAPSHOTDIFFLISTING" "computeSnapshotDiff",
    GetSnapshottableDirectoryList Get "GETSNAPSHOTTABLEDIRECTORYLIST" "listSnapshottableDirectory",
    GetSnapshotList Get "GETSNAPSHOTLIST" "ListSnapshot",
    Create Put "CREATE" "create",
    Mkdirs Put "MKDIRS" "mkdirs",
    CreateSymlink Put "CREATESYMLINK" "",
    Rename Put "RENAME" "rename",
    SetReplication Put "SETREPLICATION" "setReplication",
    SetOwner Put "SETOWNER" "setOwner",
    SetPermission Put "SETPERMISSION" "setPermission",
    SetTimes Put "SETTIMES" "setTimes",
    RenewDelegationToken Put "RENEWDELEGATIONTOKEN" "renewDelegationToken",
    CancelDelegationToken Put "CANCELDELEGATIONTOKEN" "cancelDelegationToken",
    ModifyAclEntries Put "MODIFYACLENTRIES" "modifyAclEntries",
    RemoveAclEntries Put "REMOVEACLENTRIES" "removeAclEntries",
    RemoveDefaultAcl Put "REMOVEDEFAULTACL" "removeDefaultAcl",
    RemoveAcl Put "REMOVEACL" "removeAcl",
    SetAcl Put "SETACL" "setAcl",
    SetXAttr Put "SETXATTR" "setXAttr",
    RemoveXAttr Put "REMOVEXATTR" "removeXAttr",
    SetQuota Put "SETQUOTA" "setQuota",
    SetQuotaByStorageType Put "SETQUOTABYSTORAGETYPE" "setQuota",
    SetStoragePolicy Put "SETSTORAGEPOLICY" "setStoragePolicy",
    SatisfyStoragePolicy Put "SATISFYSTORAGEPOLICY" "",
    EnableEcPolicy Put "ENABLEECPOLICY" "enableErasureCodingPolicy",
    DisableEcPolicy Put "DISABLEECPOLICY" "disableErasureCodingPolicy",
    SetEcPolicy Put "SETECPOLICY" "setErasureCodingPolicy",
    AllowSnapshot Put "ALLOWSNAPSHOT" "allowSnapshot",
    DisallowSnapshot Put "DISALLOWSNAPSHOT" "disallowSnapshot",
    CreateSnapshot Put "CREATESNAPSHOT" "createSnapshot",
    RenameSnapshot Put "RENAMESNAPSHOT" "renameSnapshot",
    Append Post "APPEND" "append",
    Concat Post "CONCAT" "concat",
    Truncate Post "TRUNCATE" "truncate",
    UnsetEcPolicy Post "UNSETECPOLICY" "unsetErasureCodingPolicy",
    UnsetStoragePolicy Post "UNSETSTORAGEPOLICY" "unsetStoragePolicy",
    Delete Delete "DELETE" "delete",
    DeleteSnapshot Delete "DELETESNAPSHOT" "deleteSnapshot",
}

/// Returns the HTTP method and the name of every operation.
pub fn operations() -> impl Iterator<Item = (&'static str, &'static str)> {
    Op::ALL.iter().map(|(verb, op)| (verb.name(), op.name()))
}

impl Op {
    /// The name in `metactl top`.
    pub(crate) fn counted_as(self) -> Operation {
        Operation::new(self.name(), Some(self.audit_name()).filter(|name| !name.is_empty()))
    }

    pub(crate) fn is_about_tokens(self) -> bool {
        matches!(
            self,
            Op::GetDelegationToken | Op::RenewDelegationToken | Op::CancelDelegationToken
        )
    }

    pub(crate) fn has_two_steps(self) -> bool {
        matches!(self, Op::Create | Op::Append | Op::Open | Op::GetFileChecksum)
    }

    /// Finds the operation that the parameter `op` names, in upper or lower case.
    pub(crate) fn parse(verb: Verb, value: Option<&str>) -> Result<Op, WebHdfsError> {
        let value = value.unwrap_or("null");
        if value.eq_ignore_ascii_case("null") {
            return Err(WebHdfsError::unsupported("op=NULL is not supported"));
        }
        let mut upper = [0_u8; 32];
        let op = upper.get_mut(..value.len()).and_then(|upper| {
            upper.copy_from_slice(value.as_bytes());
            upper.make_ascii_uppercase();
            Op::find(verb, std::str::from_utf8(upper).ok()?)
        });
        op.ok_or_else(|| {
            let verb = verb.name();
            WebHdfsError::parameter("op", format_args!("{value} is not a valid {verb} operation."))
        })
    }

    /// Returns whether the operation belongs to HDFS's category READ. All others are WRITE.
    pub(crate) fn is_read(self) -> bool {
        Op::find(Verb::Get, self.name()).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_case_insensitive_and_belong_to_one_http_method() {
        for &(_, op) in Op::ALL {
            let verb = [Verb::Get, Verb::Put, Verb::Post, Verb::Delete]
                .into_iter()
                .find(|verb| Op::find(*verb, op.name()) == Some(op))
                .unwrap();
            assert_eq!(Op::parse(verb, Some(&op.name().to_lowercase())).unwrap(), op);
            assert_eq!(op.is_read(), verb == Verb::Get);
        }
        assert_eq!(
            Op::parse(Verb::Get, Some("mkdirs")).unwrap_err().message,
            "Invalid value for webhdfs parameter \"op\": mkdirs is not a valid GET operation."
        );
        assert_eq!(Op::parse(Verb::Put, None).unwrap_err().message, "op=NULL is not supported");
        let long = "X".repeat(100);
        assert!(Op::parse(Verb::Put, Some(&long)).unwrap_err().message.contains(&long));
    }
}
