//! The syntax of the messages: `name=value,name="value"`.

use std::collections::BTreeMap;

use crate::error::SaslError;
use crate::layer::MAX_WRAPPED;

/// The RFC's limit of a response. A challenge is shorter.
const MAX_MESSAGE: usize = 4096;

const SEPARATORS: [char; 5] = [',', ' ', '\t', '\r', '\n'];

pub(super) struct Directives(BTreeMap<String, String>);

impl Directives {
    pub(super) fn parse(message: &[u8]) -> Result<Self, SaslError> {
        use SaslError::Malformed;
        if message.len() > MAX_MESSAGE {
            return Err(Malformed("it has more than 4096 bytes"));
        }
        let mut rest = str::from_utf8(message).map_err(|_| Malformed("it is not UTF-8"))?;
        let mut directives = BTreeMap::new();
        loop {
            rest = rest.trim_start_matches(SEPARATORS);
            if rest.is_empty() {
                return Ok(Self(directives));
            }
            let (name, after) = rest.split_once('=').ok_or(Malformed("a value is missing"))?;
            let value;
            (value, rest) = split_value(after.trim_start()).ok_or(Malformed("a quote is open"))?;
            if directives.insert(name.trim_end().to_ascii_lowercase(), value).is_some() {
                return Err(Malformed("a directive is repeated"));
            }
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn require(&self, name: &'static str) -> Result<&str, SaslError> {
        self.get(name).ok_or(SaslError::Directive(name))
    }

    pub(super) fn require_value(&self, name: &'static str, value: &str) -> Result<(), SaslError> {
        if self.require(name)? == value { Ok(()) } else { Err(SaslError::Directive(name)) }
    }

    /// Returns the protection, or the list of them.
    pub(super) fn qop(&self) -> &str {
        self.get("qop").unwrap_or("auth")
    }

    /// Returns the size of the peer's buffer.
    pub(super) fn buffer(&self) -> Result<usize, SaslError> {
        let size = self.get("maxbuf").map_or(Ok(MAX_WRAPPED), str::parse);
        size.map_err(|_| SaslError::Directive("maxbuf"))
    }
}

/// Returns the value at the start of `text`, and the rest.
fn split_value(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let (value, rest) = text.split_once(SEPARATORS).unwrap_or((text, ""));
        return Some((value.to_owned(), rest));
    };
    let (mut value, mut chars) = (String::new(), quoted.chars());
    loop {
        match chars.next()? {
            '"' => return Some((value, chars.as_str())),
            '\\' => value.push(chars.next()?),
            other => value.push(other),
        }
    }
}

pub(super) fn quote(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
}
