//! Signs and verifies request and response bodies while they are streamed.
//!
//! A body is a sequence of parts: length (4 bytes, big endian), authentication code (32 bytes),
//! content. Each code covers the previous one, so parts cannot be changed, left out or reordered.
//! An empty part ends the body, so it cannot be truncated either. The reader gets only verified
//! content, and needs memory for one part only.

use std::io;

use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt as _, stream};
use metafs_cluster_key::{Secret, same_mac};

/// Name of this format in the header `Content-Encoding`.
pub(crate) const CODING: &str = "metafs-signed";

/// Maximum size of the content of a part.
const MAX_PART: usize = 256 << 10;

/// Size of the length and the authentication code of a part.
const HEADER: usize = 4 + 32;

/// The chain of authentication codes of one body.
pub(crate) struct Chain {
    secret: Secret,
    previous: Vec<u8>,
}

impl Chain {
    /// Starts the body of the request with this signature.
    pub fn of_request(secret: &Secret, signature: &str) -> Self {
        Self { secret: secret.clone(), previous: signature.as_bytes().to_vec() }
    }

    /// Starts the body of the response to the request with this signature.
    pub fn of_response(secret: &Secret, signature: &str, status: u16) -> Self {
        let previous = secret.mac(&[b"answer", signature.as_bytes(), &status.to_be_bytes()]);
        Self { secret: secret.clone(), previous: previous.to_vec() }
    }

    fn next_code(&mut self, content: &[u8]) -> &[u8] {
        self.previous = self.secret.mac(&[b"part", &self.previous, content]).to_vec();
        &self.previous
    }

    fn push(&mut self, content: &[u8], body: &mut BytesMut) {
        // The length fits, as a part has at most MAX_PART bytes.
        body.extend_from_slice(&u32::try_from(content.len()).unwrap_or(u32::MAX).to_be_bytes());
        body.extend_from_slice(self.next_code(content));
        body.extend_from_slice(content);
    }

    /// Encodes content as parts.
    fn parts(&mut self, content: &[u8]) -> Bytes {
        let mut parts = BytesMut::with_capacity(content.len() + HEADER);
        for part in content.chunks(MAX_PART) {
            self.push(part, &mut parts);
        }
        parts.freeze()
    }

    fn end(&mut self) -> Bytes {
        let mut end = BytesMut::with_capacity(HEADER);
        self.push(&[], &mut end);
        end.freeze()
    }

    /// Encodes a complete body.
    pub fn encode(mut self, content: &[u8]) -> Vec<u8> {
        let mut body = self.parts(content).to_vec();
        body.extend_from_slice(&self.end());
        body
    }

    /// Removes the next part from `received` and verifies it. `None`: it is not complete yet.
    fn next_part(&mut self, received: &mut BytesMut) -> io::Result<Option<Bytes>> {
        let Some((length, _)) = received.split_first_chunk::<4>() else { return Ok(None) };
        let length = u32::from_be_bytes(*length) as usize;
        if length > MAX_PART {
            return Err(not_signed());
        }
        if received.len() < HEADER + length {
            return Ok(None);
        }
        let mut part = received.split_to(HEADER + length).freeze();
        let presented = part.split_to(HEADER).split_off(4);
        if !same_mac(self.next_code(&part), &presented) {
            return Err(not_signed());
        }
        Ok(Some(part))
    }
}

fn not_signed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the body is not signed with the cluster's key")
}

/// Signs a body while it is streamed.
pub(crate) fn sign_stream<E>(
    body: impl Stream<Item = Result<Bytes, E>>,
    mut chain: Chain,
) -> impl Stream<Item = Result<Bytes, E>> {
    let mut failed = false;
    body.map(Some).chain(stream::iter([None])).map(move |content| match content {
        Some(Ok(content)) => Ok(chain.parts(&content)),
        Some(Err(error)) => {
            failed = true;
            Err(error)
        }
        // An interrupted body must not look complete.
        None if failed => Ok(Bytes::new()),
        None => Ok(chain.end()),
    })
}

