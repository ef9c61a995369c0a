//! Turns a record of a NameNode's edit log into an [`Edit`]. The fields are those of `FSEditLogOp`.

use std::net::IpAddr;

use bytes::Bytes;
use metafs_hadoop_proto::hdfs::{AclEntryProto, XAttrProto};
use metafs_hdfs_storage::edits::{FieldError, Fields, Record};
use metafs_namespace::CallId;
use metafs_namespace::acl::{self, AclEntry, AclScope, AclType};
use metafs_namespace::block_ids::Counters;
use metafs_namespace::blocks::Block;
use metafs_namespace::erasure_coding::{NewPolicy, REPLICATION, TableChange, policy_xattr};
use metafs_namespace::follow::{
    Action, Attribute, Change, CodingEdit, Edit, NewFile, NewInode, SnapshotChange,
};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::striping::InternalId;
use metafs_namespace::xattr::{XAttrName, XAttrNamespace};
use prost::Message;

use super::tokens;
use crate::check::obstacle::{self, Obstacle, XattrUse};
use crate::ec_policies::ERASURE_CODING;

/// Limit of a record's body, bytes. A concat of the most files with usual paths has half of it.
const MAX_BODY: usize = 2 << 20;

/// From this layout version on, edits have more fields. Later versions are lower.
pub(crate) const SNAPSHOT_TIMES: i32 = -66;

