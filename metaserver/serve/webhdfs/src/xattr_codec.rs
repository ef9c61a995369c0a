//! Text encodings of extended attribute values (`org.apache.hadoop.fs.XAttrCodec`).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

use crate::error::WebHdfsError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// Text in double quotes.
    Text,
    /// Hexadecimal digits after `0x`.
    Hex,
    /// Base64 after `0s`.
    Base64,
}

impl Encoding {
    /// Parses the parameter `encoding`, in upper or lower case.
    pub(crate) fn parse(text: &str) -> Result<Self, WebHdfsError> {
        let upper = text.to_ascii_uppercase();
        match upper.as_str() {
            "TEXT" => Ok(Self::Text),
            "HEX" => Ok(Self::Hex),
            "BASE64" => Ok(Self::Base64),
            _ => Err(WebHdfsError::parameter(
                "encoding",
                format_args!("No enum constant org.apache.hadoop.fs.XAttrCodec.{upper}"),
            )),
        }
    }

    pub(crate) fn encode(self, value: &[u8]) -> String {
        match self {
            Self::Text => format!("\"{}\"", String::from_utf8_lossy(value)),
            Self::Hex => {
                let digit = |four: u8| char::from(b"0123456789abcdef"[usize::from(four)]);
                let mut text = String::with_capacity(2 + 2 * value.len());
                text.push_str("0x");
                text.extend(value.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]));
                text
            }
            Self::Base64 => format!("0s{}", STANDARD.encode(value)),
        }
    }
}

/// Decodes a value. Text without quotes, `0x` or `0s` is taken as it is.
///
/// # Errors
/// IOException if the hexadecimal digits are invalid.
pub(crate) fn decode(text: &str) -> Result<Bytes, WebHdfsError> {
    if let Some(quoted) = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        return Ok(Bytes::copy_from_slice(quoted.as_bytes()));
    }
    match text.get(..2) {
        Some("0x" | "0X") => decode_hex(&text[2..]).map(Into::into).ok_or_else(|| {
            WebHdfsError::io(format!(
                "\"{text}\" is not a valid hex value; it needs an even number of digits"
            ))
        }),
        Some("0s" | "0S") => Ok(decode_base64(&text[2..]).into()),
        _ => Ok(Bytes::copy_from_slice(text.as_bytes())),
    }
}

/// Decodes as leniently as Hadoop: both alphabets, up to the first `=`, skipping other characters.
fn decode_base64(text: &str) -> Vec<u8> {
    let digit = |byte: u8| match byte {
        b'A'..=b'Z' => Some(byte - b'A'),
        b'a'..=b'z' => Some(byte - b'a' + 26),
        b'0'..=b'9' => Some(byte - b'0' + 52),
        b'+' | b'-' => Some(62),
        b'/' | b'_' => Some(63),
        _ => None,
    };
    let digits: Vec<u8> = text.bytes().take_while(|byte| *byte != b'=').filter_map(digit).collect();
    // Each byte has bits of two neighbours in a group of four digits.
    let pairs = digits.chunks(4).flat_map(|group| group.windows(2).zip([2, 4, 6]));
    pairs.map(|(pair, shift)| pair[0] << shift | pair[1] >> (6 - shift)).collect()
}

fn decode_hex(digits: &str) -> Option<Vec<u8>> {
    if !digits.len().is_multiple_of(2) {
        return None;
    }
    let digit = |byte: u8| Some((byte as char).to_digit(16)? as u8);
    digits.as_bytes().chunks(2).map(|pair| Some(digit(pair[0])? << 4 | digit(pair[1])?)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn values_are_decoded_as_in_hadoop() {
        assert_eq!(decode("\"a\"").unwrap(), "a");
        assert_eq!(decode("a").unwrap(), "a");
        assert_eq!(decode("\"").unwrap(), "\"");
        assert_eq!(decode("0X4a4B").unwrap(), "JK");
        assert_eq!(decode("0sSks=").unwrap(), "JK");
        assert_eq!(decode("0x").unwrap(), "");
        assert!(decode("0x1").is_err());
        assert!(decode("0x€").is_err());
        assert_eq!(decode("0sS k*s=AA").unwrap(), "JK");
        assert_eq!(decode("0sAAE").unwrap(), [0, 1][..]);
        assert_eq!(decode("0s-_8").unwrap(), [0xfb, 0xff][..]);
        assert_eq!(Encoding::parse("hex").unwrap(), Encoding::Hex);
        assert_eq!(
            Encoding::parse("rot13").unwrap_err().message,
            "Invalid value for webhdfs parameter \"encoding\": \
             No enum constant org.apache.hadoop.fs.XAttrCodec.ROT13"
        );
    }

    proptest! {
        #[test]
        fn encoded_values_are_decoded(value: Vec<u8>) {
            for encoding in [Encoding::Hex, Encoding::Base64] {
                prop_assert_eq!(&decode(&encoding.encode(&value)).unwrap()[..], &value[..]);
            }
        }

        #[test]
        fn decoding_never_panics(text in "(0x|0s|\")?\\PC{0,10}") {
            let _ = decode(&text);
        }
    }
}
