//! Encodes the commands of the namespace for the log.

use metafs_consensus::codec::{self, CodecError};
use metafs_namespace::{Command, FsError, Reply};

const WHAT: &str = "command";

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
    metafs_format::decode(codec::body(WHAT, bytes)?)
        .map_err(|error| CodecError::malformed(WHAT, error))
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
}
