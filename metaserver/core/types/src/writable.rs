//! Hadoop's `Writable` encoding of numbers and texts, which tokens use.
//!
//! A reader advances its input, and returns `None` if that is cut short or invalid.

/// Appends a number of variable length (`writeVLong`, `writeVInt`).
pub fn put_number(out: &mut Vec<u8>, number: i64) {
    if (-112..=127).contains(&number) {
        return out.push(number as u8);
    }
    let (base, magnitude) = if number < 0 { (-120, !number) } else { (-112, number) };
    let bytes = &magnitude.to_be_bytes()[magnitude.leading_zeros() as usize / 8..];
    out.push((base - bytes.len() as i8) as u8);
    out.extend_from_slice(bytes);
}

/// Appends bytes or a `Text`, after their length.
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_number(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

/// Reads what [`put_number`] has written.
pub fn number(input: &mut &[u8]) -> Option<i64> {
    let first = *input.split_off_first()? as i8;
    if first >= -112 {
        return Some(first.into());
    }
    let is_negative = first < -120;
    let length = first.abs_diff(if is_negative { -120 } else { -112 });
    let bytes = input.split_off(..usize::from(length))?;
    let magnitude = bytes.iter().fold(0, |sum, byte| sum << 8 | i64::from(*byte));
    Some(if is_negative { !magnitude } else { magnitude })
}

/// Reads what [`put_bytes`] has written.
pub fn bytes<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(number(input)?).ok()?;
    input.split_off(..length)
}

/// Reads a `Text`.
pub fn text<'a>(input: &mut &'a [u8]) -> Option<&'a str> {
    std::str::from_utf8(bytes(input)?).ok()
}
