//! Splits a stream into frames of Hadoop RPC, and copies only the start of each. Pure.

/// Enough for the header of a response.
const KEPT: usize = 4 << 10;

#[derive(Default)]
pub struct Frames {
    /// The start of the current frame, with its length.
    start: Vec<u8>,
    /// Bytes of the current frame that have arrived.
    seen: usize,
}

impl Frames {
    /// Calls `ended` with the start and the length of each frame that ends in `bytes`.
    pub fn feed(&mut self, mut bytes: &[u8], mut ended: impl FnMut(&[u8], usize)) {
        while !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(self.end() - self.seen));
            self.start.extend_from_slice(&part[..part.len().min(KEPT - self.start.len())]);
            self.seen += part.len();
            bytes = rest;
            if self.seen == self.end() {
                ended(&self.start[4..], self.seen - 4);
                self.start.clear();
                self.seen = 0;
            }
        }
    }

    fn end(&self) -> usize {
        4 + self.start.first_chunk().map_or(0, |length| u32::from_be_bytes(*length) as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_found_wherever_the_stream_is_cut() {
        let frame = |length: u32| [&length.to_be_bytes()[..], &vec![7; length as usize]].concat();
        let stream = [3, 0, 10_000, 1].map(frame).concat();
        for size in [1, 3, 5, 5000, stream.len()] {
            let (mut frames, mut found) = (Frames::default(), Vec::new());
            for bytes in stream.chunks(size) {
                frames.feed(bytes, |start, length| found.push((start.len(), length)));
            }
            assert_eq!(found, [(3, 3), (0, 0), (KEPT - 4, 10_000), (1, 1)]);
        }
    }
}
