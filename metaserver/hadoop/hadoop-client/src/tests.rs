//! Tokens, handshakes and protected streams, with valid and with arbitrary input.

use std::io;

use metafs_hadoop_proto::common::TokenProto;
use metafs_hadoop_proto::hdfs::DataTransferEncryptorMessageProto as Step;
use metafs_sasl::Protection::{self, Authentication, Integrity, Privacy};
use proptest::collection::vec;
use proptest::prelude::*;
use prost::Message as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex, join, sink};

use crate::credentials::{Credentials, Scheme, encryption_key};
use crate::token::{BlockKey, Grant, Mode, TokenError, verify};
use crate::transfer::Protected;
use crate::transfer::framing::read_message;
use crate::transfer::handshake::{AcceptError, MAGIC, Requirement, accept, initiate};
use crate::visible_length;

const KEY: BlockKey = BlockKey { id: 5, secret: [7; 32] };
const NOW: u64 = 1_700_000_000_000;

fn keys(id: u32) -> Option<BlockKey> {
    (id == KEY.id).then_some(KEY)
}

fn grant() -> Grant {
    Grant { user: "ann".into(), pool: "BP-1".into(), block: 9, mode: Mode::Read, inline: vec![1] }
}

fn token() -> TokenProto {
    grant().sign(&KEY, NOW)
}

fn required(scheme: Scheme, protection: &[Protection]) -> Requirement<'_> {
    Requirement { scheme, protection, keys: &keys, now_ms: NOW, may_renew: &|_| true }
}

fn block_on<F: Future>(future: F) -> F::Output {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
}

/// Both ends of a connection. The test carries the bytes between them.
struct Link {
    client: Protected<DuplexStream>,
    at_client: DuplexStream,
    at_server: DuplexStream,
    server: Protected<DuplexStream>,
}

impl Link {
    /// Runs a handshake. `edit` may change each step on its way.
    async fn open(protection: Protection, edit: impl Fn(&mut Step)) -> io::Result<Self> {
        // The pipes are small, so that reads and writes are partial.
        let ((client, mut at_client), (server, mut at_server)) = (duplex(1000), duplex(1000));
        let carry = async {
            at_server.write_u32(at_client.read_u32().await?).await?;
            let (mut from, mut to) = (&mut at_client, &mut at_server);
            for _ in 0..4 {
                let mut step = read_message(from).await?;
                edit(&mut step);
                to.write_all(&step.encode_length_delimited_to_vec()).await?;
                (from, to) = (to, from);
            }
            Ok(())
        };
        let (protection, credentials) = ([protection], Credentials::from(&token()));
        let required = required(Scheme::BlockToken, &protection);
        let server = async { accept(server, &required).await.map_err(io::Error::other) };
        let (client, server, ()) =
            tokio::try_join!(initiate(client, &credentials, &protection), server, carry)?;
        Ok(Self { client, at_client, at_server, server })
    }
}

/// Writes all `bytes` to one end of a pipe, and returns what the other end reads.
async fn pass(
    bytes: &[u8],
    from: &mut (impl tokio::io::AsyncWrite + Unpin),
    to: &mut (impl tokio::io::AsyncRead + Unpin),
) -> io::Result<Vec<u8>> {
    let write = async {
        from.write_all(bytes).await?;
        from.shutdown().await
    };
    let mut read = Vec::new();
    tokio::try_join!(write, to.read_to_end(&mut read))?;
    Ok(read)
}

#[test]
fn a_token_is_valid_only_unchanged_in_time_and_with_a_known_key() {
    assert_eq!(Grant::claimed_by(&token()), Ok(grant()));
    assert_eq!(verify(&token(), &keys, NOW), Ok(()));
    assert_eq!(verify(&token(), &keys, NOW + 1), Err(TokenError::Expired));
    assert_eq!(verify(&token(), &|_| None, NOW), Err(TokenError::UnknownKey));
    for index in 0..token().identifier.len() {
        let mut changed = token();
        changed.identifier[index] ^= 1;
        assert!(verify(&changed, &keys, NOW).is_err(), "byte {index}");
    }
    for length in 0..token().password.len() {
        let mut cut = token();
        cut.password.truncate(length);
        assert_eq!(verify(&cut, &keys, NOW), Err(TokenError::WrongPassword));
    }
}

#[test]
fn the_password_of_an_encryption_key_is_the_hmac_of_its_nonce() {
    let Credentials { name, password } = (&encryption_key(&KEY, "BP-1", [1; 8], NOW)).into();
    assert_eq!(name, "5 BP-1 AQEBAQEBAQE=");
    // Python's hmac module computes the same.
    assert_eq!(password, "sBunvPCZRga7TlhICBpAazdY+WI=");
    assert_eq!(Scheme::EncryptionKey.password(&name, &keys, NOW), Ok(password));
}

#[tokio::test]
async fn data_arrives_with_each_protection_and_only_privacy_hides_it() {
    let data = b"a secret".repeat(10_000);
    for (protection, has_aes) in
        [(Authentication, true), (Integrity, true), (Privacy, true), (Privacy, false)]
    {
        let edit = |step: &mut Step| step.cipher_option.retain(|_| has_aes);
        let mut link = Link::open(protection, edit).await.unwrap();
        let request = pass(b"request", &mut link.client, &mut link.at_client).await.unwrap();
        assert_eq!(
            pass(&request, &mut link.at_server, &mut link.server).await.unwrap(),
            b"request"
        );
        let sent = pass(&data, &mut link.server, &mut link.at_server).await.unwrap();
        assert_eq!(sent.windows(8).any(|part| part == b"a secret"), protection != Privacy);
        assert_eq!(sent.len() > data.len(), protection == Integrity || !has_aes, "{protection:?}");
        assert!(pass(&sent, &mut link.at_client, &mut link.client).await.unwrap() == data);
    }
}

