//! Query parameters, with the rules of Hadoop's `Param` classes.
//!
//! Names are case-insensitive, the first value wins, and unknown parameters are ignored. Errors
//! have the messages of Hadoop.

use std::borrow::Cow;

use metafs_namespace::principal::short_name;

use crate::error::WebHdfsError;

/// The form of `aclspec`, for errors. Unlike HDFS's default, it allows any name.
const ACL_PATTERN: &str = "^(default:)?(user|group|mask|other):[^:,]*:([rwx-]{3})?\
    (,(default:)?(user|group|mask|other):[^:,]*:([rwx-]{3})?)*$";

/// The decoded query of a request.
#[derive(Debug)]
pub(crate) struct Params<'a> {
    pairs: Vec<(Cow<'a, str>, Cow<'a, str>)>,
}

impl<'a> Params<'a> {
    /// Decodes the query, which is the part of the URL after `?`.
    ///
    /// # Errors
    /// IllegalArgumentException for an invalid percent-encoding.
    pub(crate) fn parse(query: &'a str) -> Result<Self, WebHdfsError> {
        let mut pairs = Vec::with_capacity(8);
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let mut name = percent_decode(name, true)?;
            if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
                name.to_mut().make_ascii_lowercase();
            }
            pairs.push((name, percent_decode(value, true)?));
        }
        Ok(Self { pairs })
    }

    /// Returns the first value of `name`, which is in lower case. An empty value counts as missing.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.all(name).next().filter(|value| !value.is_empty())
    }

    /// Returns all values of `name`.
    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.pairs.iter().filter(move |(key, _)| key == name).map(|(_, value)| &**value)
    }

    /// Returns the first value of `name`, or the error for a missing one (`validateOpParams`).
    pub(crate) fn required(&self, name: &str, op: &str) -> Result<&str, WebHdfsError> {
        self.get(name).ok_or_else(|| missing_parameter(name, op))
    }

    /// `BooleanParam`.
    pub(crate) fn boolean(&self, name: &str, default: bool) -> Result<bool, WebHdfsError> {
        match self.get(name) {
            None => Ok(default),
            Some(value) if value.eq_ignore_ascii_case("true") => Ok(true),
            Some(value) if value.eq_ignore_ascii_case("false") => Ok(false),
            Some(value) => Err(WebHdfsError::parameter(
                name,
                format_args!("Failed to parse \"{value}\" to Boolean."),
            )),
        }
    }

    /// `LongParam` with its range.
    pub(crate) fn long(&self, name: &str, min: i64, max: i64) -> Result<Option<i64>, WebHdfsError> {
        self.number(name, 10, "long integer", min, max)
    }

    /// `IntegerParam` with its minimum.
    pub(crate) fn int(&self, name: &str, min: i64) -> Result<Option<i64>, WebHdfsError> {
        self.number(name, 10, "integer", min, i32::MAX.into())
    }

    /// `ShortParam` with its minimum.
    pub(crate) fn short(&self, name: &str, min: i64) -> Result<Option<u16>, WebHdfsError> {
        Ok(self.number(name, 10, "short integer", min, i16::MAX.into())?.map(|n| n as u16))
    }

    /// `PermissionParam`: octal, from 0 to 1777.
    pub(crate) fn permission(&self, name: &str) -> Result<Option<u16>, WebHdfsError> {
        Ok(self.number(name, 8, "short integer", 0, 0o1777)?.map(|n| n as u16))
    }

    fn number(
        &self,
        name: &str,
        radix: u32,
        kind: &str,
        min: i64,
        max: i64,
    ) -> Result<Option<i64>, WebHdfsError> {
        let Some(value) = self.get(name).filter(|value| *value != "null") else { return Ok(None) };
        let type_max = match kind {
            "short integer" => i64::from(i16::MAX),
            "integer" => i64::from(i32::MAX),
            _ => i64::MAX,
        };
        let number = i64::from_str_radix(value, radix)
            .ok()
            .filter(|number| (-type_max - 1..=type_max).contains(number))
            .ok_or_else(|| {
                WebHdfsError::parameter(
                    name,
                    format_args!("Failed to parse \"{value}\" as a radix-{radix} {kind}."),
                )
            })?;
        let out_of_range = |sign: char, bound: i64| {
            let (number, bound) = (format_in_radix(number, radix), format_in_radix(bound, radix));
            let reason = format!("Invalid parameter range: {name} = {number} {sign} {bound}");
            Err(WebHdfsError::parameter(name, reason))
        };
        if number < min {
            return out_of_range('<', min);
        }
        if number > max {
            return out_of_range('>', max);
        }
        Ok(Some(number))
    }

    /// `EnumSetParam`: constants of the Java enum `class`, separated by commas. Case-insensitive.
    pub(crate) fn enum_set(
        &self,
        name: &str,
        class: &str,
        constants: &[&'static str],
    ) -> Result<Vec<&'static str>, WebHdfsError> {
        let Some(value) = self.get(name) else { return Ok(Vec::new()) };
        value
            .split(',')
            .map(|item| {
                let upper = item.trim().to_ascii_uppercase();
                constants.iter().find(|known| **known == upper).copied().ok_or_else(|| {
                    WebHdfsError::parameter(name, format_args!("No enum constant {class}.{upper}"))
                })
            })
            .collect()
    }

    /// `UserParam`: `user.name`, with the rules of RPC in place of a pattern.
    pub(crate) fn user(&self) -> Result<Option<&str>, WebHdfsError> {
        let user = self.get("user.name").map(short_name).transpose();
        user.map_err(|error| WebHdfsError::parameter("user.name", error.message))
    }

    /// `AclPermissionParam`: `aclspec`, checked against its pattern but not parsed.
    pub(crate) fn acl_spec(&self, op: &str) -> Result<&str, WebHdfsError> {
        let spec = self.required("aclspec", op)?;
        if spec.split(',').all(is_acl_entry) {
            return Ok(spec);
        }
        Err(pattern_mismatch("aclspec", spec, ACL_PATTERN))
    }

    /// `FsActionParam`: `fsaction` as three permission bits.
    pub(crate) fn action(&self, op: &str) -> Result<u8, WebHdfsError> {
        let action = self.required("fsaction", op)?;
        if action == "null" {
            return Err(missing_parameter("fsaction", op));
        }
        parse_rwx(action).ok_or_else(|| pattern_mismatch("fsaction", action, "[r-][w-][x-]"))
    }

    /// `DestinationParam`: an absolute path, normalized as by `org.apache.hadoop.fs.Path`.
    pub(crate) fn destination(&self, op: &str) -> Result<String, WebHdfsError> {
        let value = self.required("destination", op)?;
        if !value.starts_with('/') {
            let reason = format!(
                "Invalid parameter value: destination = \"{value}\" is not an absolute path."
            );
            return Err(WebHdfsError::parameter("destination", reason));
        }
        Ok(normalize_path(value))
    }
}

