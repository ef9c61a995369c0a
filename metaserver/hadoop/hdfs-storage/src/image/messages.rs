//! The protobuf messages of an image, with the fields that metafs reads or writes.

use metafs_hadoop_proto::hdfs::ErasureCodingPolicyProto;
use prost::Message;

#[derive(Message)]
pub struct Summary {
    #[prost(uint32, tag = "1")]
    pub version: u32,
    #[prost(uint32, tag = "2")]
    pub layout: u32,
    #[prost(string, tag = "3")]
    pub codec: String,
    #[prost(message, repeated, tag = "4")]
    pub sections: Vec<Place>,
}

#[derive(Clone, Message)]
pub struct Place {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint64, tag = "2")]
    pub length: u64,
    #[prost(uint64, tag = "3")]
    pub offset: u64,
}

#[derive(Message)]
pub struct Info {
    #[prost(uint32, tag = "1")]
    pub namespace_id: u32,
    #[prost(uint64, tag = "2")]
    pub last_legacy_stamp: u64,
    #[prost(uint64, tag = "3")]
    pub last_stamp: u64,
    #[prost(uint64, tag = "4")]
    pub legacy_stamp_limit: u64,
    #[prost(uint64, tag = "5")]
    pub last_block: u64,
    #[prost(uint64, tag = "6")]
    pub txid: u64,
    #[prost(uint64, optional, tag = "7")]
    pub rolling_upgrade_start: Option<u64>,
    #[prost(uint64, optional, tag = "8")]
    pub last_group: Option<u64>,
}

#[derive(Message)]
pub struct EcPolicies {
    #[prost(message, repeated, tag = "1")]
    pub list: Vec<ErasureCodingPolicyProto>,
}

#[derive(Message)]
pub struct StringsHead {
    #[prost(uint32, tag = "1")]
    pub count: u32,
    #[prost(uint32, tag = "2")]
    pub mask_bits: u32,
}

#[derive(Message)]
pub struct NumberedString {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(string, tag = "2")]
    pub text: String,
}

#[derive(Message)]
pub struct InodesHead {
    #[prost(uint64, tag = "1")]
    pub last_inode: u64,
    #[prost(uint64, tag = "2")]
    pub count: u64,
}

#[derive(Message)]
pub struct Inode {
    #[prost(uint32, tag = "1")]
    pub kind: u32,
    #[prost(uint64, tag = "2")]
    pub id: u64,
    #[prost(bytes = "vec", tag = "3")]
    pub name: Vec<u8>,
    #[prost(message, optional, tag = "4")]
    pub file: Option<File>,
    #[prost(message, optional, tag = "5")]
    pub directory: Option<Directory>,
    #[prost(message, optional, tag = "6")]
    pub symlink: Option<Symlink>,
}

#[derive(Message)]
pub struct File {
    #[prost(uint32, tag = "1")]
    pub replication: u32,
    #[prost(int64, tag = "2")]
    pub mtime: i64,
    #[prost(int64, tag = "3")]
    pub atime: i64,
    #[prost(uint64, tag = "4")]
    pub block_size: u64,
    #[prost(fixed64, tag = "5")]
    pub permission: u64,
    #[prost(message, repeated, tag = "6")]
    pub blocks: Vec<Block>,
    #[prost(message, optional, tag = "7")]
    pub writer: Option<Writer>,
    #[prost(message, optional, tag = "8")]
    pub acl: Option<Acl>,
    #[prost(message, optional, tag = "9")]
    pub xattrs: Option<XAttrs>,
    #[prost(uint32, tag = "10")]
    pub storage_policy: u32,
    #[prost(uint32, tag = "11")]
    pub block_type: u32,
    #[prost(uint32, optional, tag = "12")]
    pub ec_policy: Option<u32>,
}

/// A version of a block.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Block {
    /// Negative in Java for striped blocks, and for some legacy ones.
    #[prost(uint64, required, tag = "1")]
    pub id: u64,
    /// The generation stamp.
    #[prost(uint64, required, tag = "2")]
    pub stamp: u64,
    /// Bytes.
    #[prost(uint64, tag = "3")]
    pub length: u64,
}

#[derive(Message)]
pub struct Writer {
    #[prost(string, tag = "1")]
    pub holder: String,
    #[prost(string, tag = "2")]
    pub host: String,
}

#[derive(Message)]
pub struct Acl {
    #[prost(fixed32, repeated, tag = "2")]
    pub entries: Vec<u32>,
}