#[tokio::test]
async fn a_client_with_wrong_credentials_learns_the_reason() {
    let other_key = BlockKey { id: 6, ..KEY };
    let cases: [(Scheme, Credentials, &str); 5] = [
        (Scheme::BlockToken, (&grant().sign(&KEY, NOW - 1)).into(), "token has expired"),
        (Scheme::BlockToken, (&TokenProto { password: vec![1], ..token() }).into(), "password"),
        (Scheme::BlockToken, (&encryption_key(&KEY, "p", [1; 8], NOW)).into(), "malformed"),
        (Scheme::EncryptionKey, (&token()).into(), "encryption key is malformed"),
        (Scheme::EncryptionKey, (&encryption_key(&other_key, "p", [1; 8], NOW)).into(), "unknown"),
    ];
    for (scheme, credentials, reason) in cases {
        let ((client, server), required) = (duplex(1000), required(scheme, &[Privacy]));
        let (client, server) =
            tokio::join!(initiate(client, &credentials, &[Privacy]), accept(server, &required));
        assert!(matches!(server, Err(AcceptError::Credentials(..))), "{reason}");
        let message = client.err().unwrap().to_string();
        assert!(message.contains(reason), "{message}");
    }
}

#[tokio::test]
async fn ends_without_a_common_protection_do_not_connect() {
    for (wanted, offered) in [([Authentication], [Privacy]), ([Privacy], [Integrity])] {
        let ((client, server), credentials) = (duplex(1000), (&token()).into());
        let required = required(Scheme::BlockToken, &offered);
        let (client, server) =
            tokio::join!(initiate(client, &credentials, &wanted), accept(server, &required));
        assert!(client.is_err() && server.is_err());
    }
}

#[tokio::test]
async fn a_frame_that_is_too_long_is_an_error_before_it_arrives() {
    let mut link = Link::open(Integrity, |_| ()).await.unwrap();
    link.at_server.write_u32(1 << 20).await.unwrap();
    assert!(link.server.read_u8().await.unwrap_err().to_string().contains("1048576 bytes"));
}

proptest! {
    #[test]
    fn arbitrary_tokens_are_invalid(tail in vec(any::<u8>(), 1..99), kept in 0..40_usize) {
        let mut changed = token();
        changed.identifier.truncate(kept);
        changed.identifier.extend(tail);
        prop_assume!(changed != token());
        let verified = Grant::claimed_by(&changed).and_then(|_| verify(&changed, &keys, NOW));
        prop_assert!(verified.is_err());
    }

    #[test]
    fn arbitrary_names_have_no_password_without_a_key(name in "([0-9]{0,11}| |AQ==|\\PC){0,8}") {
        for scheme in [Scheme::BlockToken, Scheme::EncryptionKey] {
            prop_assert!(scheme.password(&name, &|_| None, NOW).is_err());
        }
    }

    #[test]
    fn arbitrary_bytes_pass_no_handshake(
        payloads in vec(vec(any::<u8>(), 0..99), 0..3),
        tail in vec(any::<u8>(), 0..99),
    ) {
        let steps = payloads.into_iter().map(|p| Step { payload: Some(p), ..Step::default() });
        let steps = steps.flat_map(|step| step.encode_length_delimited_to_vec());
        let bytes: Vec<u8> = steps.chain(tail).collect();
        let after = |start: &[u8]| join(io::Cursor::new([start, &bytes].concat()), sink());
        let required = required(Scheme::BlockToken, &[Privacy]);
        prop_assert!(block_on(accept(after(&MAGIC), &required)).is_err());
        prop_assert!(block_on(initiate(after(&[]), &(&token()).into(), &[Privacy])).is_err());
        let frame = after(&(bytes.len() as u32).to_be_bytes());
        prop_assert!(block_on(visible_length::ask(frame, Default::default(), &token())).is_err());
    }

    #[test]
    fn arbitrary_keys_for_aes_are_errors(key in vec(any::<u8>(), 0..64)) {
        let edit = |step: &mut Step| {
            step.cipher_option.iter_mut().for_each(|option| option.in_key = Some(key.clone()));
        };
        prop_assert!(block_on(Link::open(Privacy, edit)).is_err());
    }

    #[test]
    fn a_changed_or_cut_frame_is_an_error(
        protection in prop::sample::select(vec![Integrity, Privacy]),
        place: prop::sample::Index,
        flip in prop::option::of(1..=u8::MAX),
    ) {
        let received = block_on(async {
            let mut link = Link::open(protection, |step| step.cipher_option.clear()).await.unwrap();
            let mut sent = pass(b"request", &mut link.client, &mut link.at_client).await.unwrap();
            let place = place.index(sent.len());
            match flip {
                Some(bits) => sent[place] ^= bits,
                None => sent.truncate(place.max(1)),
            }
            pass(&sent, &mut link.at_server, &mut link.server).await
        });
        prop_assert!(received.is_err());
    }
}
