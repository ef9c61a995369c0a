//! Parses booleans, numbers, sizes, times, lists and paths in the forms that Hadoop accepts.

use std::path::PathBuf;
use std::time::Duration;

use super::{Configuration, Error};

impl Configuration {
    /// As in Hadoop, another value than `true` or `false` counts as none.
    ///
    /// # Errors
    /// Those of [`Self::get`].
    pub fn boolean(&self, key: &str) -> Result<Option<bool>, Error> {
        Ok(self.get(key)?.and_then(|text| text.to_ascii_lowercase().parse().ok()))
    }

    /// # Errors
    /// It is no decimal or hexadecimal number.
    pub fn number(&self, key: &str) -> Result<Option<i64>, Error> {
        self.parsed(key, "a whole number", |text| match text.strip_prefix("0x") {
            Some(digits) => i64::from_str_radix(digits, 16).ok(),
            None => text.parse().ok(),
        })
    }

    /// A number of bytes, with or without one of the binary suffixes `k` to `e`.
    ///
    /// # Errors
    /// It is no such size.
    pub fn size(&self, key: &str) -> Result<Option<u64>, Error> {
        self.parsed(key, "a size such as 134217728 or 128m", |text| {
            let suffixed = (1..)
                .zip(['k', 'm', 'g', 't', 'p', 'e'])
                .find_map(|(power, suffix)| Some((text.strip_suffix(suffix)?, 1 << (10 * power))));
            let (digits, unit) = suffixed.unwrap_or((text, 1));
            digits.parse::<u64>().ok()?.checked_mul(unit)
        })
    }

    /// A time with one of the suffixes `ns` to `d`, or else a number of `unit`s.
    ///
    /// # Errors
    /// It is no such time.
    pub fn duration(&self, key: &str, unit: Duration) -> Result<Option<Duration>, Error> {
        const UNITS: [(&str, Duration); 7] = [
            ("ns", Duration::from_nanos(1)),
            ("us", Duration::from_micros(1)),
            ("ms", Duration::from_millis(1)),
            ("s", Duration::from_secs(1)),
            ("m", Duration::from_mins(1)),
            ("h", Duration::from_hours(1)),
            ("d", Duration::from_hours(24)),
        ];
        self.parsed(key, "a time such as 30, 30s or 2h", |text| {
            let suffixed = |(suffix, unit)| Some((text.strip_suffix(suffix)?, unit));
            let (digits, unit) = UNITS.into_iter().find_map(suffixed).unwrap_or((text, unit));
            let nanos = unit.as_nanos().checked_mul(digits.parse().ok()?)?;
            let seconds = u64::try_from(nanos / 1_000_000_000).ok()?;
            Some(Duration::new(seconds, (nanos % 1_000_000_000) as u32))
        })
    }

    /// The trimmed entries between commas or line breaks, without empty and repeated ones.
    ///
    /// # Errors
    /// Those of [`Self::get`].
    pub fn list(&self, key: &str) -> Result<Vec<String>, Error> {
        let (text, mut seen) =
            (self.get(key)?.unwrap_or_default(), std::collections::HashSet::new());
        let entries = text.split([',', '\n']).map(str::trim);
        Ok(entries
            .filter(|entry| !entry.is_empty() && seen.insert(*entry))
            .map(Into::into)
            .collect())
    }

    fn parsed<T>(
        &self,
        key: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Error> {
        let Some(text) = self.get(key)? else { return Ok(None) };
        match parse(&text.to_ascii_lowercase()) {
            Some(value) => Ok(Some(value)),
            None => Err(Error::key(key, format!("is \"{text:.40}\", but must be {expected}"))),
        }
    }
}

/// The path of a `file:` URI or of a plain path. `None` for any other URI.
pub(super) fn local_path(text: &str) -> Option<PathBuf> {
    let is_scheme = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
    };
    let Some((scheme, rest)) = text.split_once(':').filter(|(name, _)| is_scheme(name)) else {
        return Some(text.into());
    };
    // Hadoop ignores a host after the two slashes.
    let path = match rest.strip_prefix("//") {
        Some(with_host) => &with_host[with_host.find('/')?..],
        None => rest,
    };
    let path = percent_encoding::percent_decode_str(path).decode_utf8_lossy();
    scheme.eq_ignore_ascii_case("file").then(|| path.as_ref().into())
}
