//! Validates names of users and groups.
//!
//! Clients choose these names, and servers store them in inodes, in ACLs and in the log. So the
//! frontends check them before they replicate a command, and [`crate::Batch`] checks them again.

use crate::error::{ErrorKind, FsError};

/// Limit of a name's length, bytes.
pub const MAX_NAME_LENGTH: usize = 255;

/// Number of characters that an error shows of an invalid name.
const SHOWN: usize = 32;

/// Checks the name of a user or a group. `/` and `@` are valid: `hadoop fs -chown` accepts
/// `hdfs/host@REALM`.
///
/// # Errors
/// HadoopIllegalArgument.
pub fn check_name(name: &str) -> Result<(), FsError> {
    let problem = if name.is_empty() {
        "it is empty".to_owned()
    } else if name.len() > MAX_NAME_LENGTH {
        format!("it has {} bytes, and at most {MAX_NAME_LENGTH} are allowed", name.len())
    } else if name.contains(char::is_control) {
        "it contains a control character".to_owned()
    } else {
        return Ok(());
    };
    let shown: String = name.chars().take(SHOWN).collect();
    let more = if shown.len() < name.len() { "..." } else { "" };
    Err(FsError::new(
        ErrorKind::HadoopIllegalArgument,
        format!("Invalid name of a user or group: {shown:?}{more}: {problem}"),
    ))
}

/// Returns the user of a principal: `joe` for `joe`, `joe@REALM` and `joe/host@REALM`.
///
/// # Errors
/// As [`check_name`].
pub fn short_name(principal: &str) -> Result<&str, FsError> {
    let end = principal.find(['/', '@']).unwrap_or(principal.len());
    let name = &principal[..end];
    check_name(name)?;
    Ok(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_names_are_valid() {
        let longest = "n".repeat(MAX_NAME_LENGTH);
        for name in [
            "joe",
            "_Hdfs.User-10$",
            "hdfs/hadoop-core@apache.org",
            "hadoop-core@apache.org/100",
            "domain users",
            "Jürgen",
            &longest,
        ] {
            assert_eq!(check_name(name), Ok(()), "{name}");
        }
    }

    #[test]
    fn empty_long_and_unprintable_names_are_invalid() {
        let long = "é".repeat(128);
        for (name, problem) in [
            ("", "\"\": it is empty"),
            (&long, "it has 256 bytes, and at most 255 are allowed"),
            ("a\tip=/1.2.3.4", "\"a\\tip=/1.2.3.4\": it contains a control character"),
            ("a\nb", "control character"),
            ("a\0", "control character"),
            ("a\u{85}", "control character"),
        ] {
            let error = check_name(name).unwrap_err();
            assert_eq!(error.kind, ErrorKind::HadoopIllegalArgument);
            assert!(error.message.ends_with(problem), "{}", error.message);
        }
        // The error does not repeat a name of some MB.
        assert!(check_name(&"x".repeat(5 << 20)).unwrap_err().message.len() < 200);
    }

    #[test]
    fn principals_are_shortened_to_their_user() {
        for principal in ["joe", "joe@REALM", "joe/host@REALM", "joe/host"] {
            assert_eq!(short_name(principal), Ok("joe"), "{principal}");
        }
        for principal in ["", "@REALM", "/host@REALM", "/etc"] {
            assert!(short_name(principal).is_err(), "{principal}");
        }
        let long = format!("joe/{}@REALM", "h".repeat(1000));
        assert_eq!(short_name(&long), Ok("joe"));
    }
}
