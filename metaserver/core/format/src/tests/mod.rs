//! Tests a type before and after it has gained fields.

mod inventory;

use std::collections::BTreeMap;

use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use crate::{Feature, Form, FormError, Format, decode, encode, form};

const NOTE: Feature = Feature { format: Format(4), name: "note" };
const WEIGHT: Feature = Feature { format: Format(5), name: "weight" };

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Released {
    items: Vec<u8>,
    count: u64,
}
form!(Released);

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Grown {
    items: Vec<Item>,
    #[serde(with = "crate::tail::in_text_only")]
    note: Option<String>,
    count: u64,
}
form!(Grown { 1 => note since NOTE, 2 => items } from_format_1 without_count);

fn without_count(bytes: &[u8]) -> Option<Grown> {
    crate::decode_head(&[bytes, &[9]])
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Item {
    id: u8,
    #[serde(skip)]
    weight: u32,
}
form!(Item { 1 => weight since WEIGHT });

fn grown(note: Option<&str>, weights: &[u32]) -> Grown {
    let items = weights.iter().map(|&weight| Item { id: 7, weight }).collect();
    Grown { items, note: note.map(Into::into), count: 9 }
}

#[test]
fn a_value_that_uses_nothing_new_keeps_its_bytes() {
    let bytes = encode(&Released { items: vec![7, 7], count: 9 }).unwrap();
    assert_eq!(encode(&grown(None, &[0, 0])).unwrap(), bytes);
    assert_eq!(decode(&bytes), Ok(grown(None, &[0, 0])));
}

#[test]
fn new_fields_follow_the_head_and_an_older_program_rejects_them() {
    let bytes = encode(&grown(Some("a"), &[0, 5])).unwrap();
    assert_eq!(bytes, [&[2, 7, 7, 9][..], &[1, 3, 1, 1, b'a'], &[2, 5, 2, 3, 1, 1, 5]].concat());
    assert_eq!(decode::<Released>(&bytes), Err(FormError::UnknownField(1)));
}

#[test]
fn a_head_of_format_1_is_completed_but_a_shorter_one_is_not() {
    assert_eq!(decode(&[1, 7]), Ok(grown(None, &[0])));
    assert!(decode::<Grown>(&[1]).is_err());
}

#[test]
fn a_tail_that_the_encoder_does_not_write_is_rejected() {
    let (default, twice, cut) = ([7, 1, 1, 0], [7, 1, 1, 5, 1, 1, 5], [7, 1, 2, 5]);
    for bytes in [&default[..], &twice, &cut, &[7, 0, 0]] {
        assert!(matches!(decode::<Item>(bytes), Err(FormError::Tail(_))), "{bytes:?}");
    }
    assert_eq!(decode::<Grown>(&[0, 9, 2, 0]), Err(FormError::Tail(0)));
    assert_eq!(decode::<Grown>(&[0, 9, 2, 2, 1, 0]), Err(FormError::UnknownField(1)));
}

#[test]
fn a_value_is_reset_to_what_a_format_has() {
    let (mut value, mut reset) = (grown(Some("a"), &[5]), Vec::new());
    for (format, needs) in [(5, Some(WEIGHT)), (4, Some(NOTE)), (3, None)] {
        value.reset_above(Format(format), &mut reset);
        assert_eq!(value.needs(), needs);
    }
    assert_eq!((value, reset), (grown(None, &[0]), vec![WEIGHT, NOTE]));
}

proptest! {
    #[test]
    fn decoded_values_equal_the_encoded_ones(
        note: Option<String>,
        weights in prop::collection::vec(0..3_u32, 0..200),
    ) {
        let value = grown(note.as_deref(), &weights);
        let map = BTreeMap::from([("a".to_owned(), grown(None, &[])), ("b".to_owned(), value)]);
        prop_assert_eq!(map.needs(), map["b"].needs());
        prop_assert_eq!(decode(&encode(&map).unwrap()), Ok(map));
    }
}
