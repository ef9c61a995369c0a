//! Reads the delegation tokens of an image, and the keys that have signed them.

use std::fmt;

use prost::Message;

use super::messages::SecretsHead;
use super::section::USUAL_RECORD;
use super::{Image, ImageError, until_error};

#[derive(Debug)]
pub enum Secret {
    Key(SecretKey),
    Token(SecretToken),
}

/// Its debug output does not show the key.
#[derive(Message)]
#[prost(skip_debug)]
pub struct SecretKey {
    #[prost(int32, tag = "1")]
    pub id: i32,
    #[prost(int64, tag = "2")]
    pub expires_ms: i64,
    #[prost(bytes = "vec", tag = "3")]
    pub key: Vec<u8>,
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey({})", self.id)
    }
}

/// The fields of a token's identifier, and its expiry.
#[derive(Message)]
pub struct SecretToken {
    #[prost(string, tag = "2")]
    pub owner: String,
    #[prost(string, tag = "3")]
    pub renewer: String,
    #[prost(string, tag = "4")]
    pub real_user: String,
    #[prost(int64, tag = "5")]
    pub issued_ms: i64,
    #[prost(int64, tag = "6")]
    pub max_ms: i64,
    #[prost(int32, tag = "7")]
    pub sequence: i32,
    #[prost(int32, tag = "8")]
    pub key_id: i32,
    #[prost(int64, tag = "9")]
    pub expires_ms: i64,
}

impl Image {
    /// Reads all keys, and then all tokens.
    ///
    /// # Errors
    /// If the section is damaged. The iterator ends after its first error.
    pub fn secrets(&self) -> Result<impl Iterator<Item = Result<Secret, ImageError>>, ImageError> {
        let mut section = self.section("SECRET_MANAGER");
        let head = section.next::<SecretsHead>(USUAL_RECORD);
        let head = head.map_err(|problem| self.error(problem))?.unwrap_or_default();
        let (mut keys, mut tokens) = (0..head.keys, 0..head.tokens);
        Ok(until_error(self, move || {
            if keys.next().is_some() {
                section.expect().map(Secret::Key).map(Some)
            } else if tokens.next().is_some() {
                section.expect().map(Secret::Token).map(Some)
            } else {
                section.end().map(|()| None)
            }
        }))
    }
}
