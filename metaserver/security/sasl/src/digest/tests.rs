use base64::prelude::*;
use proptest::prelude::*;
use proptest::sample::Index;

use super::directives::{Directives, quote};
use super::session::{Cipher, DigestSession, Side};
use super::{Client, Server};
use crate::Protection::{self, Authentication, Integrity, Privacy};
use crate::SaslError;
use crate::layer::Session as _;

const ALL: [Protection; 3] = [Authentication, Integrity, Privacy];

fn begin(
    offered: &[Protection],
    allowed: &[Protection],
) -> Result<(Server, Client, Vec<u8>), SaslError> {
    let server = Server::new("hdfs", "0", offered);
    let (client, response) =
        Client::respond("hdfs", "0", allowed, "joe", b"secret", &server.challenge())?;
    Ok((server, client, response))
}

/// Each line of the file is a session of Java's client and server: the response, the server's
/// proof, and for two messages what the client and the server have wrapped.
#[test]
fn the_server_computes_the_same_as_java() {
    let sessions = Vec::from_iter(include_str!("java_sessions.txt").lines());
    assert_eq!(sessions.len(), 4);
    for session in sessions {
        let fields = Vec::from_iter(session.split(' ').map(str::as_bytes));
        let nonce = Directives::parse(fields[0]).unwrap().require("nonce").unwrap().to_owned();
        let claim = Server { nonce, ..Server::new("", "default", &ALL) }.read(fields[0]).unwrap();
        assert_eq!(claim.user(), "joe");
        let (proof, mut layer) = claim.verify(b"secret").unwrap();
        assert_eq!((&proof[..], layer.is_some()), (fields[1], fields.len() > 2));
        for (pair, message) in fields[2..].chunks(2).zip([&b"first"[..], b"second"]) {
            let [client, server] = [0, 1].map(|side| BASE64_STANDARD.decode(pair[side]).unwrap());
            let layer = layer.as_mut().unwrap();
            assert_eq!(layer.unwrap(&client).unwrap(), message);
            assert_eq!(layer.wrap(message).unwrap(), server);
        }
    }
}

#[test]
fn both_sides_use_the_strongest_common_protection() {
    let (server, client, response) = begin(&ALL, &[Authentication, Integrity]).unwrap();
    let (proof, server) = server.read(&response).unwrap().verify(b"secret").unwrap();
    let (mut server, mut client) = (server.unwrap(), client.finish(&proof).unwrap().unwrap());
    assert_eq!([server.protection(), client.protection()], [Integrity; 2]);
    assert_eq!(client.unwrap(&server.wrap(b"text").unwrap()).unwrap(), b"text");
    let error = begin(&[Integrity], &[Privacy]).err();
    assert_eq!(error, Some(SaslError::NoCommonProtection("privacy".into())));
}

#[test]
fn wrong_passwords_replays_and_weak_ciphers_are_refused() {
    let (server, client, response) = begin(&ALL, &ALL).unwrap();
    assert_eq!(server.read(&response).unwrap().verify(b"x").err(), Some(SaslError::WrongPassword));
    assert_eq!(client.finish(b"rspauth=").err(), Some(SaslError::WrongPassword));
    let error = Server::new("hdfs", "0", &ALL).read(&response).err();
    assert_eq!(error, Some(SaslError::Directive("nonce")));
    for (from, to, error) in [
        ("cipher=3des", "cipher=rc4-40", SaslError::Directive("cipher")),
        ("qop=auth-conf", "qop=auth", SaslError::WrongPassword),
        ("charset=utf-8", "authzid=hdfs", SaslError::OtherUser),
        ("charset=utf-8", "USERNAME=hdfs", SaslError::Malformed("a directive is repeated")),
        ("utf-8", &"8".repeat(4096), SaslError::Malformed("it has more than 4096 bytes")),
    ] {
        let (server, _, response) = begin(&ALL, &ALL).unwrap();
        let response = String::from_utf8(response).unwrap().replace(from, to);
        let result = server.read(response.as_bytes()).and_then(|claim| claim.verify(b"secret"));
        assert_eq!(result.err(), Some(error));
    }
}

fn cipher() -> impl Strategy<Value = Option<Cipher>> {
    prop::option::of(prop::sample::select(&Cipher::ALL))
}

proptest! {
    #[test]
    fn a_quoted_value_stays_one_value(value in "[\"\\\\,= aä]*", noise in "[\"\\\\,= bä]*") {
        let text = format!("a = {}, ", quote(&value));
        prop_assert!(Directives::parse(text.as_bytes()).is_ok());
        if let Ok(directives) = Directives::parse((text + &noise).as_bytes()) {
            prop_assert_eq!(directives.get("a"), Some(&*value));
        }
    }

    #[test]
    fn a_damaged_response_gives_no_other_user_and_no_weaker_protection(at: Index, byte: u8) {
        let (server, _, mut response) = begin(&ALL, &ALL).unwrap();
        *at.get_mut(&mut response) = byte;
        if let Ok(claim) = server.read(&response) {
            let user = claim.user().to_owned();
            if let Ok((_, layer)) = claim.verify(b"secret") {
                prop_assert_eq!((&*user, layer.unwrap().protection()), ("joe", Privacy));
            }
        }
    }

    #[test]
    fn only_the_next_message_of_the_peer_is_unwrapped(
        cipher in cipher(),
        (message, noise) in any::<(Vec<u8>, Vec<u8>)>(),
        (at, flipped) in (any::<Index>(), 1_u8..),
    ) {
        let session = |side| DigestSession::new(&[7; 16], side, cipher);
        let (mut client, mut server) = (session(Side::Client), session(Side::Server));
        let [first, second] = [(); 2].map(|()| client.wrap(&message).unwrap());
        for wrapped in [&first, &second] {
            prop_assert_eq!(&server.unwrap(wrapped).unwrap(), &message);
        }
        let mut altered = first.clone();
        *at.get_mut(&mut altered) ^= flipped;
        let (own, cut) = (server.wrap(&message).unwrap(), first[..at.index(first.len())].to_vec());
        for wrong in [second, altered, own, cut, noise] {
            prop_assert_eq!(session(Side::Server).unwrap(&wrong), Err(SaslError::Altered));
        }
    }
}
