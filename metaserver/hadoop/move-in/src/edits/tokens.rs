//! Decodes the records about delegation tokens and their keys.

use metafs_hdfs_storage::edits::{FieldError, Fields, Record};
use metafs_namespace::hdfs_tokens::{HdfsKey, HdfsToken, TokenEdit};
use metafs_types::token::id_of;

pub(super) const ISSUE: u8 = 18;
const RENEW: u8 = 19;
pub(super) const CANCEL: u8 = 20;
pub(super) const NEW_KEY: u8 = 21;

/// Reads an identifier, and an expiry unless the token is cancelled.
///
/// Any user chooses the name of a renewer. So no name is checked, and none stops the following.
pub(super) fn edit(opcode: u8, fields: &mut Fields<'_>) -> Result<TokenEdit, FieldError> {
    let start = fields.0;
    let _version = fields.u8()?;
    for _owner_renewer_and_real_user in 0..3 {
        fields.short_count().and_then(|length| fields.bytes(length))?;
    }
    let (_issued, _max, _sequence) = (fields.vlong()?, fields.vlong()?, fields.vlong()?);
    let key_id = fields.vlong()? as i32;
    let id = id_of(&start[..start.len() - fields.0.len()]);
    let mut token = || fields.i64().map(|expires_ms| HdfsToken { id, key_id, expires_ms });
    Ok(match opcode {
        ISSUE => TokenEdit::Issue(token()?),
        RENEW => TokenEdit::Renew(token()?),
        _ => TokenEdit::Cancel(id),
    })
}

/// `None`: the key has no bytes, so it signs nothing.
pub(super) fn key(fields: &mut Fields<'_>) -> Result<Option<HdfsKey>, FieldError> {
    let (id, expires_ms) = (fields.vlong()? as i32, fields.vlong()?);
    let length = usize::try_from(fields.vlong()?).unwrap_or(0);
    let secret = fields.bytes(length)?.to_vec();
    Ok((length > 0).then_some(HdfsKey { id, expires_ms, secret }))
}

/// Returns the key that a record has. Its edit lacks it, because that goes into the Raft log.
pub(super) fn key_of(record: &Record) -> Option<HdfsKey> {
    (record.opcode == NEW_KEY).then(|| key(&mut Fields(&record.body)).ok()?)?
}
