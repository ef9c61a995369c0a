//! Encodes protocol buffers field by field, for the most frequent messages. Pure.

/// Appends the fields of messages.
pub(super) struct Encoder<'a>(pub &'a mut Vec<u8>);

impl Encoder<'_> {
    #[inline]
    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }

    #[inline]
    pub(super) fn number(&mut self, field: u64, value: u64) {
        self.varint(field << 3);
        self.varint(value);
    }

    #[inline]
    pub(super) fn bytes(&mut self, field: u64, bytes: &[u8]) {
        self.varint(field << 3 | 2);
        self.varint(bytes.len() as u64);
        self.0.extend_from_slice(bytes);
    }

    pub(super) fn message(&mut self, field: u64, message: &impl prost::Message) {
        self.bytes(field, &message.encode_to_vec());
    }

    /// Starts a field that has a length, with one byte for it. Returns where its content starts.
    #[inline]
    pub(super) fn begin_message(&mut self, field: u64) -> usize {
        self.varint(field << 3 | 2);
        self.0.push(0);
        self.0.len()
    }

    /// Sets the length of the field whose content starts at `start`.
    #[inline]
    pub(super) fn end_message(&mut self, start: usize) {
        let length = self.0.len() - start;
        if length < 0x80 {
            self.0[start - 1] = length as u8;
        } else {
            // The length needs more bytes than the one that was left for it.
            self.0[start - 1] = length as u8 | 0x80;
            self.varint(length as u64 >> 7);
            let more = self.0.len() - start - length;
            self.0[start..].rotate_right(more);
        }
    }
}
