//! Delegation tokens, in the forms in which Hadoop's clients send and store them.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use metafs_namespace::principal::check_name;
use metafs_namespace::tokens::TokenId;
use metafs_namespace::{ErrorKind, FsError};
use sha2::{Digest as _, Sha256};

use crate::writable::{self, put_bytes, put_number};

/// The kind of a token for `hdfs://`.
pub const HDFS_KIND: &str = "HDFS_DELEGATION_TOKEN";
/// The kind of a token for `webhdfs://`.
pub const WEBHDFS_KIND: &str = "WEBHDFS delegation";
/// The kind of a token for `swebhdfs://`.
pub const SWEBHDFS_KIND: &str = "SWEBHDFS delegation";

/// Limit of a token's length in a URL.
const MAX_URL_LENGTH: usize = 4096;

/// The start of a file of credentials in the `Writable` encoding.
const CREDENTIALS_MAGIC: &[u8] = b"HDTS\0";

/// A token as its holder has it. Its debug output does not show the password.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Token {
    /// An encoded [`Identifier`].
    pub identifier: Vec<u8>,
    /// The authentication code of `identifier`.
    pub password: Vec<u8>,
    /// Clients choose among their tokens by kind and service. Servers ignore both.
    pub kind: String,
    /// An address, or a logical name such as `ha-hdfs:NAMESERVICE`.
    pub service: String,
}

/// What a token says. It is not secret. All names are short ones, but in a token that HDFS has
/// issued, the owner and the real user may be principals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identifier {
    /// The user as whom the holder acts.
    pub owner: String,
    /// The user who may renew the token; empty: no user may.
    pub renewer: String,
    /// The proxy user that has fetched the token; empty: the owner has.
    pub real_user: String,
    /// When it was issued, ms since the epoch.
    pub issued_ms: i64,
    /// No renewal goes beyond this time, ms since the epoch.
    pub max_ms: i64,
    /// Tells tokens apart in messages.
    pub sequence: i32,
    /// The key that has made the password.
    pub key_id: i32,
}

/// Returns the id under which the token with this encoded [`Identifier`] is stored.
pub fn id_of(identifier: &[u8]) -> TokenId {
    let digest = Sha256::digest(identifier);
    std::array::from_fn(|at| digest[at])
}

fn malformed(what: &str) -> FsError {
    FsError::new(ErrorKind::InvalidToken, format!("The {what} is malformed"))
}

impl Token {
    /// Encodes it for the parameters `delegation` and `token` of WebHDFS.
    pub fn to_url(&self) -> String {
        let mut bytes = Vec::new();
        self.write(&mut bytes);
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Decodes the result of [`Self::to_url`].
    ///
    /// # Errors
    /// InvalidToken. The message has no part of `text`.
    pub fn from_url(text: &str) -> Result<Self, FsError> {
        Some(text.trim_end_matches('='))
            .filter(|text| text.len() <= MAX_URL_LENGTH)
            .and_then(|text| URL_SAFE_NO_PAD.decode(text).ok())
            .and_then(|bytes| {
                let mut input = bytes.as_slice();
                Self::read(&mut input).filter(|_| input.is_empty())
            })
            .ok_or_else(|| malformed("delegation token"))
    }

    /// Encodes tokens for `HADOOP_TOKEN_FILE_LOCATION`. The alias of each is its service.
    pub fn to_credentials_file(tokens: &[Self]) -> Vec<u8> {
        let mut out = CREDENTIALS_MAGIC.to_vec();
        put_number(&mut out, tokens.len() as i64);
        for token in tokens {
            put_bytes(&mut out, token.service.as_bytes());
            token.write(&mut out);
        }
        // The number of secret keys.
        put_number(&mut out, 0);
        out
    }

    /// Decodes the tokens in the result of [`Self::to_credentials_file`].
    pub fn from_credentials_file(file: &[u8]) -> Option<Vec<Self>> {
        let input = &mut file.strip_prefix(CREDENTIALS_MAGIC)?;
        (0..writable::number(input)?)
            .map(|_| writable::bytes(input).and_then(|_alias| Self::read(input)))
            .collect()
    }

    fn write(&self, out: &mut Vec<u8>) {
        put_bytes(out, &self.identifier);
        put_bytes(out, &self.password);
        put_bytes(out, self.kind.as_bytes());
        put_bytes(out, self.service.as_bytes());
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        Some(Self {
            identifier: writable::bytes(input)?.to_vec(),
            password: writable::bytes(input)?.to_vec(),
            kind: writable::text(input)?.to_owned(),
            service: writable::text(input)?.to_owned(),
        })
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let identifier = Identifier::decode(&self.identifier).ok();
        f.debug_struct("Token").field("identifier", &identifier).finish_non_exhaustive()
    }
}

impl Identifier {
    const VERSION: u8 = 0;

    /// Returns the bytes for [`Token::identifier`].
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![Self::VERSION];
        for name in [&self.owner, &self.renewer, &self.real_user] {
            put_bytes(&mut out, name.as_bytes());
        }
        for number in [self.issued_ms, self.max_ms, self.sequence.into(), self.key_id.into()] {
            put_number(&mut out, number);
        }
        out
    }

    /// Decodes the result of [`Self::encode`], and checks the names.
    ///
    /// # Errors
    /// InvalidToken, also for any other encoding of the same values.
    pub fn decode(bytes: &[u8]) -> Result<Self, FsError> {
        Self::read(bytes)
            .filter(|read| !read.owner.is_empty() && read.encode() == bytes)
            .ok_or_else(|| malformed("identifier of the delegation token"))
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let input = &mut bytes.strip_prefix(&[Self::VERSION])?;
        let mut name = || {
            let name = writable::text(input)?;
            (name.is_empty() || check_name(name).is_ok()).then(|| name.to_owned())
        };
        Some(Self {
            owner: name()?,
            renewer: name()?,
            real_user: name()?,
            issued_ms: writable::number(input)?,
            max_ms: writable::number(input)?,
            sequence: writable::number(input)?.try_into().ok()?,
            key_id: writable::number(input)?.try_into().ok()?,
        })
    }
}

/// The form that HDFS has in the field `src` of its audit log.
impl fmt::Display for Identifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { sequence, owner, renewer, .. } = self;
        write!(f, "{HDFS_KIND} token {sequence} for {owner} with renewer {renewer}")
    }
}
