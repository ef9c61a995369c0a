//! The inodes of an image, with their packed attributes decoded.

use std::net::IpAddr;
use std::sync::Arc;

use super::Problem;
use super::messages::{self, Block};
use super::strings::{Kind, Strings};

/// The xattr of the namespace `system` in which HDFS stores a directory's storage policy.
pub(super) const STORAGE_POLICY: &str = "hsm.block.storage.policy.id";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inode {
    pub id: u64,
    /// Empty for the root. HDFS does not check that it is UTF-8.
    pub name: Vec<u8>,
    pub owner: Arc<str>,
    pub group: Arc<str>,
    /// With an access ACL, the group's bits are the mask.
    pub mode: u16,
    /// ms since the epoch.
    pub mtime: i64,
    /// The entries that the mode does not contain.
    pub acl: Vec<AclEntry>,
    /// Without that of a directory's storage policy.
    pub xattrs: Vec<XAttr>,
    pub body: Body,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    File(File),
    Directory(Directory),
    Symlink,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    pub replication: u16,
    /// ms since the epoch.
    pub atime: i64,
    pub block_size: u64,
    pub blocks: Vec<Block>,
    /// The client that has the file open.
    pub holder: Option<String>,
    /// The address of that client.
    pub host: Option<IpAddr>,
    /// HDFS's id of the policy; 0: none.
    pub storage_policy: u8,
    /// The id of its erasure coding policy. A file that has one has the replication 1.
    pub ec_policy: Option<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directory {
    pub quota: Option<u64>,
    pub space_quota: Option<u64>,
    /// By the numbers of `StorageTypeProto`: 1 DISK, 2 SSD, 3 ARCHIVE, 4 `RAM_DISK`, 5 PROVIDED and
    /// 6 NVDIMM.
    pub type_quotas: Vec<(u32, u64)>,
    /// HDFS's id of the policy; 0: none.
    pub storage_policy: u8,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclEntry {
    pub is_default: bool,
    pub kind: AclKind,
    pub name: Option<Arc<str>>,
    /// The bits rwx.
    pub permission: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AclKind {
    User,
    Group,
    Mask,
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct XAttr {
    pub namespace: XAttrNamespace,
    pub name: Arc<str>,
    pub value: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XAttrNamespace {
    User,
    Trusted,
    Security,
    System,
    Raw,
}

fn invalid(id: u64, part: &str) -> Problem {
    Problem::Damaged(format!("inode {id} has an invalid {part}"))
}

/// Negative quotas mean none.
fn quota(stored: i64) -> Option<u64> {
    u64::try_from(stored).ok()
}

impl Strings {
    pub(super) fn inode(&self, stored: messages::Inode) -> Result<Inode, Problem> {
        let messages::Inode { kind, id, name, file, directory, symlink } = stored;
        match (kind, file, directory, symlink) {
            (1, Some(file), None, None) => self.file(id, name, file),
            (2, None, Some(directory), None) => self.directory(id, name, directory),
            (3, None, None, Some(link)) => {
                self.plain(id, name, link.permission, link.mtime, Body::Symlink)
            }
            _ => Err(invalid(id, "type")),
        }
    }

    pub(super) fn file(
        &self,
        id: u64,
        name: Vec<u8>,
        stored: messages::File,
    ) -> Result<Inode, Problem> {
        let (replication, ec_policy) = match (stored.block_type, stored.ec_policy.map(u8::try_from))
        {
            (0, None) => (stored.replication, None),
            (1, Some(Ok(policy))) => (1, Some(policy)),
            _ => return Err(invalid(id, "erasure coding policy")),
        };
        let body = Body::File(File {
            replication: replication.try_into().map_err(|_| invalid(id, "replication"))?,
            atime: stored.atime,
            // Old releases wrote 0, which a NameNode reads as 1.
            block_size: stored.block_size.max(1),
            blocks: stored.blocks,
            host: stored.writer.as_ref().and_then(|writer| writer.host.parse().ok()),
            holder: stored.writer.map(|writer| writer.holder),
            storage_policy: stored.storage_policy.try_into().map_err(|_| invalid(id, "policy"))?,
            ec_policy,
        });
        let (acl, xattrs) = (self.acl(stored.acl)?, self.xattrs(id, stored.xattrs)?);
        Ok(Inode { acl, xattrs, ..self.plain(id, name, stored.permission, stored.mtime, body)? })
    }

    pub(super) fn directory(
        &self,
        id: u64,
        name: Vec<u8>,
        stored: messages::Directory,
    ) -> Result<Inode, Problem> {
        let (acl, mut xattrs) = (self.acl(stored.acl)?, self.xattrs(id, stored.xattrs)?);
        let is_policy = |xattr: &XAttr| {
            xattr.namespace == XAttrNamespace::System && *xattr.name == *STORAGE_POLICY
        };
        let storage_policy = match xattrs.iter().position(is_policy) {
            Some(at) => *xattrs.remove(at).value.first().ok_or_else(|| invalid(id, "policy"))?,
            None => 0,
        };
        let by_type = stored.type_quotas.into_iter().flat_map(|quotas| quotas.list);
        let body = Body::Directory(Directory {
            quota: quota(stored.quota),
            space_quota: quota(stored.space_quota),
            type_quotas: by_type.filter_map(|q| Some((q.storage_type, quota(q.quota)?))).collect(),
            storage_policy,
        });
        Ok(Inode { acl, xattrs, ..self.plain(id, name, stored.permission, stored.mtime, body)? })
    }

    /// An inode without ACL and xattrs. `permission` has 24 bits for the owner, 24 for the group,
    /// and 16 for the mode.
    fn plain(
        &self,
        id: u64,
        name: Vec<u8>,
        permission: u64,
        mtime: i64,
        body: Body,
    ) -> Result<Inode, Problem> {
        Ok(Inode {
            id,
            name,
            owner: self.get(Kind::User, (permission >> 40) as u32)?,
            group: self.get(Kind::Group, (permission >> 16) as u32)?,
            mode: permission as u16,
            mtime,
            acl: Vec::new(),
            xattrs: Vec::new(),
            body,
        })
    }

    fn acl(&self, stored: Option<messages::Acl>) -> Result<Vec<AclEntry>, Problem> {
        use AclKind::{Group, Mask, Other, User};
        let entry = |bits: u32| {
            let kind = [User, Group, Mask, Other][(bits >> 3 & 3) as usize];
            let name = match (kind, bits >> 6 & 0xff_ffff) {
                (Mask | Other, _) | (_, 0) => None,
                (User, number) => Some(self.get(Kind::User, number)?),
                (Group, number) => Some(self.get(Kind::Group, number)?),
            };
            Ok(AclEntry { is_default: bits & 1 << 5 != 0, kind, name, permission: bits as u8 & 7 })
        };
        stored.map_or(Ok(Vec::new()), |acl| acl.entries.into_iter().map(entry).collect())
    }

    fn xattrs(&self, id: u64, stored: Option<messages::XAttrs>) -> Result<Vec<XAttr>, Problem> {
        use XAttrNamespace::{Raw, Security, System, Trusted, User};
        let xattr = |messages::XAttr { name: bits, value }| {
            // The third bit of the namespace was added later, in another place.
            let number = (bits >> 30 | (bits >> 5 & 1) << 2) as usize;
            let namespace = [User, Trusted, Security, System, Raw].get(number).copied();
            let namespace = namespace.ok_or_else(|| invalid(id, "xattr"))?;
            Ok(XAttr { namespace, name: self.get(Kind::XAttr, bits >> 6)?, value })
        };
        stored.map_or(Ok(Vec::new()), |xattrs| xattrs.list.into_iter().map(xattr).collect())
    }
}
