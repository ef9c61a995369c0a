//! Decodes an XML file by its byte order mark, or else by the encoding that it declares.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

/// Returns the text without a byte order mark.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let (encoding, mark) = match (Encoding::for_bom(bytes), bytes) {
        (Some(found), _) => found,
        (None, [b'<', 0, ..]) => (UTF_16LE, 0),
        (None, [0, b'<', ..]) => (UTF_16BE, 0),
        (None, _) => (declared(bytes)?, 0),
    };
    let (text, has_errors) = encoding.decode_without_bom_handling(&bytes[mark..]);
    if !has_errors {
        return Ok(text.into_owned());
    }
    let line = text.lines().take_while(|line| !line.contains('\u{fffd}')).count() + 1;
    Err(format!(
        "line {line} is not valid {}. Save the file as UTF-8, or declare its encoding in <?xml?>",
        encoding.name()
    ))
}

fn declared(bytes: &[u8]) -> Result<&'static Encoding, String> {
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(200)]);
    let declaration = start.strip_prefix("<?xml ").and_then(|rest| rest.split("?>").next());
    let after_name = declaration.and_then(|text| text.split_once("encoding"));
    let Some(label) = after_name.and_then(|(_, rest)| rest.split(['"', '\'']).nth(1)) else {
        return Ok(UTF_8);
    };
    // The declaration was readable as ASCII, so the file is not UTF-16, whatever it says.
    Encoding::for_label_no_replacement(label.as_bytes())
        .map(Encoding::output_encoding)
        .ok_or_else(|| format!("the encoding {label:?} is not supported. Save the file as UTF-8"))
}
