//! Reads the delegation tokens of a real NameNode. The tests of `metafs-auth` use them.

use metafs_hdfs_storage::edits::Record;
use metafs_move_in::edits::decode;
use metafs_move_in::tokens::{Tokens, TokensError};
use metafs_namespace::follow::Change;
use metafs_namespace::hdfs_tokens::{HdfsToken, TokenEdit};

use crate::samples::Sample;

#[test]
fn an_image_with_its_edits_has_the_tokens_of_the_next_one() {
    let images = Sample::of("tokens");
    let (newest, (copy, _directory)) = (&images[2], images[0].copy());
    let read = |sample: &Sample| Tokens::read(&sample.directory, newest.image.txid, &mut drop);
    for segment in &newest.directory.segments().unwrap()[..2] {
        assert!(matches!(read(&copy), Err(TokensError::Gap(next)) if next == segment.first));
        let name = segment.path.file_name().unwrap();
        std::fs::copy(&segment.path, copy.directory.current().join(name)).unwrap();
    }
    let (followed, saved) = (read(&copy).unwrap(), read(newest).unwrap());
    assert_eq!((saved.tokens.len(), &saved.tokens), (6, &followed.tokens));
    let secrets =
        |all: Tokens| Vec::from_iter(all.keys.into_iter().map(|key| (key.id, key.secret)));
    assert_eq!(secrets(saved), secrets(followed));
}

#[test]
fn only_the_last_page_completes_the_tokens() {
    for (count, expected) in [(0, &[0][..]), (2048, &[2048]), (4097, &[2048, 2048, 1])] {
        let token = |number: u128| HdfsToken { id: number.to_be_bytes(), key_id: 1, expires_ms: 2 };
        let tokens = (0..count).map(token).map(|token| (token.id, token)).collect();
        let pages = Vec::from_iter(Tokens { tokens, ..Tokens::default() }.pages());
        assert_eq!(Vec::from_iter(pages.iter().map(|page| page.tokens.len())), expected);
        assert_eq!(pages.iter().position(|page| page.is_last), Some(expected.len() - 1));
    }
}

#[test]
fn a_cut_or_longer_record_stops_the_following_but_no_name_does() {
    let records = Sample::of("tokens")[0].later_records();
    for opcode in 18..=21 {
        let record = records.iter().find(|record| record.opcode == opcode).unwrap();
        let cut = (0..record.body.len()).map(|length| record.body[..length].to_vec());
        for body in cut.chain((opcode < 21).then(|| [&record.body[..], &[0]].concat())) {
            let change = decode(&Record { body, ..record.clone() }).change;
            assert!(matches!(change, Change::Unsupported(_)), "{opcode}: {change:?}");
        }
    }
    // Three names of 1 MiB that are not Unicode, four numbers, and the expiry.
    let name = [&[0x8d, 0x10, 0, 0][..], &vec![0xff; 1 << 20]].concat();
    let body = [&[0][..], &name.repeat(3), &[1, 2, 3, 4], &5_i64.to_be_bytes()].concat();
    let change = decode(&Record { opcode: 18, body, ..records[0].clone() }).change;
    let Change::Token(TokenEdit::Issue(token)) = change else { panic!("{change:?}") };
    assert_eq!((token.key_id, token.expires_ms), (4, 5));
}
