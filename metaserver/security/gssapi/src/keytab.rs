//! Lists the principals of a keytab, without the library.

use std::collections::BTreeSet;

/// `None`: the file is no keytab of version 2, which MIT, Heimdal and Windows write.
pub fn principals(keytab: &[u8]) -> Option<BTreeSet<String>> {
    let mut rest = keytab.strip_prefix(&[5, 2])?;
    let mut principals = BTreeSet::new();
    while !rest.is_empty() {
        let size = i32::from_be_bytes(rest.split_off(..4)?.try_into().ok()?);
        let entry = rest.split_off(..usize::try_from(size.unsigned_abs()).ok()?)?;
        match size {
            0 => break,
            // The entry was removed.
            ..0 => {}
            1.. => principals.extend([principal(entry)?]),
        }
    }
    Some(principals)
}

fn principal(mut entry: &[u8]) -> Option<String> {
    let count = number(&mut entry)?;
    let realm = text(&mut entry)?;
    let parts: Vec<String> = (0..count).map(|_| text(&mut entry)).collect::<Option<_>>()?;
    Some(format!("{}@{realm}", parts.join("/")))
}

fn number(rest: &mut &[u8]) -> Option<usize> {
    Some(u16::from_be_bytes(rest.split_off(..2)?.try_into().ok()?).into())
}

fn text(rest: &mut &[u8]) -> Option<String> {
    let length = number(rest)?;
    Some(String::from_utf8_lossy(rest.split_off(..length)?).into_owned())
}
