//! The input buffer of a connection. Frames are taken from its front without a copy.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::AsyncRead;
use tokio_util::io::poll_read_buf;

use super::close_reason::CloseReason;

/// Size of the buffer, and so the maximum to read at a time. The buffer grows for longer frames.
const BUFFER_SIZE: usize = 16 << 10;

/// Minimum free space in the buffer before reading.
const MIN_READ_SIZE: usize = 2 << 10;

/// The header of a rejected frame is within this many first bytes.
const MAX_HEADER_LEN: usize = 4 << 10;

/// Maximum length of a frame that can be skipped. A longer one closes the connection. This is
/// Hadoop's own default for ipc.maximum.data.length.
const MAX_SKIPPED_FRAME: usize = 128 << 20;

pub(super) struct Input {
    buffer: BytesMut,
    max_frame: usize,
    /// Remaining bytes of a rejected frame, which are skipped when they arrive.
    to_skip: usize,
}

/// The frame at the front of the buffer.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NextFrame {
    /// The frame without its length.
    Complete(Bytes),
    /// A part of a frame, or nothing.
    Incomplete,
    /// The first bytes of a frame of this length, which exceeds the limit.
    TooLong(usize),
}

impl Input {
    pub(super) fn new(max_frame: usize) -> Self {
        Self { buffer: BytesMut::new(), max_frame, to_skip: 0 }
    }

    pub(super) fn set_max_frame(&mut self, max_frame: usize) {
        self.max_frame = max_frame;
    }

    /// Returns whether no part of a frame is left.
    pub(super) fn is_empty(&self) -> bool {
        self.buffer.is_empty() && self.to_skip == 0
    }

    /// Returns the memory of the buffer in bytes.
    pub(super) fn memory(&self) -> usize {
        self.buffer.capacity()
    }

    /// Returns the bytes that have arrived and are not taken yet.
    pub(super) fn received(&self) -> &[u8] {
        &self.buffer
    }

    /// Returns a copy of the first bytes of the frame at the front. They contain its headers.
    pub(super) fn frame_head(&self) -> Bytes {
        self.buffer.iter().skip(4).take(MAX_HEADER_LEN).copied().collect()
    }

    /// Removes the first `N` bytes, if they have arrived.
    pub(super) fn take_bytes<const N: usize>(&mut self) -> Option<[u8; N]> {
        let bytes = *self.buffer.first_chunk::<N>()?;
        self.buffer.advance(N);
        Some(bytes)
    }

    /// Returns the length of the frame at the front, if it has arrived.
    fn frame_len(&self) -> Option<i32> {
        self.buffer.first_chunk().map(|length| i32::from_be_bytes(*length))
    }

