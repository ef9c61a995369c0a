//! The formats of keys and values of all rows that the namespace stores.
//!
//! A key consists of a table tag and big-endian integers, so that rows are sorted as commands read
//! them. A value consists of a version byte and a [`Form`]; contents and xattrs are stored
//! as they are. Tags from [`table::STORAGE`] on belong to the crate that stores the rows.
//!
//! A change of a format needs a new format version. The tests contain the expected bytes.

#[cfg(test)]
mod tests;

use bytes::Bytes;
use metafs_format::{Form, Format};
use xxhash_rust::xxh3::xxh3_128;

use crate::caller::CallId;
use crate::error::RowsError;
use crate::xattr::{XAttrName, XAttrNamespace};

/// The version byte before each value.
pub const FORMAT_VERSION: u8 = 1;

/// A buffer of this size holds most encoded values.
const USUAL_VALUE: usize = 96;

/// Tags of the tables: the first byte of each key.
pub mod table {
    /// State, settings, retry cache, tokens and backup; not in the checksum.
    pub const META: u8 = 0x00;
    /// (parent, name) -> dentry.
    pub const DENTRY: u8 = 0x01;
    /// id -> inode.
    pub const INODE: u8 = 0x02;
    /// (id, namespace, name) -> xattr value.
    pub const XATTR: u8 = 0x03;
    /// id -> a file's content; only for files that are not empty.
    pub const CONTENT: u8 = 0x04;
    /// holder -> lease.
    pub const LEASE: u8 = 0x05;
    /// (holder, id) -> nothing: the open files of a holder.
    pub const LEASE_FILE: u8 = 0x06;
    /// id -> the last removed name: the reap queue, with the roots of deleted trees.
    pub const REAP: u8 = 0x07;
    /// (time of the last renewal, holder) -> nothing.
    pub const LEASE_TIME: u8 = 0x08;
    /// id -> the entries of a large ACL; small ones are part of the inode.
    pub const ACL: u8 = 0x09;
    /// (id, index) -> a block of a file on DataNodes.
    pub const BLOCK: u8 = 0x0A;
    /// block id -> the block's file, and its index there.
    pub const BLOCK_OWNER: u8 = 0x0B;
    /// id of a deletion -> its record; see [`crate::undelete`].
    pub const KEPT: u8 = 0x0C;
    /// The last tag of the namespace.
    pub const LAST: u8 = KEPT;
    /// The first tag for the crate that stores the rows.
    pub const STORAGE: u8 = 0xF0;
}

/// Key of [`crate::state::State`].
pub const STATE_KEY: &[u8] = b"\x00state";
/// Key of the replicated settings.
pub const SETTINGS_KEY: &[u8] = b"\x00settings";
/// Key of [`crate::backup::RestoreState`].
pub const RESTORE_KEY: &[u8] = b"\x00recovery";
/// Key of [`crate::backup::UploadProgress`].
pub const UPLOAD_KEY: &[u8] = b"\x00uploaded";
/// Key of [`crate::blocks::BlockPool`].
///
/// It is not in the checksum, but in exports and in the backup: DataNodes only serve a cluster that
/// has the identity of their blocks.
pub const BLOCK_POOL_KEY: &[u8] = b"\x00blocks";
/// Key of the list of [`crate::block_ids::Jump`], in ascending order.
///
/// It is apart from the block pool, which is read for every located block.
pub const JUMPS_KEY: &[u8] = b"\x00jumps";
/// Prefix of the keys of [`cut_back`].
pub(crate) const CUT_BACK_PREFIX: &[u8] = b"\x00cut";
/// Key of [`crate::settings::DatanodeSettings`].
pub const DATANODES_KEY: &[u8] = b"\x00datanodes";
/// Key of a row that exists while an administrator has turned safe mode on.
pub const SAFE_MODE_KEY: &[u8] = b"\x00safemode";
/// Prefix of the keys of the marks of directories; see [`crate::differences`].
pub const DIFFERENCES_PREFIX: &[u8] = b"\x00differences";
/// Key of the position of the [`crate::survey`].
pub const SURVEY_KEY: &[u8] = b"\x00survey";
/// Key of a row that exists if the trash is emptied by default; see [`crate::View::empties_trash`].
pub(crate) const TRASH_KEY: &[u8] = b"\x00trash";
/// Key of the start time of a rolling upgrade, while one is in progress.
pub(crate) const ROLLING_UPGRADE_KEY: &[u8] = b"\x00rollingupgrade";
/// Key of the sealed [`crate::token_keys::Keys`].
pub const SEALED_KEYS_KEY: &[u8] = b"\x00sealed";
/// Prefix of the keys of [`token`].
const TOKEN_PREFIX: &[u8] = b"\x00tokenid";
/// Prefix of the keys of [`token_expiry`].
pub(crate) const TOKEN_EXPIRY_PREFIX: &[u8] = b"\x00tokenexpiry";
/// Prefix of the keys of [`token_count`].
const TOKEN_COUNT_PREFIX: &[u8] = b"\x00tokencount";
/// Prefix of the keys of the retry cache.
pub const RETRY_PREFIX: &[u8] = b"\x00retry";
/// Key of [`crate::undelete::KeptTotals`]: that of a [`deletion`] with the id 0.
pub const KEPT_TOTALS_KEY: &[u8] = &[table::KEPT, 0, 0, 0, 0, 0, 0, 0, 0];
/// Value of rows whose key contains all information.
pub(crate) const PRESENT: Bytes = Bytes::from_static(&[FORMAT_VERSION]);

