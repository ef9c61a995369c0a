//! Signs or encrypts the messages of a connection.

use std::fmt;
use std::ops::Range;

use crate::error::SaslError;
use crate::protection::Protection;

/// The size of wrapped messages that peers are asked not to exceed. Hadoop's clients ignore it.
pub const MAX_WRAPPED: usize = 64 << 10;

/// More than any mechanism adds to a message.
const OVERHEAD: usize = 128;

/// The keys and sequence numbers of a mechanism.
pub(crate) trait Session: Send + Sync {
    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError>;
    fn unwrap_in_place(&mut self, wrapped: &mut [u8]) -> Result<Range<usize>, SaslError>;
    fn needs_no_copy(&self, wrapped: &[u8]) -> bool;

    fn unwrap(&mut self, wrapped: &[u8]) -> Result<Vec<u8>, SaslError> {
        let mut copy = wrapped.to_vec();
        let message = self.unwrap_in_place(&mut copy)?;
        copy.truncate(message.end);
        copy.drain(..message.start);
        Ok(copy)
    }
}

/// The security layer for integrity or privacy. After an error, the connection must close.
pub struct Layer {
    session: Box<dyn Session>,
    protection: Protection,
    max_plain: usize,
}

impl Layer {
    /// `peer_buffer` is the size of wrapped messages that the peer has asked for.
    pub(crate) fn new(
        session: impl Session + 'static,
        protection: Protection,
        peer_buffer: usize,
    ) -> Self {
        let max_plain = peer_buffer.clamp(8 * OVERHEAD, MAX_WRAPPED) - OVERHEAD;
        Self { session: Box::new(session), protection, max_plain }
    }

    pub fn protection(&self) -> Protection {
        self.protection
    }

    /// Returns the size of the pieces into which the caller should split what it sends.
    pub fn max_plain(&self) -> usize {
        self.max_plain
    }

    /// Wraps the next message for the peer.
    pub fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        self.session.wrap(message)
    }

    /// Checks the next message of the peer. The result is shorter than `wrapped`.
    pub fn unwrap(&mut self, wrapped: &[u8]) -> Result<Vec<u8>, SaslError> {
        self.session.unwrap(wrapped)
    }

    /// Like [`Self::unwrap`], but overwrites `wrapped`, and returns where the message is in it.
    pub fn unwrap_in_place(&mut self, wrapped: &mut [u8]) -> Result<Range<usize>, SaslError> {
        self.session.unwrap_in_place(wrapped)
    }

    /// Whether [`Self::unwrap_in_place`] needs no further memory. Otherwise it makes two copies.
    pub fn needs_no_copy(&self, wrapped: &[u8]) -> bool {
        self.session.needs_no_copy(wrapped)
    }
}

impl fmt::Debug for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Layer").field(&self.protection).finish()
    }
}
