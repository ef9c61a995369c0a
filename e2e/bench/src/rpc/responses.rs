//! Decodes only the parts of responses that the load generator needs.

use anyhow::{Context as _, bail};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response<'a> {
    pub call_id: u32,
    /// The state id of the server.
    pub state_id: Option<i64>,
    /// The encoded response message, or an exception.
    pub result: Result<&'a [u8], Exception<'a>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exception<'a> {
    class: &'a [u8],
    message: &'a [u8],
}

impl Exception<'_> {
    /// Whether the call may succeed later, or at another server.
    pub fn is_retriable(&self) -> bool {
        ["StandbyException", "RetriableException", "ObserverRetryOnActiveException"]
            .iter()
            .any(|name| self.class.ends_with(name.as_bytes()))
    }
}

impl std::fmt::Display for Exception<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let class = String::from_utf8_lossy(self.class);
        let message = String::from_utf8_lossy(self.message);
        write!(out, "{class}: {}", message.lines().next().unwrap_or(""))
    }
}

/// A field of an encoded message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field<'a> {
    /// A varint.
    Number(u64),
    /// Bytes, a string or a message.
    Bytes(&'a [u8]),
    /// A field of a fixed size. Its value is ignored.
    Other,
}

/// Removes the first field from an encoded message. Returns `None` at the end.
pub fn next_field<'a>(message: &mut &'a [u8]) -> anyhow::Result<Option<(u64, Field<'a>)>> {
    if message.is_empty() {
        return Ok(None);
    }
    let key = varint(message)?;
    let field = match key & 7 {
        0 => Field::Number(varint(message)?),
        1 => skip(message, 8)?,
        2 => Field::Bytes(delimited(message)?),
        5 => skip(message, 4)?,
        other => bail!("a field with wire type {other}"),
    };
    Ok(Some((key >> 3, field)))
}

/// Finds a field in an encoded message.
pub fn find_field<'a>(mut message: &'a [u8], tag: u64) -> anyhow::Result<Option<Field<'a>>> {
    while let Some((found, field)) = next_field(&mut message)? {
        if found == tag {
            return Ok(Some(field));
        }
    }
    Ok(None)
}

/// Follows the first field with each tag into nested messages.
pub fn find_nested<'a>(message: &'a [u8], tags: &[u64]) -> anyhow::Result<&'a [u8]> {
    tags.iter().try_fold(message, |message, tag| match find_field(message, *tag)? {
        Some(Field::Bytes(inner)) => Ok(inner),
        _ => bail!("field {tag} is missing"),
    })
}

/// Parses the response at the start of `input`. Returns its length, or `None` if it is incomplete.
pub fn parse_response(input: &[u8]) -> anyhow::Result<Option<(usize, Response<'_>)>> {
    let Some((length, rest)) = input.split_first_chunk::<4>() else { return Ok(None) };
    let length = u32::from_be_bytes(*length) as usize;
    let Some(mut frame) = rest.get(..length) else { return Ok(None) };
    let mut header = delimited(&mut frame)?;
    let (mut call_id, mut state_id, mut status) = (u32::MAX, None, 0);
    let (mut class, mut message) = (&b""[..], &b""[..]);
    // The fields of RpcResponseHeaderProto.
    while let Some((tag, field)) = next_field(&mut header)? {
        match (tag, field) {
            (1, Field::Number(id)) => call_id = u32::try_from(id).unwrap_or(u32::MAX),
            (2, Field::Number(number)) => status = number,
            (4, Field::Bytes(bytes)) => class = bytes,
            (5, Field::Bytes(bytes)) => message = bytes,
            (9, Field::Number(id)) => state_id = Some(id.cast_signed()),
            _ => {}
        }
    }
    let result = match status {
        0 => Ok(delimited(&mut frame)?),
        _ => Err(Exception { class, message }),
    };
    Ok(Some((4 + length, Response { call_id, state_id, result })))
}

fn varint(message: &mut &[u8]) -> anyhow::Result<u64> {
    Ok(prost::encoding::decode_varint(message)?)
}

fn delimited<'a>(message: &mut &'a [u8]) -> anyhow::Result<&'a [u8]> {
    let length = usize::try_from(varint(message)?)?;
    let (found, rest) = message.split_at_checked(length).context("a field is truncated")?;
    *message = rest;
    Ok(found)
}

fn skip<'a>(message: &mut &'a [u8], length: usize) -> anyhow::Result<Field<'a>> {
    *message = message.get(length..).context("a field is truncated")?;
    Ok(Field::Other)
}

#[cfg(test)]
mod tests {
    use metafs_rpc::proto::common::RpcResponseHeaderProto;
    use metafs_rpc::wire;

    use super::*;

    fn frame(header: RpcResponseHeaderProto, body: Option<&[u8]>) -> Vec<u8> {
        let mut out = Vec::new();
        wire::put_response(&mut out, &header, body);
        out
    }

    #[test]
    fn responses_are_split_and_parsed() {
        let header = RpcResponseHeaderProto {
            call_id: 300,
            server_ipc_version_num: Some(9),
            client_id: Some(vec![7; 16].into()),
            retry_count: Some(-1),
            state_id: Some(-5),
            ..RpcResponseHeaderProto::default()
        };
        let one = frame(header.clone(), Some(b"body"));
        let two = [&one[..], &one[..10]].concat();
        let response = Response { call_id: 300, state_id: Some(-5), result: Ok(&b"body"[..]) };
        assert_eq!(parse_response(&two).expect("complete"), Some((one.len(), response)));
        for length in 0..one.len() {
            assert_eq!(parse_response(&one[..length]).expect("a part"), None);
        }
        let exception = |class: &str| {
            let header = RpcResponseHeaderProto {
                status: 1,
                exception_class_name: Some(class.to_owned()),
                error_msg: Some("why\n\tat".to_owned()),
                ..header.clone()
            };
            frame(header, None)
        };
        let standby = exception("org.apache.hadoop.ipc.StandbyException");
        let (_, response) = parse_response(&standby).expect("valid").expect("complete");
        assert!(response.result.as_ref().is_err_and(Exception::is_retriable));
        let not_found = exception("java.io.FileNotFoundException");
        let (_, response) = parse_response(&not_found).expect("valid").expect("complete");
        let exception = response.result.expect_err("an exception");
        assert!(!exception.is_retriable());
        assert_eq!(exception.to_string(), "java.io.FileNotFoundException: why");
    }
}