/// Prefixes of the rows of [`table::META`] that exports and backups contain, in order.
pub(crate) fn block_pool_prefixes() -> [&'static [u8]; 4] {
    [BLOCK_POOL_KEY, CUT_BACK_PREFIX, JUMPS_KEY, ROLLING_UPGRADE_KEY]
}

/// Key of a directory's mark; see [`crate::differences`].
pub(crate) fn differences(directory: u64) -> Vec<u8> {
    [DIFFERENCES_PREFIX, &directory.to_be_bytes()].concat()
}

/// Whether it is a key of [`cut_back`].
pub(crate) fn is_cut_back(key: &[u8]) -> bool {
    key.strip_prefix(CUT_BACK_PREFIX).is_some_and(|id| id.len() == 8)
}

/// Key of a row that exists if a block was cut back; see [`crate::View::is_cut_back`].
pub(crate) fn cut_back(block: u64) -> Vec<u8> {
    [CUT_BACK_PREFIX, &block.to_be_bytes()].concat()
}

/// The start of most keys: the tag of a table, and an id.
#[inline]
pub(crate) fn head(tag: u8, id: u64) -> [u8; 9] {
    let mut head = [tag; 9];
    head[1..].copy_from_slice(&id.to_be_bytes());
    head
}

fn tagged(tag: u8, id: u64, rest: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(9 + rest.len());
    key.extend_from_slice(&head(tag, id));
    key.extend_from_slice(rest);
    key
}

/// Key of a directory entry.
pub fn dentry(parent: u64, name: &[u8]) -> Vec<u8> {
    tagged(table::DENTRY, parent, name)
}

/// Prefix of the keys of a directory's entries.
pub fn dentry_prefix(parent: u64) -> Vec<u8> {
    tagged(table::DENTRY, parent, &[])
}

/// The directory in the key of an entry; `None` for keys of other tables.
#[inline]
pub fn dentry_parent(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(*key.strip_prefix(&[table::DENTRY])?.first_chunk()?))
}

/// The name in a key of [`dentry`].
#[inline]
pub fn dentry_name(key: &[u8]) -> &[u8] {
    key.get(9..).unwrap_or_default()
}

pub fn inode(id: u64) -> Vec<u8> {
    tagged(table::INODE, id, &[])
}

/// Key of a large ACL.
pub fn acl(id: u64) -> Vec<u8> {
    tagged(table::ACL, id, &[])
}

/// Key of a file's content.
pub fn content(id: u64) -> Vec<u8> {
    tagged(table::CONTENT, id, &[])
}

/// Key of a block of a file.
pub fn block(id: u64, index: u32) -> Vec<u8> {
    tagged(table::BLOCK, id, &index.to_be_bytes())
}

/// Prefix of the keys of a file's blocks, which sort by their index.
pub fn block_prefix(id: u64) -> Vec<u8> {
    tagged(table::BLOCK, id, &[])
}

/// Key of the file of a block.
pub fn block_owner(block: u64) -> Vec<u8> {
    tagged(table::BLOCK_OWNER, block, &[])
}

/// Key of an entry of the reap queue.
pub fn reap(id: u64) -> Vec<u8> {
    tagged(table::REAP, id, &[])
}

/// Key of a [`crate::undelete::Deletion`].
pub fn deletion(id: u64) -> Vec<u8> {
    tagged(table::KEPT, id, &[])
}

/// Prefix of the keys of an inode's xattrs.
pub fn xattr_prefix(id: u64) -> Vec<u8> {
    tagged(table::XATTR, id, &[])
}

pub fn xattr(id: u64, name: &XAttrName) -> Vec<u8> {
    let mut key = xattr_prefix(id);
    key.push(namespace_byte(name.namespace));
    key.extend_from_slice(name.name.as_bytes());
    key
}

