//! The messages of DIGEST-MD5. The system's library parses those of Kerberos.

use anyhow::Context as _;
use metafs_sasl::Protection::{self, Authentication, Integrity, Privacy};
use metafs_sasl::digest::{Client, Server};

use crate::{Target, choice, choose};

const ALL: [Protection; 3] = [Authentication, Integrity, Privacy];
const PASSWORD: &[u8] = b"secret";
/// In a response, it stands for the random nonce of the server.
const NONCE: &str = "NONCE";

type Reader = fn(&[u8]) -> anyhow::Result<()>;
const READERS: [Reader; 4] = [
    read_challenge,
    read_response,
    |wrapped| unwrap(Integrity, wrapped),
    |wrapped| unwrap(Privacy, wrapped),
];

fn respond(allowed: &[Protection], challenge: &[u8]) -> anyhow::Result<(Client, Vec<u8>)> {
    Ok(Client::respond("hdfs", "0", allowed, "joe", PASSWORD, challenge)?)
}

fn new_server() -> anyhow::Result<(Server, String)> {
    let server = Server::new("hdfs", "0", &ALL);
    let challenge = String::from_utf8(server.challenge())?;
    let nonce = challenge.split("nonce=\"").nth(1).and_then(|rest| rest.split('"').next());
    Ok((server, nonce.context("no nonce")?.to_owned()))
}

fn read_challenge(challenge: &[u8]) -> anyhow::Result<()> {
    let (client, _) = respond(&ALL, challenge)?;
    assert!(client.finish(challenge).is_err(), "a server is believed without the password");
    Ok(())
}

fn read_response(response: &[u8]) -> anyhow::Result<()> {
    let (server, nonce) = new_server()?;
    let response = match std::str::from_utf8(response) {
        Ok(text) => text.replace(NONCE, &nonce).into_bytes(),
        Err(_) => response.to_vec(),
    };
    let verified = server.read(&response)?.verify(PASSWORD);
    assert!(verified.is_err(), "a client is believed without the password");
    Ok(())
}

fn unwrap(protection: Protection, wrapped: &[u8]) -> anyhow::Result<()> {
    let (server, _) = new_server()?;
    let (_, response) = respond(&[protection], &server.challenge())?;
    let mut layer = server.read(&response)?.verify(PASSWORD)?.1.context("no layer")?;
    let plain = layer.unwrap(wrapped)?;
    assert!(plain.is_empty(), "a message is believed without the key");
    Ok(())
}

/// An input chooses one of [`READERS`].
pub struct Digest {
    seeds: Vec<Vec<u8>>,
}

impl Digest {
    pub fn new() -> anyhow::Result<Self> {
        let (server, nonce) = new_server()?;
        let mut seeds = vec![choice(0, &server.challenge())];
        for (position, protection) in (1..).zip(ALL) {
            let response = String::from_utf8(respond(&[protection], &server.challenge())?.1)?;
            seeds.push(choice(1, response.replace(&nonce, NONCE).as_bytes()));
            seeds.push(choice(position, &[0; 32]));
        }
        Ok(Self { seeds })
    }
}

impl Target for Digest {
    fn seeds(&self) -> Vec<Vec<u8>> {
        self.seeds.clone()
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let (reader, message) = choose(&READERS, input)?;
        reader(message)
    }
}