fn missing_parameter(name: &str, op: &str) -> WebHdfsError {
    WebHdfsError::illegal_argument(format!("Required param {name} for op: {op} is null or empty"))
}

fn pattern_mismatch(name: &str, value: &str, pattern: &str) -> WebHdfsError {
    WebHdfsError::parameter(
        name,
        format_args!("Invalid value: \"{value}\" does not belong to the domain {pattern}"),
    )
}

fn format_in_radix(number: i64, radix: u32) -> String {
    if radix == 8 && number >= 0 { format!("{number:o}") } else { number.to_string() }
}

fn is_acl_entry(entry: &str) -> bool {
    let entry = entry.strip_prefix("default:").unwrap_or(entry);
    let mut parts = entry.split(':');
    let (Some(kind), Some(_name), Some(permission), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return false;
    };
    matches!(kind, "user" | "group" | "mask" | "other")
        && (permission.is_empty()
            || permission.len() == 3
                && permission.bytes().all(|byte| matches!(byte, b'r' | b'w' | b'x' | b'-')))
}

/// Parses a permission such as `r-x` to three bits.
fn parse_rwx(symbol: &str) -> Option<u8> {
    let [r, w, x] = symbol.as_bytes() else { return None };
    let bit = |given: u8, letter: u8, bit: u8| match given {
        b'-' => Some(0),
        given if given == letter => Some(bit),
        _ => None,
    };
    Some(bit(*r, b'r', 4)? | bit(*w, b'w', 2)? | bit(*x, b'x', 1)?)
}

/// Normalizes an absolute path as `new Path(path).toUri().getPath()` does.
///
/// Removes repeated and trailing slashes, and resolves `.` and `..` (RFC 2396). A `..` above the
/// root stays.
fn normalize_path(path: &str) -> String {
    let mut names: Vec<&str> = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." if names.last().is_some_and(|last| *last != "..") => {
                names.pop();
            }
            _ => names.push(name),
        }
    }
    format!("/{}", names.join("/"))
}

/// Percent-decodes a part of a URL. In a query, `+` stands for a space.
///
/// # Errors
/// IllegalArgumentException for an invalid percent-encoding, or if the result is not UTF-8.
pub(crate) fn percent_decode(
    text: &str,
    plus_is_space: bool,
) -> Result<Cow<'_, str>, WebHdfsError> {
    let special = |byte: u8| byte == b'%' || (plus_is_space && byte == b'+');
    let Some(first) = text.bytes().position(special) else { return Ok(Cow::Borrowed(text)) };
    let bytes = text.as_bytes();
    let mut decoded = Vec::with_capacity(bytes.len());
    decoded.extend_from_slice(&bytes[..first]);
    let mut rest = bytes[first..].iter();
    while let Some(&byte) = rest.next() {
        decoded.push(match byte {
            b'%' => {
                let mut digit = || (*rest.next()? as char).to_digit(16);
                let (Some(high), Some(low)) = (digit(), digit()) else {
                    return Err(WebHdfsError::illegal_argument(format!(
                        "Malformed percent-encoding in \"{text}\""
                    )));
                };
                (high << 4 | low) as u8
            }
            b'+' if plus_is_space => b' ',
            byte => byte,
        });
    }
    match String::from_utf8(decoded) {
        Ok(decoded) => Ok(Cow::Owned(decoded)),
        Err(_) => {
            Err(WebHdfsError::illegal_argument(format!("\"{text}\" is not UTF-8 when decoded")))
        }
    }
}

#[cfg(test)]
mod tests;
