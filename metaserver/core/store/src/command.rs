//! Encodes the commands of the namespace for the log.

use bytes::Bytes;
use metafs_consensus::codec::{self, CodecError};
use metafs_namespace::format_1::heads;
use metafs_namespace::{Command, FsError, Reply};

const WHAT: &str = "command";

/// Replaces the version byte of a command from a log of format 1.
///
/// It is replicated with the command, so every member applies that by the same rules.
const FORMAT_1: u8 = 0;

/// What the store replies to a command.
pub type CommandResult = Result<Reply, FsError>;

pub fn encode(command: &Command) -> Result<Vec<u8>, CodecError> {
    // Nearly all commands fit into this. A growing vector would be reallocated several times.
    let mut bytes = Vec::with_capacity(256);
    bytes.push(codec::VERSION);
    metafs_format::append(command, &mut bytes)
        .map_err(|error| CodecError::malformed(WHAT, error))?;
    Ok(bytes)
}

pub fn decode(bytes: &[u8]) -> Result<Command, CodecError> {
    decode_with_rules(bytes).map(|(command, _)| command)
}

/// Marks a command from a log of format 1.
pub(crate) fn mark_format_1(command: &mut Bytes) {
    if let Some(body) = command.strip_prefix(&[codec::VERSION]) {
        *command = [&[FORMAT_1], body].concat().into();
    }
}

/// Like [`decode`], but also returns whether the rules of format 1 apply to the command.
#[inline]
pub(crate) fn decode_with_rules(bytes: &[u8]) -> Result<(Command, bool), CodecError> {
    let (body, is_marked) = match bytes {
        [FORMAT_1, body @ ..] => (body, true),
        _ => (codec::body(WHAT, bytes)?, false),
    };
    match metafs_format::decode(body) {
        Ok(command) => Ok((command, is_marked)),
        // Even without a mark, because metafs 0.1.0 sets none when it converts a log.
        Err(error) => match heads::command(body) {
            Some(command) => Ok((command, true)),
            None => Err(CodecError::malformed(WHAT, error)),
        },
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::Op;

    use super::*;

    /// A change here is a change of the on-disk format.
    #[test]
    fn command_has_the_bytes_of_format_1() {
        let command = Command { time_ms: 1, op: Op::Reap { max_inodes: 9 } };
        assert_eq!(encode(&command).unwrap(), [1, 2, 2, 9]);
        assert_eq!(decode(&[1, 2, 2, 9]).unwrap(), command);
    }

    #[test]
    fn only_a_marked_command_has_the_rules_of_format_1() {
        let command = Command { time_ms: 1, op: Op::Reap { max_inodes: 9 } };
        let mut bytes = Bytes::from(encode(&command).unwrap());
        assert_eq!(decode_with_rules(&bytes), Ok((command.clone(), false)));
        mark_format_1(&mut bytes);
        assert_eq!(*bytes, [0, 2, 2, 9]);
        assert_eq!(decode_with_rules(&bytes), Ok((command, true)));
        assert!(decode_with_rules(&bytes[..3]).is_err());
    }
}