/// Verifies a body while it is streamed. Ends with an error where the signature is wrong.
pub(crate) fn verify_stream<E: Into<Box<dyn std::error::Error + Send + Sync>>>(
    body: impl Stream<Item = Result<Bytes, E>>,
    chain: Chain,
) -> impl Stream<Item = io::Result<Bytes>> {
    let start = (Box::pin(body), chain, BytesMut::new());
    stream::try_unfold(start, |(mut body, mut chain, mut received)| async move {
        loop {
            if let Some(part) = chain.next_part(&mut received)? {
                return Ok((!part.is_empty()).then_some((part, (body, chain, received))));
            }
            match body.next().await {
                Some(Ok(bytes)) => received.extend_from_slice(&bytes),
                Some(Err(error)) => return Err(io::Error::other(error)),
                None => return Err(io::Error::from(io::ErrorKind::UnexpectedEof)),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use futures::TryStreamExt as _;
    use metafs_cluster_key::{ClusterKey, Purpose};

    use super::*;

    fn chain(signature: &str) -> Chain {
        Chain::of_request(&ClusterKey::from("key").secret(Purpose::Admin), signature)
    }

    /// Verifies `body`, which arrives in chunks of `size` bytes.
    async fn read(body: &[u8], size: usize, chain: Chain) -> io::Result<Vec<u8>> {
        let chunks = body.chunks(size).map(|chunk| io::Result::Ok(Bytes::copy_from_slice(chunk)));
        let chunks: Vec<_> = chunks.collect();
        let parts: Vec<Bytes> = verify_stream(stream::iter(chunks), chain).try_collect().await?;
        Ok(parts.concat())
    }

    async fn signed(parts: &[&'static [u8]]) -> Vec<u8> {
        let parts: Vec<_> = parts.iter().map(|part| io::Result::Ok(Bytes::from(*part))).collect();
        let signed = sign_stream(stream::iter(parts), chain("s"));
        let signed: Vec<Bytes> = signed.try_collect().await.unwrap();
        signed.concat()
    }

    #[tokio::test]
    async fn a_signed_body_is_accepted_in_chunks_of_any_size() {
        let body = signed(&[b"one", b"", b"two"]).await;
        for size in [1, 7, body.len()] {
            assert_eq!(read(&body, size, chain("s")).await.unwrap(), b"onetwo");
        }
        assert_eq!(read(&chain("s").encode(b""), 9, chain("s")).await.unwrap(), b"");
        let long = vec![7; 2 * MAX_PART + 1];
        assert_eq!(read(&chain("s").encode(&long), 9999, chain("s")).await.unwrap(), long);
    }

    #[tokio::test]
    async fn a_changed_truncated_or_reordered_body_is_rejected() {
        let body = signed(&[b"one", b"two"]).await;
        for at in 0..body.len() {
            let mut changed = body.clone();
            changed[at] ^= 1;
            read(&changed, 100, chain("s")).await.unwrap_err();
            read(&body[..at], 100, chain("s")).await.unwrap_err();
        }
        read(&body, 100, chain("other request")).await.unwrap_err();
        let half = HEADER + 3;
        let swapped = [&body[half..2 * half], &body[..half], &body[2 * half..]].concat();
        read(&swapped, 100, chain("s")).await.unwrap_err();
    }

    #[tokio::test]
    async fn a_part_that_claims_to_be_too_long_is_rejected_at_once() {
        let endless = stream::repeat_with(|| io::Result::Ok(Bytes::from_static(&[0xff; 4096])));
        let error = verify_stream(endless, chain("s")).try_collect::<Vec<_>>().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }

    #[tokio::test]
    async fn an_interrupted_body_does_not_look_complete() {
        let parts = [Ok(Bytes::from("one")), Err("gone")];
        let signed: Vec<_> = sign_stream(stream::iter(parts), chain("s")).collect().await;
        let sent: Vec<Bytes> = signed.into_iter().filter_map(Result::ok).collect();
        let error = read(&sent.concat(), 100, chain("s")).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }
}
