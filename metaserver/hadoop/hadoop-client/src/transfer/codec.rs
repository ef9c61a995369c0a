//! How the bytes of a connection travel after its handshake. Pure.

use std::io;

use aes::cipher::{KeyIvInit, StreamCipher};
use aes::{Aes128, Aes192, Aes256};
use bytes::{BufMut as _, Bytes, BytesMut};
use ctr::Ctr128BE;
use metafs_sasl::Layer;

/// Maximum number of bytes that are encoded at once.
const MAX_PIECE: usize = 68 << 10;

type Keystream = Box<dyn StreamCipher + Send + Sync>;

pub(crate) enum Codec {
    /// Frames of SASL's layer, each with its length in four bytes.
    Wrapped { layer: Layer, max_frame: usize },
    /// AES in counter mode, without frames.
    Aes { sent: Keystream, received: Keystream },
}

/// Returns AES in counter mode. A DataNode's configuration decides the length of the key.
pub(crate) fn keystream(key: &[u8], iv: &[u8]) -> io::Result<Keystream> {
    fn boxed<C>(key: &[u8], iv: &[u8]) -> Option<Keystream>
    where
        C: KeyIvInit + StreamCipher + Send + Sync + 'static,
    {
        Some(Box::new(C::new_from_slices(key, iv).ok()?))
    }
    boxed::<Ctr128BE<Aes128>>(key, iv)
        .or_else(|| boxed::<Ctr128BE<Aes192>>(key, iv))
        .or_else(|| boxed::<Ctr128BE<Aes256>>(key, iv))
        .ok_or_else(|| io::Error::other("the key or the counter for AES has a wrong length"))
}

impl Codec {
    /// Encodes the beginning of `plain`. Returns how many bytes it has taken, and the result.
    pub(crate) fn encode(&mut self, plain: &[u8]) -> io::Result<(usize, Bytes)> {
        let mut piece = &plain[..plain.len().min(MAX_PIECE)];
        let mut encoded = Vec::new();
        match self {
            Self::Wrapped { layer, .. } => {
                piece = &piece[..piece.len().min(layer.max_plain())];
                let wrapped = layer.wrap(piece).map_err(io::Error::other)?;
                encoded.put_u32(wrapped.len() as u32);
                encoded.extend_from_slice(&wrapped);
            }
            Self::Aes { sent, .. } => {
                encoded.extend_from_slice(piece);
                sent.apply_keystream(&mut encoded);
            }
        }
        Ok((piece.len(), encoded.into()))
    }

    /// Removes the beginning of `input`, and decodes it. `None`: it needs more bytes.
    pub(crate) fn decode(&mut self, input: &mut BytesMut) -> io::Result<Option<Bytes>> {
        match self {
            Self::Wrapped { layer, max_frame } => {
                let Some((length, rest)) = input.split_first_chunk() else { return Ok(None) };
                let length = u32::from_be_bytes(*length) as usize;
                if length > *max_frame {
                    let message = format!("a SASL frame has {length} bytes, more than {max_frame}");
                    return Err(io::Error::other(message));
                }
                if rest.len() < length {
                    return Ok(None);
                }
                let frame = input.split_to(4 + length);
                Ok(Some(layer.unwrap(&frame[4..]).map_err(io::Error::other)?.into()))
            }
            Self::Aes { .. } if input.is_empty() => Ok(None),
            Self::Aes { received, .. } => {
                received.apply_keystream(input);
                Ok(Some(input.split().freeze()))
            }
        }
    }
}