#[derive(Message)]
pub struct XAttrs {
    #[prost(message, repeated, tag = "1")]
    pub list: Vec<XAttr>,
}

#[derive(Message)]
pub struct XAttr {
    #[prost(fixed32, tag = "1")]
    pub name: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
}

#[derive(Message)]
pub struct Directory {
    #[prost(int64, tag = "1")]
    pub mtime: i64,
    #[prost(int64, tag = "2")]
    pub quota: i64,
    #[prost(int64, tag = "3")]
    pub space_quota: i64,
    #[prost(fixed64, tag = "4")]
    pub permission: u64,
    #[prost(message, optional, tag = "5")]
    pub acl: Option<Acl>,
    #[prost(message, optional, tag = "6")]
    pub xattrs: Option<XAttrs>,
    #[prost(message, optional, tag = "7")]
    pub type_quotas: Option<TypeQuotas>,
}

#[derive(Message)]
pub struct TypeQuotas {
    #[prost(message, repeated, tag = "1")]
    pub list: Vec<TypeQuota>,
}

#[derive(Message)]
pub struct TypeQuota {
    #[prost(uint32, tag = "1")]
    pub storage_type: u32,
    #[prost(int64, required, tag = "2")]
    pub quota: i64,
}

#[derive(Message)]
pub struct Symlink {
    #[prost(fixed64, tag = "1")]
    pub permission: u64,
    #[prost(int64, tag = "3")]
    pub mtime: i64,
}

/// Its lists stay packed: decoded, they could need eight times the memory.
#[derive(Message)]
pub struct Entries {
    #[prost(uint64, tag = "1")]
    pub parent: u64,
    #[prost(bytes = "vec", tag = "2")]
    pub children: Vec<u8>,
    #[prost(bytes = "vec", tag = "3")]
    pub references: Vec<u8>,
}

#[derive(Message)]
pub struct OpenFile {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(string, tag = "2")]
    pub path: String,
}

#[derive(Message)]
pub struct Reference {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(bytes = "vec", tag = "2")]
    pub name: Vec<u8>,
    #[prost(uint32, optional, tag = "3")]
    pub destination_snapshot: Option<u32>,
}

#[derive(Message)]
pub struct SnapshotsHead {
    #[prost(uint32, tag = "1")]
    pub next_id: u32,
    #[prost(uint64, repeated, tag = "2")]
    pub roots: Vec<u64>,
    #[prost(uint32, tag = "3")]
    pub count: u32,
}

#[derive(Message)]
pub struct Snapshot {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(message, required, tag = "2")]
    pub root: Inode,
}

#[derive(Message)]
pub struct DiffsHead {
    #[prost(uint32, tag = "1")]
    pub kind: u32,
    #[prost(uint64, tag = "2")]
    pub id: u64,
    #[prost(uint32, tag = "3")]
    pub count: u32,
}

#[derive(Message)]
pub struct FileDiff {
    #[prost(uint32, tag = "1")]
    pub snapshot: u32,
    #[prost(uint64, tag = "2")]
    pub length: u64,
    #[prost(bytes = "vec", tag = "3")]
    pub name: Vec<u8>,
    #[prost(message, optional, tag = "4")]
    pub before: Option<File>,
    #[prost(message, repeated, tag = "5")]
    pub blocks: Vec<Block>,
}

#[derive(Message)]
pub struct DirectoryDiff {
    #[prost(uint32, tag = "1")]
    pub snapshot: u32,
    #[prost(bool, tag = "3")]
    pub is_root: bool,
    #[prost(bytes = "vec", tag = "4")]
    pub name: Vec<u8>,
    #[prost(message, optional, tag = "5")]
    pub before: Option<Directory>,
    #[prost(uint32, tag = "6")]
    pub created: u32,
    #[prost(bytes = "vec", tag = "7")]
    pub deleted: Vec<u8>,
    #[prost(bytes = "vec", tag = "8")]
    pub deleted_references: Vec<u8>,
}

#[derive(Message)]
pub struct Created {
    #[prost(bytes = "vec", tag = "1")]
    pub name: Vec<u8>,
}

#[derive(Message)]
pub struct SecretsHead {
    #[prost(uint32, tag = "3")]
    pub keys: u32,
    #[prost(uint32, tag = "4")]
    pub tokens: u32,
}

#[derive(Message)]
pub struct CachesHead {
    #[prost(uint32, tag = "2")]
    pub pools: u32,
    #[prost(uint32, tag = "3")]
    pub directives: u32,
}