/// The name in a key of [`xattr`]; `None` for other keys.
pub fn xattr_name(key: &[u8]) -> Option<XAttrName> {
    let (&namespace, name) = key.get(9..)?.split_first()?;
    Some(XAttrName {
        namespace: match namespace {
            0 => XAttrNamespace::User,
            1 => XAttrNamespace::Trusted,
            2 => XAttrNamespace::Security,
            3 => XAttrNamespace::System,
            4 => XAttrNamespace::Raw,
            _ => return None,
        },
        name: String::from_utf8(name.to_vec()).ok()?,
    })
}

fn namespace_byte(namespace: XAttrNamespace) -> u8 {
    match namespace {
        XAttrNamespace::User => 0,
        XAttrNamespace::Trusted => 1,
        XAttrNamespace::Security => 2,
        XAttrNamespace::System => 3,
        XAttrNamespace::Raw => 4,
    }
}

/// Key of a holder's lease.
pub fn lease(holder: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + holder.len());
    key.push(table::LEASE);
    key.extend_from_slice(holder.as_bytes());
    key
}

/// Prefix of the keys of a holder's open files. The NUL byte ends the name, which has none.
pub fn lease_file_prefix(holder: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(10 + holder.len());
    key.push(table::LEASE_FILE);
    key.extend_from_slice(holder.as_bytes());
    key.push(0);
    key
}

/// Key of an open file of a holder.
pub fn lease_file(holder: &str, id: u64) -> Vec<u8> {
    let mut key = lease_file_prefix(holder);
    key.extend_from_slice(&id.to_be_bytes());
    key
}

/// Key that sorts the holders by their last renewal.
pub fn lease_time(last_renewed_ms: i64, holder: &str) -> Vec<u8> {
    // With the sign bit flipped, signed numbers sort by their bytes.
    let sortable = (last_renewed_ms as u64) ^ (1 << 63);
    tagged(table::LEASE_TIME, sortable, holder.as_bytes())
}

/// Time and holder in a key of [`lease_time`]; `None` for other keys.
pub fn lease_time_parts(key: &[u8]) -> Option<(i64, &str)> {
    let sortable = u64::from_be_bytes(key.get(1..9)?.try_into().ok()?);
    let holder = std::str::from_utf8(key.get(9..)?).ok()?;
    Some(((sortable ^ (1 << 63)) as i64, holder))
}

/// Key of a [`crate::tokens::StoredToken`].
pub(crate) fn token(id: &[u8; 16]) -> Vec<u8> {
    [TOKEN_PREFIX, id].concat()
}

/// Key that sorts the tokens by their expiry.
pub(crate) fn token_expiry(expires_ms: i64, id: &[u8; 16]) -> Vec<u8> {
    [TOKEN_EXPIRY_PREFIX, &(expires_ms ^ i64::MIN).to_be_bytes(), id].concat()
}

/// Time and id in a key of [`token_expiry`]; `None` for other keys.
pub(crate) fn token_expiry_parts(key: &[u8]) -> Option<(i64, [u8; 16])> {
    let (time, id) = key.strip_prefix(TOKEN_EXPIRY_PREFIX)?.split_first_chunk()?;
    Some((i64::from_be_bytes(*time) ^ i64::MIN, id.try_into().ok()?))
}

/// Key of the number of a user's tokens.
pub(crate) fn token_count(owner: &str) -> Vec<u8> {
    [TOKEN_COUNT_PREFIX, owner.as_bytes()].concat()
}

/// Prefix of the keys of one generation of the retry cache.
pub fn retry_prefix(generation: u64) -> Vec<u8> {
    [RETRY_PREFIX, &generation.to_be_bytes()].concat()
}

/// Key of a call's reply in the retry cache.
#[inline]
pub fn retry(generation: u64, call: CallId) -> [u8; 34] {
    let mut key = [0; 34];
    key[..6].copy_from_slice(RETRY_PREFIX);
    key[6..14].copy_from_slice(&generation.to_be_bytes());
    key[14..30].copy_from_slice(&call.client);
    key[30..].copy_from_slice(&call.call.to_be_bytes());
    key
}

/// Splits a key of [`retry`] or a prefix of [`retry_prefix`] into the generation and the rest.
///
/// Returns `None` for other keys.
#[inline]
pub fn split_retry(key: &[u8]) -> Option<(u64, &[u8])> {
    let (generation, call) = key.strip_prefix(RETRY_PREFIX)?.split_first_chunk()?;
    Some((u64::from_be_bytes(*generation), call))
}