/// Why an edit stops the following.
#[derive(Debug, thiserror::Error)]
enum DecodeError {
    #[error(transparent)]
    Obstacle(#[from] Obstacle),
    #[error(transparent)]
    Field(#[from] FieldError),
    #[error(transparent)]
    Message(#[from] prost::DecodeError),
    #[error("it has an unknown {0}")]
    Unknown(&'static str),
    #[error("it is too large")]
    TooLarge,
}

/// `AclEditLogProto`.
#[derive(Message)]
struct AclMessage {
    #[prost(string, tag = "1")]
    path: String,
    #[prost(message, repeated, tag = "2")]
    entries: Vec<AclEntryProto>,
}

/// `XAttrEditLogProto`.
#[derive(Message)]
struct XAttrMessage {
    #[prost(string, tag = "1")]
    path: String,
    #[prost(message, repeated, tag = "2")]
    xattrs: Vec<XAttrProto>,
}

/// A record that metafs cannot apply or understand becomes [`Change::Unsupported`].
pub fn decode(record: &Record) -> Edit {
    let mut body = Body {
        fields: Fields(&record.body),
        layout: record.layout,
        call: None,
        host: None,
        coding: None,
    };
    let change = match body.change(record.opcode) {
        Ok(Change::At(..) | Change::Token(_)) if !body.fields.0.is_empty() => {
            Err(DecodeError::Unknown("field"))
        }
        other => other,
    };
    let coding = body.coding.filter(|_| change.is_ok()).map(Box::new);
    let change = match coding.as_deref().is_some_and(stripes) {
        true => Ok(Change::Unsupported(format!(
            "{}, and import a later image",
            Obstacle::ErasureCoding
        ))),
        false => change,
    };
    let change = change.unwrap_or_else(|error| {
        Change::Unsupported(match error {
            DecodeError::Obstacle(obstacle) => {
                format!(
                    "{}. Apply the remedy from `metactl move-in check`, and import a later image",
                    obstacle.problem()
                )
            }
            other => format!("{other} (opcode {}, layout {})", record.opcode, record.layout),
        })
    });
    // The CRC of a key would reveal 32 of its bits.
    let checksum = if record.opcode == tokens::NEW_KEY { 0 } else { record.checksum };
    Edit { checksum, call: body.call, change, host: body.host, coding }
}

/// Whether the edit stops a cluster that has not imported the erasure coding policies.
fn stripes(edit: &CodingEdit) -> bool {
    match edit {
        CodingEdit::Counter(_) | CodingEdit::Create { .. } => true,
        CodingEdit::Scheme { name, .. } => name.as_ref().is_some_and(|name| name != REPLICATION),
        CodingEdit::Table(_) | CodingEdit::Unread => false,
    }
}

fn pick<T: Copy>(what: &'static str, all: &[T], index: i32) -> Result<T, DecodeError> {
    let found = usize::try_from(index).ok().and_then(|index| all.get(index));
    found.copied().ok_or(DecodeError::Unknown(what))
}

fn acl_entry(entry: AclEntryProto) -> Result<AclEntry, DecodeError> {
    use AclType::{Group, Mask, Other, User};
    Ok(AclEntry {
        scope: pick("ACL entry", &[AclScope::Access, AclScope::Default], entry.scope)?,
        kind: pick("ACL entry", &[User, Group, Mask, Other], entry.r#type)?,
        name: entry.name.filter(|name| !name.is_empty()),
        permission: (entry.permissions & 7) as u8,
    })
}

fn check_acl_size(entries: usize) -> Result<usize, DecodeError> {
    Some(entries).filter(|count| *count <= 2 * acl::MAX_ENTRIES).ok_or(DecodeError::TooLarge)
}

fn xattr(xattr: XAttrProto) -> Result<(XAttrName, Bytes), DecodeError> {
    use XAttrNamespace::{Raw, Security, System, Trusted, User};
    let namespace = pick("xattr", &[User, Trusted, Security, System, Raw], xattr.namespace)?;
    Ok((XAttrName { namespace, name: xattr.name }, xattr.value.unwrap_or_default().into()))
}

/// Returns the xattrs that metafs stores as such.
fn kept(xattrs: Vec<XAttrProto>) -> Result<Vec<(XAttrName, Bytes)>, DecodeError> {
    let mut kept = Vec::new();
    for proto in xattrs {
        let (name, value) = xattr(proto)?;
        match obstacle::xattr(&name, &value)? {
            XattrUse::Keep => kept.push((name, value)),
            XattrUse::Scheme(REPLICATION) => {}
            // Both kinds of policies have edits of their own.
            XattrUse::StoragePolicy(_) | XattrUse::Scheme(_) => {
                return Err(DecodeError::Unknown("xattr"));
            }
        }
    }
    Ok(kept)
}

/// The fields of a record that are not read yet. Rust evaluates those of a struct as written.
struct Body<'r> {
    fields: Fields<'r>,
    layout: i32,
    call: Option<CallId>,
    host: Option<IpAddr>,
    coding: Option<CodingEdit>,
}

impl<'r> Body<'r> {
    fn change(&mut self, opcode: u8) -> Result<Change, DecodeError> {
        if matches!(opcode, tokens::ISSUE..=tokens::CANCEL) {
            // Only a digest is kept, so the size does not matter.
            return Ok(Change::Token(tokens::edit(opcode, &mut self.fields)?));
        }
        if self.fields.0.len() > MAX_BODY {
            return Err(DecodeError::TooLarge);
        }
        let (path, action) = match opcode {
            0 => self.add()?,
            3 => self.mkdir()?,
            9 => {
                let (path, file, blocks) = self.file()?;
                (path, Action::Close { blocks, mtime: file.mtime, atime: file.atime })
            }
            22 => {
                // Only a recovery gives a lease to another holder.
                let fields = &mut self.fields;
                let (_former, path, _next) = (fields.string()?, fields.string()?, fields.string()?);
                (path, Action::Recover)
            }
            31 => return Ok(Change::Counters(Counters { block: 0, stamp: self.fields.u64()? })),
            32 => {
                let block = self.fields.u64()?;
                self.coding =
                    InternalId::of(block).map(|id| CodingEdit::Counter(id.group().number()));
                return Ok(Change::Counters(Counters { block, stamp: 0 }));
            }
            40 => {
                let AclMessage { path, entries } = self.message()?;
                check_acl_size(entries.len())?;
                let acl = entries.into_iter().map(acl_entry).collect::<Result<_, _>>()?;
                (path, Action::Set(Attribute::Acl(acl)))
            }
            43 | 44 => self.xattrs(opcode == 43)?,
            48 => return self.type_quota(),
            1 | 2 | 4 | 7 | 8 | 13..=16 | 25..=30 | 33 | 45..=47 => {
                (self.fields.string()?, self.action(opcode)?)
            }
            tokens::NEW_KEY => return Ok(tokens::key(&mut self.fields).map(|_| Change::None)?),
            // The ends of segments, and caches.
            23 | 24 | 34..=39 => return Ok(Change::None),
            49..=52 => {
                self.coding = Some(CodingEdit::Table(self.table_change(opcode)?));
                return Ok(Change::None);
            }
            10 => return Err(Obstacle::LegacyBlock.into()),
            17 => return Err(Obstacle::SymbolicLink.into()),
            41 | 42 => return Err(Obstacle::RollingUpgrade.into()),
            _ => return Err(DecodeError::Unknown("opcode")),
        };
        if matches!(opcode, 0..=2 | 15 | 16 | 25..=28 | 33 | 43 | 44 | 47) {
            let (client, call) = (self.fields.short_bytes()?.try_into(), self.fields.i32()?);
            self.call = client.ok().filter(|_| call >= 0).map(|client| CallId { client, call });
        }
        Ok(Change::At(path, action))
    }

    /// Reads a record that begins with its path, after that.
    fn action(&mut self, opcode: u8) -> Result<Action, DecodeError> {
        let fields = &mut self.fields;
        Ok(match opcode {
            1 | 15 => {
                let (to, time, enters) = (fields.string()?, fields.i64()?, opcode == 1);
                if !enters {
                    // HDFS has checked the options.
                    fields.count().and_then(|options| fields.bytes(options))?;
                }
                Action::Rename { to, enters, time }
            }
            2 => Action::Delete { time: fields.i64()? },
            16 => {
                let count = self.block_count(Fields::count)?;
                let sources = (0..count).map(|_| self.fields.string()).collect::<Result<_, _>>()?;
                Action::Concat { sources, time: self.fields.i64()? }
            }
            25 => Action::SetBlocks(self.compact_blocks()?),
            26..=30 => self.snapshot(opcode)?,
            33 => match self.compact_blocks()?[..] {
                [block] => Action::AddBlock { previous: None, block },
                [previous, block] => Action::AddBlock { previous: Some(previous), block },
                _ => return Err(DecodeError::Unknown("number of blocks")),
            },
            46 => {
                let (_holder, _machine) = (fields.string()?, fields.string()?);
                let (length, time) = (fields.u64()?, fields.i64()?);
                Action::Truncate { length, block: self.compact_blocks()?.pop(), time }
            }
            47 => {
                let holder = fields.string()?;
                self.host = fields.string()?.parse().ok();
                Action::Append { holder, new_block: fields.u8()? != 0 }
            }
            _ => Action::Set(self.attribute(opcode)?),
        })
    }

    fn attribute(&mut self, opcode: u8) -> Result<Attribute, DecodeError> {
        let fields = &mut self.fields;
        let name = |name: String| Some(name).filter(|name| !name.is_empty());
        let time = |time: i64| Some(time).filter(|time| *time >= 0);
        Ok(match opcode {
            4 => Attribute::Replication(fields.u16()?),
            7 => Attribute::Permission(fields.u16()?),
            8 => Attribute::Owner { owner: name(fields.string()?), group: name(fields.string()?) },
            13 => Attribute::Times { mtime: time(fields.i64()?), atime: time(fields.i64()?) },
            14 => Attribute::Quotas { names: self.quota()?, space: self.quota()? },
            45 => Attribute::StoragePolicy(self.storage_policy()?),
            _ => return Err(DecodeError::Unknown("opcode")),
        })
    }

    fn snapshot(&mut self, opcode: u8) -> Result<Action, DecodeError> {
        let fields = &mut self.fields;
        let change = match opcode {
            26 => SnapshotChange::Create(fields.string()?),
            27 => SnapshotChange::Delete(fields.string()?),
            28 => SnapshotChange::Rename { old: fields.string()?, new: fields.string()? },
            29 => SnapshotChange::Allow,
            _ => SnapshotChange::Disallow,
        };
        let is_timed = opcode <= 28 && self.layout <= SNAPSHOT_TIMES;
        Ok(Action::Snapshot { change, time: is_timed.then(|| fields.i64()).transpose()? })
    }

    fn table_change(&mut self, opcode: u8) -> Result<TableChange, FieldError> {
        let fields = &mut self.fields;
        let name = fields.string()?;
        Ok(match opcode {
            49 => TableChange::Add(NewPolicy {
                codec: name,
                data: fields.i32()?.cast_unsigned(),
                parity: fields.i32()?.cast_unsigned(),
                cell: fields.i32()?.cast_unsigned(),
                options: (0..fields.count()?)
                    .map(|_| Ok((fields.string()?, fields.string()?)))
                    .collect::<Result<_, FieldError>>()?,
            }),
            50 => TableChange::Enable(name),
            51 => TableChange::Disable(name),
            _ => TableChange::Remove(name),
        })
    }

    fn quota(&mut self) -> Result<Option<u64>, DecodeError> {
        Ok(self.fields.i64()?.try_into().ok())
    }

    fn type_quota(&mut self) -> Result<Change, DecodeError> {
        let (path, index, quota) = (self.fields.string()?, self.fields.i32()?, self.quota()?);
        if index == 0 {
            // RAM_DISK, which no quota limits.
            return Ok(Change::None);
        }
        let storage_type = pick("storage type", &StorageType::ALL, index.wrapping_sub(1))?;
        Ok(Change::At(path, Action::Set(Attribute::TypeQuota(storage_type, quota))))
    }

    fn storage_policy(&mut self) -> Result<u8, DecodeError> {
        Ok(obstacle::storage_policy(self.fields.u8()?)?.map_or(0, StoragePolicy::id))
    }

    fn xattrs(&mut self, are_set: bool) -> Result<(String, Action), DecodeError> {
        let XAttrMessage { path, xattrs } = self.message()?;
        if let [only] = &xattrs[..]
            && let (name, value) = xattr(only.clone())?
            && name == policy_xattr()
        {
            let name = match are_set.then(|| obstacle::xattr(&name, &value)).transpose()? {
                Some(XattrUse::Scheme(name)) => Some(name.to_owned()),
                _ => None,
            };
            self.coding = Some(CodingEdit::Scheme { path: path.clone(), name });
            return Ok((path, Action::Set(Attribute::XAttrs(Vec::new()))));
        }
        let xattrs = if are_set {
            kept(xattrs)?.into_iter().map(|(name, value)| (name, Some(value))).collect()
        } else {
            xattrs
                .into_iter()
                .map(|it| Ok((xattr(it)?.0, None)))
                .collect::<Result<_, DecodeError>>()?
        };
        Ok((path, Action::Set(Attribute::XAttrs(xattrs))))
    }

    fn add(&mut self) -> Result<(String, Action), DecodeError> {
        let (path, mut inode, blocks) = self.file()?;
        if !blocks.is_empty() {
            return Err(DecodeError::Unknown("number of blocks"));
        }
        self.acl_and_xattrs(&mut inode)?;
        let holder = self.fields.string()?;
        self.host = self.fields.string()?.parse().ok();
        let overwrites = self.fields.u8()? != 0;
        inode.file = inode.file.map(|file| NewFile { holder, overwrites, ..file });
        inode.storage_policy = self.storage_policy()?;
        if self.layout <= ERASURE_CODING
            && let policy @ 1.. = self.fields.u8()?
        {
            let (path, file) = (path.clone(), Box::new(inode.clone()));
            self.coding = Some(CodingEdit::Create { path, file, policy });
        }
        Ok((path, Action::Create(Box::new(inode))))
    }

    fn mkdir(&mut self) -> Result<(String, Action), DecodeError> {
        let (id, path) = (self.fields.u64()?, self.fields.string()?);
        let (mtime, _unused) = (self.fields.i64()?, self.fields.i64()?);
        let mut inode = self.inode(id, mtime, 0)?;
        self.acl_and_xattrs(&mut inode)?;
        Ok((path, Action::Create(Box::new(inode))))
    }

    /// Reads the fields with which the creation and the closing of a file begin.
    fn file(&mut self) -> Result<(String, NewInode, Vec<Block>), DecodeError> {
        let fields = &mut self.fields;
        let (id, path, replication) = (fields.u64()?, fields.string()?, fields.u16()?);
        let (mtime, atime, block_size) = (fields.i64()?, fields.i64()?, fields.u64()?);
        let mut blocks = Vec::new();
        for _ in 0..self.block_count(Fields::count)? {
            let (id, length) = (self.fields.u64()?, self.fields.u64()?);
            blocks.push(Block { id, length, generation_stamp: self.fields.u64()? });
        }
        let file = NewFile { replication, block_size, holder: String::new(), overwrites: false };
        Ok((path, NewInode { file: Some(file), ..self.inode(id, mtime, atime)? }, blocks))
    }

    /// Reads owner, group and mode.
    fn inode(&mut self, id: u64, mtime: i64, atime: i64) -> Result<NewInode, DecodeError> {
        Ok(NewInode {
            id,
            owner: self.fields.text()?,
            group: self.fields.text()?,
            permission: self.fields.u16()?,
            mtime,
            atime,
            acl: Vec::new(),
            xattrs: Vec::new(),
            storage_policy: 0,
            file: None,
        })
    }

    fn acl_and_xattrs(&mut self, inode: &mut NewInode) -> Result<(), DecodeError> {
        for _ in 0..check_acl_size(self.fields.count()?)? {
            let bits = i32::from(self.fields.u8()?);
            inode.acl.push(acl_entry(AclEntryProto {
                permissions: bits & 7,
                r#type: bits >> 3 & 3,
                scope: bits >> 5 & 1,
                name: (bits & 1 << 6 != 0).then(|| self.fields.string()).transpose()?,
            })?);
        }
        inode.xattrs = kept(self.message::<XAttrMessage>()?.xattrs)?;
        Ok(())
    }

    fn message<M: Message + Default>(&mut self) -> Result<M, DecodeError> {
        Ok(M::decode_length_delimited(&mut self.fields.0)?)
    }

    /// Reads a number of blocks, each of which has its length and stamp as differences.
    fn compact_blocks(&mut self) -> Result<Vec<Block>, DecodeError> {
        let (mut blocks, mut last) = (Vec::new(), Block::default());
        for _ in 0..self.block_count(Fields::short_count)? {
            last = Block {
                id: self.fields.u64()?,
                length: last.length.wrapping_add_signed(self.fields.vlong()?),
                generation_stamp: last.generation_stamp.wrapping_add_signed(self.fields.vlong()?),
            };
            blocks.push(last);
        }
        Ok(blocks)
    }

    fn block_count(
        &mut self,
        read: fn(&mut Fields<'r>) -> Result<usize, FieldError>,
    ) -> Result<usize, DecodeError> {
        let count = read(&mut self.fields)?;
        obstacle::file(1, count)?;
        Ok(count)
    }
}
