//! Keeps Hadoop's client from trying a short-circuit read of an inline file.
//!
//! A client on a server's machine takes that server for a local DataNode. The older local reader
//! asks it for the path of the block, and the newer one asks the real DataNode behind the domain
//! socket. After either has failed, the client also stops reading other files locally.
//!
//! The client tries neither for a file that is under construction, and its reader uses that flag
//! for nothing else. But it refuses the checksum of such a file, so only readers may get the flag.

use std::net::IpAddr;

use metafs_hadoop_client::checksum::BYTES_PER_CRC;

/// Whether the client finds the server's address on its own machine.
pub(crate) fn is_local(client: IpAddr, server: IpAddr) -> bool {
    let server = server.to_canonical();
    server.is_loopback() || client.to_canonical() == server
}

/// Whether a request for the locations of `length` bytes comes from a client that opens the file.
///
/// A reader asks for ten times its block size, whatever the file's length. A checksum covers a part
/// of the file, or `Long.MAX_VALUE` bytes.
pub(crate) fn is_prefetch(length: u64, file_length: u64) -> bool {
    length > file_length && length.is_multiple_of(10 * BYTES_PER_CRC as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reader_on_the_machine_of_the_server_is_concerned() {
        let [own, other] = [1, 2].map(|last: u8| IpAddr::from([10, 0, 0, last]));
        assert!(is_local(own, own) && !is_local(other, own));
        assert!(is_prefetch(1280 << 20, 10240));
        for checksum in [5120, 10240, 128 << 20, u64::MAX >> 1] {
            assert!(!is_prefetch(checksum, 10240), "{checksum}");
        }
    }
}
