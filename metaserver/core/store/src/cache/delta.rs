//! Encodes a name or a value as its difference from a similar one, the *base*. Pure.

/// Maximum length of a name, a value and a base.
pub(super) const MAX_LENGTH: usize = u8::MAX as usize;

/// Room for a decoded name or value.
pub(super) type Space = [u8; MAX_LENGTH];

/// From this length on, the middle of a name may be stored in nibbles. Many names contain a UUID.
const LONG_MIDDLE: usize = 16;

/// The first 15 take one nibble. The others take [`ESCAPE`] and a second one.
const DIGITS: &[u8] = b"0123456789abcdef-_.";
const ESCAPE: u8 = 15;
const NO_DIGIT: u8 = u8::MAX;

/// The position of each byte in [`DIGITS`].
static CODES: [u8; 256] = {
    let (mut codes, mut code) = ([NO_DIGIT; 256], 0);
    while code < DIGITS.len() {
        codes[DIGITS[code] as usize] = code as u8;
        code += 1;
    }
    codes
};

/// Appends the lengths of the shared start, of the middle and of the shared end, and the middle.
pub(super) fn put_name(base: &[u8], name: &[u8], out: &mut Vec<u8>) {
    let start = name.iter().zip(base).take_while(|(a, b)| a == b).count();
    let end = name[start..].iter().rev().zip(base.iter().rev()).take_while(|(a, b)| a == b).count();
    let middle = &name[start..name.len() - end];
    out.extend_from_slice(&[start as u8, middle.len() as u8, end as u8]);
    if middle.len() >= LONG_MIDDLE {
        let is_digits = middle.iter().all(|byte| CODES[usize::from(*byte)] != NO_DIGIT);
        out.push(u8::from(is_digits));
        if is_digits {
            return put_digits(middle, out);
        }
    }
    out.extend_from_slice(middle);
}

fn put_digits(digits: &[u8], out: &mut Vec<u8>) {
    let mut low: Option<u8> = None;
    let mut put = |nibble: u8| match low.take() {
        Some(first) => out.push(first | (nibble << 4)),
        None => low = Some(nibble),
    };
    for digit in digits {
        let code = CODES[usize::from(*digit)];
        put(code.min(ESCAPE));
        if code >= ESCAPE {
            put(code - ESCAPE);
        }
    }
    out.extend(low);
}

/// The reverse of [`put_name`]. Also returns the bytes that follow.
pub(super) fn take_name<'s, 'b>(
    base: &[u8],
    bytes: &'b [u8],
    space: &'s mut Space,
) -> (&'s [u8], &'b [u8]) {
    let (start, middle, end) =
        (usize::from(bytes[0]), usize::from(bytes[1]), usize::from(bytes[2]));
    let is_long = middle >= LONG_MIDDLE;
    let rest = &bytes[3 + usize::from(is_long)..];
    let name = &mut space[..start + middle + end];
    name[..start].copy_from_slice(&base[..start]);
    name[start + middle..].copy_from_slice(&base[base.len() - end..]);
    let taken = if is_long && bytes[3] != 0 {
        take_digits(rest, &mut name[start..start + middle])
    } else {
        name[start..start + middle].copy_from_slice(&rest[..middle]);
        middle
    };
    (name, &rest[taken..])
}

/// Returns the number of bytes that it has read.
fn take_digits(bytes: &[u8], digits: &mut [u8]) -> usize {
    let mut taken = 0_usize;
    let mut take = || {
        let nibble = (bytes[taken / 2] >> (taken % 2 * 4)) & 0xF;
        taken += 1;
        nibble
    };
    for digit in digits {
        let first = take();
        *digit = DIGITS[usize::from(if first == ESCAPE { ESCAPE + take() } else { first })];
    }
    taken.div_ceil(2)
}

/// Appends for every eight bytes a mask of those that differ from the base, and these bytes.
pub(super) fn put_value(base: &[u8], value: &[u8], out: &mut Vec<u8>) {
    let mut base = base.iter();
    for eight in value.chunks(8) {
        let mask = out.len();
        out.push(0);
        for (bit, byte) in eight.iter().enumerate() {
            if base.next() != Some(byte) {
                out[mask] |= 1 << bit;
                out.push(*byte);
            }
        }
    }
}

/// The reverse of [`put_value`], for a value of this `length`.
pub(super) fn take_value<'s>(
    base: &[u8],
    bytes: &[u8],
    length: u8,
    space: &'s mut Space,
) -> &'s [u8] {
    space[..base.len()].copy_from_slice(base);
    let (value, mut taken) = (&mut space[..usize::from(length)], 0_usize);
    for eight in value.chunks_mut(8) {
        let mut mask = bytes[taken];
        taken += 1;
        while mask != 0 {
            eight[mask.trailing_zeros() as usize] = bytes[taken];
            taken += 1;
            mask &= mask - 1;
        }
    }
    value
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![
            prop::collection::vec(0..2_u8, 0..6),
            prop::collection::vec(prop::sample::select(DIGITS), 12..40),
            prop::collection::vec(any::<u8>(), MAX_LENGTH - 2..=MAX_LENGTH),
        ]
    }

    proptest! {
        #[test]
        fn names_and_values_are_decoded_as_they_were(base in text(), given in text()) {
            let (mut bytes, mut space) = (Vec::new(), [7; MAX_LENGTH]);
            put_name(&base, &given, &mut bytes);
            put_value(&base, &given, &mut bytes);
            let (name, rest) = take_name(&base, &bytes, &mut space);
            prop_assert_eq!(name, &given[..]);
            space.fill(7);
            prop_assert_eq!(take_value(&base, rest, given.len() as u8, &mut space), &given[..]);
        }
    }
}