    /// Removes the frame at the front, if it has arrived completely.
    ///
    /// # Errors
    /// The length is invalid.
    pub(super) fn next_frame(&mut self) -> Result<NextFrame, CloseReason> {
        let skipped = self.to_skip.min(self.buffer.len());
        self.buffer.advance(skipped);
        self.to_skip -= skipped;
        let Some(length) = self.frame_len() else { return Ok(NextFrame::Incomplete) };
        let length = usize::try_from(length)
            .map_err(|_| CloseReason::Malformed("a negative data length"))?;
        let present = self.buffer.len() - 4;
        if length > self.max_frame {
            return match length {
                _ if length > MAX_SKIPPED_FRAME => {
                    Err(CloseReason::Malformed("a data length above all limits"))
                }
                _ if present < length.min(MAX_HEADER_LEN) => Ok(NextFrame::Incomplete),
                _ => Ok(NextFrame::TooLong(length)),
            };
        }
        if present < length {
            return Ok(NextFrame::Incomplete);
        }
        self.buffer.advance(4);
        let frame = self.buffer.split_to(length).freeze();
        if length > BUFFER_SIZE {
            // The frame keeps the memory of the large buffer.
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        Ok(NextFrame::Complete(frame))
    }

    /// Removes the frame at the front, and skips the part of it that has not arrived.
    ///
    /// Returns the part that has arrived.
    pub(super) fn reject_frame(&mut self) -> Bytes {
        let length = self.frame_len().and_then(|length| usize::try_from(length).ok());
        let length = length.unwrap_or_default();
        self.buffer.advance(4.min(self.buffer.len()));
        let part = self.buffer.split_to(length.min(self.buffer.len())).freeze();
        self.to_skip = length - part.len();
        self.buffer = BytesMut::from(&self.buffer[..]);
        part
    }

    /// Returns what [`Input::memory`] will be after the next read.
    ///
    /// It depends on the bytes that have arrived, not on the length that the client has announced.
    pub(super) fn memory_to_read(&self) -> usize {
        let (present, capacity) = (self.buffer.len(), self.buffer.capacity());
        match self.frame_len().and_then(|length| usize::try_from(length).ok()) {
            Some(length) if length + 4 > BUFFER_SIZE && length <= self.max_frame => {
                if present < capacity {
                    capacity
                } else {
                    (present * 2).clamp(BUFFER_SIZE, length + 4)
                }
            }
            _ => capacity.max(BUFFER_SIZE),
        }
    }

    /// Returns the memory that the frame at the front will need, if it is within the limit.
    pub(super) fn announced_size(&self) -> Option<usize> {
        let length = usize::try_from(self.frame_len()?).ok()?;
        (length <= self.max_frame).then_some(length + 4)
    }

    /// Raises [`Input::memory`] to `size`.
    pub(super) fn grow(&mut self, size: usize) {
        if size > self.buffer.capacity() {
            let mut larger = BytesMut::with_capacity(size);
            larger.extend_from_slice(&self.buffer);
            self.buffer = larger;
        }
    }

    /// Reads available bytes from `stream`.
    pub(super) fn poll_fill(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let present = self.buffer.len();
        let needed = self.memory_to_read();
        if needed > BUFFER_SIZE {
            self.grow(needed);
        } else if present == 0 && self.buffer.try_reclaim(BUFFER_SIZE) {
            // The next frame goes where the last one was, which is still in the CPU's cache.
        } else if self.buffer.capacity() - present < MIN_READ_SIZE {
            // This reuses the memory of frames that have been taken and dropped.
            self.buffer.reserve(BUFFER_SIZE.saturating_sub(present).max(MIN_READ_SIZE));
        }
        poll_read_buf(Pin::new(stream), cx, &mut self.buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input(bytes: &[u8]) -> Input {
        Input { buffer: bytes.into(), max_frame: 8, to_skip: 0 }
    }

    fn complete(bytes: &'static [u8]) -> NextFrame {
        NextFrame::Complete(Bytes::from_static(bytes))
    }

    #[test]
    fn frames_are_returned_when_they_are_complete() {
        let mut frames = input(&[0, 0, 0, 2, 7, 8, 0, 0, 0, 0, 0, 0, 0, 1]);
        assert_eq!(frames.next_frame().unwrap(), complete(&[7, 8]));
        assert_eq!(frames.next_frame().unwrap(), complete(&[]));
        assert_eq!(frames.next_frame().unwrap(), NextFrame::Incomplete);
        assert!(!frames.is_empty());
        frames.buffer.extend_from_slice(&[9]);
        assert_eq!(frames.next_frame().unwrap(), complete(&[9]));
        assert!(frames.is_empty());
        assert_eq!(input(&[0, 0, 0]).next_frame().unwrap(), NextFrame::Incomplete);
    }

    #[test]
    fn invalid_lengths_are_errors() {
        assert!(input(&[0x7f, 0, 0, 9]).next_frame().is_err());
        assert!(input(&[0xff, 0xff, 0xff, 0xff]).next_frame().is_err());
        assert_eq!(input(b"hrpc").take_bytes(), Some(*b"hrpc"));
        assert_eq!(input(b"hrp").take_bytes::<4>(), None);
    }

    #[test]
    fn a_rejected_frame_is_skipped_as_it_arrives() {
        let mut long = input(&[0, 0, 0, 9, 1, 2, 3]);
        assert_eq!(long.next_frame().unwrap(), NextFrame::Incomplete);
        long.buffer.extend_from_slice(&[4, 5, 6, 7, 8, 9, 0, 0]);
        assert_eq!(long.next_frame().unwrap(), NextFrame::TooLong(9));
        assert_eq!(long.reject_frame(), [1, 2, 3, 4, 5, 6, 7, 8, 9][..]);
        long.buffer.extend_from_slice(&[0, 1, 5]);
        assert_eq!(long.next_frame().unwrap(), complete(&[5]));

        let mut cut = input(&[0, 0, 0, 8, 1, 2, 3]);
        assert_eq!(cut.reject_frame(), [1, 2, 3][..]);
        assert!(!cut.is_empty());
        cut.buffer.extend_from_slice(&[4, 5, 6]);
        assert_eq!(cut.next_frame().unwrap(), NextFrame::Incomplete);
        assert!(!cut.is_empty());
        cut.buffer.extend_from_slice(&[7, 8, 0, 0, 0, 1, 9]);
        assert_eq!(cut.next_frame().unwrap(), complete(&[9]));
        assert!(cut.is_empty());
    }

    #[test]
    fn memory_grows_with_the_bytes_that_have_arrived() {
        let mut large = Input::new(1 << 20);
        large.buffer = BytesMut::with_capacity(BUFFER_SIZE);
        large.buffer.extend_from_slice(&(1_i32 << 20).to_be_bytes());
        assert_eq!(large.memory_to_read(), BUFFER_SIZE);
        large.buffer.resize(large.buffer.capacity(), 0);
        assert_eq!(large.memory_to_read(), 2 * BUFFER_SIZE);
        large.buffer = BytesMut::with_capacity(700 << 10);
        large.buffer.extend_from_slice(&(1_i32 << 20).to_be_bytes());
        large.buffer.resize(large.buffer.capacity(), 0);
        assert_eq!(large.memory_to_read(), (1 << 20) + 4);
    }
}