/// The inode id at the end of a key, such as those of [`lease_file`], [`inode`] and [`reap`].
pub fn trailing_id(key: &[u8]) -> Option<u64> {
    let at = key.len().checked_sub(8)?;
    Some(u64::from_be_bytes(key.get(at..)?.try_into().ok()?))
}

/// Encodes a value as version byte and [`Form`].
pub fn encode<T: Form>(value: &T) -> Result<Bytes, RowsError> {
    let mut bytes = Vec::with_capacity(USUAL_VALUE);
    append(value, &mut bytes)?;
    Ok(bytes.into())
}

/// Like [`encode`], but appends the bytes to `out`.
pub fn append<T: Form>(value: &T, out: &mut Vec<u8>) -> Result<(), RowsError> {
    out.push(FORMAT_VERSION);
    metafs_format::append(value, out)
        .map_err(|e| RowsError::Storage(format!("encoding a row: {e}")))
}

/// Decodes a value of [`encode`].
///
/// # Errors
/// [`RowsError::Corrupt`], also for an unknown format version.
pub fn decode<T: Form>(key: &[u8], value: &[u8]) -> Result<T, RowsError> {
    metafs_format::decode(raw_body(key, value)?).map_err(|e| corrupt(key, e.to_string()))
}

/// Decodes a row of an import or a backup. It must use nothing that `format` does not have.
pub(crate) fn decode_in<T: Form>(format: Format, key: &[u8], value: &[u8]) -> Result<T, RowsError> {
    let decoded: T = decode(key, value)?;
    format.require(decoded.needs()).map_err(|e| corrupt(key, e.to_string()))?;
    Ok(decoded)
}

/// Encodes raw bytes: the version byte, then `data`.
pub fn encode_raw(data: &[u8]) -> Bytes {
    let mut value = Vec::with_capacity(1 + data.len());
    value.push(FORMAT_VERSION);
    value.extend_from_slice(data);
    Bytes::from(value)
}

/// Decodes a value of [`encode_raw`] without copying it.
///
/// # Errors
/// As [`decode`].
pub fn decode_raw(key: &[u8], value: &Bytes) -> Result<Bytes, RowsError> {
    raw_body(key, value)?;
    Ok(value.slice(1..))
}

/// Like [`decode_raw`], for a borrowed value.
pub(crate) fn raw_body<'v>(key: &[u8], value: &'v [u8]) -> Result<&'v [u8], RowsError> {
    match value.split_first() {
        Some((&FORMAT_VERSION, body)) => Ok(body),
        Some((&version, _)) => Err(corrupt(
            key,
            format!("format version {version}; this server knows {FORMAT_VERSION}"),
        )),
        None => Err(corrupt(key, "empty".into())),
    }
}

/// The error for a corrupt row.
pub(crate) fn corrupt(key: &[u8], reason: String) -> RowsError {
    RowsError::Corrupt {
        table: match key.first().copied() {
            Some(table::META) => "meta",
            Some(table::DENTRY) => "dentry",
            Some(table::INODE) => "inode",
            Some(table::XATTR) => "xattr",
            Some(table::CONTENT) => "content",
            Some(table::LEASE) => "lease",
            Some(table::LEASE_FILE) => "lease file",
            Some(table::REAP) => "reap queue",
            Some(table::LEASE_TIME) => "lease time",
            Some(table::ACL) => "acl",
            Some(table::BLOCK) => "block",
            Some(table::BLOCK_OWNER) => "block owner",
            Some(table::KEPT) => "kept",
            _ => "unknown",
        },
        key: key.iter().map(|b| format!("{b:02x}")).collect(),
        reason,
    }
}

/// The error for a directory entry whose inode does not exist.
pub(crate) fn dangling(parent: u64, name: &[u8], child: u64) -> RowsError {
    corrupt(&dentry(parent, name), format!("its inode {child} is missing"))
}

/// Whether checksum and exports cover the row's table.
#[inline]
pub fn is_covered(key: &[u8]) -> bool {
    matches!(key.first(), Some(&tag) if tag > table::META && tag <= table::LAST)
}

/// Computes a row's part of the checksum. Callers reuse `scratch` to save allocations.
pub fn row_hash(key: &[u8], value: &[u8], scratch: &mut Vec<u8>) -> u128 {
    start_hashed_row(key, scratch);
    scratch.extend_from_slice(value);
    xxh3_128(scratch)
}

/// Replaces `row` by what [`row_hash`] hashes before the value.
#[inline]
pub(crate) fn start_hashed_row(key: &[u8], row: &mut Vec<u8>) {
    row.clear();
    row.extend_from_slice(&(key.len() as u32).to_le_bytes());
    row.extend_from_slice(key);
}
