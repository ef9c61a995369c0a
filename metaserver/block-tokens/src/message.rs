//! Messages of the data transfer protocol, each with its length as a varint.

use std::io;

use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Reads a message. Its length must fit into two bytes of a varint, which limits it to 16 KiB.
pub async fn read_message<M: Message + Default>(
    input: &mut (impl AsyncRead + Unpin),
) -> io::Result<M> {
    let low = input.read_u8().await?;
    let high = if low < 0x80 { 0 } else { input.read_u8().await? };
    if high >= 0x80 {
        return Err(io::Error::other("a message of the data transfer protocol is too long"));
    }
    let mut message = vec![0; usize::from(high) << 7 | usize::from(low & 0x7f)];
    input.read_exact(&mut message).await?;
    M::decode(message.as_slice()).map_err(io::Error::other)
}
