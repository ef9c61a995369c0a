//! Normalizes paths, splits them, and checks their limits and the reserved names.
//!
//! The frontends call [`normalize`] for each path of a client. Commands and queries rely on the
//! normal form.
//!
//! Rules and messages come from `DFSUtil.isValidName`, `DFSUtil.getPathComponents`,
//! `NameNodeRpcServer.checkPathLength`, `FSDirectory.verifyMaxComponentLength` and the handling of
//! `/.reserved` in `FSDirectory` of HDFS 3.4.

pub(crate) mod reserved;
pub(crate) mod resolve;
#[cfg(test)]
mod tests;

use crate::error::{ErrorKind, FsError};
use crate::snapshots::DOT_SNAPSHOT;

/// Limit of a path's length in UTF-16 units, as Java counts characters (`MAX_PATH_LENGTH`).
pub const MAX_PATH_LENGTH: usize = 8000;

/// Limit of a path's components (`MAX_PATH_DEPTH`).
pub const MAX_PATH_DEPTH: usize = 1000;

/// Limit of a component's length in bytes (`dfs.namenode.fs-limits.max-component-length`).
pub const MAX_COMPONENT_LENGTH: usize = 255;

/// A name that HDFS reserves in the root directory.
const RESERVED: &str = ".reserved";

/// Returns the normal form of a client's path: one `/` before each component and none at the end.
/// The root is `/`.
///
/// It reuses a `String` that is already normal.
///
/// Like the NameNode, it accepts repeated and trailing slashes, and names that no inode can have:
/// looking them up finds nothing. It rejects the NUL character, and paths above the limits, since
/// each level costs a lookup.
///
/// # Errors
/// InvalidPath; Io for a path that is too long.
pub fn normalize(given: impl AsRef<str> + Into<String>) -> Result<String, FsError> {
    let path = given.as_ref();
    if is_too_long(path) {
        return Err(too_long(""));
    }
    if !path.starts_with('/') {
        return Err(invalid(&format!("{path}: Absolute path required")));
    }
    if path.contains('\0') {
        return Err(invalid(path));
    }
    if !path.ends_with('/') && !path.as_bytes().windows(2).any(|pair| pair == b"//") {
        return Ok(given.into());
    }
    let mut normal = String::with_capacity(path.len());
    for name in components(path) {
        normal.push('/');
        normal.push_str(name);
    }
    if normal.is_empty() {
        normal.push('/');
    }
    Ok(normal)
}

/// Like [`normalize`], for a file to create or to read: the path must be valid.
///
/// # Errors
/// InvalidPath with the message of `FSNamesystem.startFile` and
/// `NamenodeWebHdfsMethods.redirectURI`.
pub fn normalize_file(path: &str) -> Result<String, FsError> {
    if is_valid_name(path) { normalize(path) } else { Err(invalid(path)) }
}

/// Like [`normalize`], for a directory to create or the destination of a rename.
///
/// # Errors
/// InvalidPath with the message of `FSDirMkdirOp` and `FSDirRenameOp`.
pub fn normalize_new(path: &str) -> Result<String, FsError> {
    if is_valid_name(path) {
        normalize(path)
    } else {
        Err(invalid(&format!("Invalid file name: {path}")))
    }
}

/// Whether the path can be created (`DFSUtil.isValidName`).
///
/// It must not contain `:`, `.` or `..` as a component, or empty components but at the end.
fn is_valid_name(path: &str) -> bool {
    path.starts_with('/')
        && !path.trim_end_matches('/').contains("//")
        && components(path).all(|name| name != "." && name != ".." && !name.contains(':'))
}

/// The names in a path; none for `/`.
pub fn components(path: &str) -> impl Iterator<Item = &str> {
    // Names are short, so this is faster than `split`, which starts a vectorised search for each.
    let mut rest = path;
    std::iter::from_fn(move || {
        let name;
        rest = &rest[rest.bytes().position(|byte| byte != b'/')?..];
        (name, rest) = rest.split_at(rest.bytes().position(|b| b == b'/').unwrap_or(rest.len()));
        Some(name)
    })
}

/// Splits a normal path into the parent's path and the last name; `None` for the root.
pub fn split(path: &str) -> Option<(&str, &str)> {
    let (parent, name) = path.rsplit_once('/')?;
    if name.is_empty() {
        return None;
    }
    Some((if parent.is_empty() { "/" } else { parent }, name))
}

/// The parent of a normal path; `None` for the root.
pub fn parent(path: &str) -> Option<&str> {
    split(path).map(|(parent, _)| parent)
}

pub fn join(parent: &str, name: &str) -> String {
    [if parent == "/" { "" } else { parent }, "/", name].concat()
}

/// Whether a normal `path` is `ancestor` or lies below it.
pub fn starts_with(path: &str, ancestor: &str) -> bool {
    match path.strip_prefix(ancestor) {
        Some(rest) => ancestor == "/" || rest.is_empty() || rest.starts_with('/'),
        None => false,
    }
}

/// Checks length and depth of a path that `op` (create, mkdirs, rename) creates.
///
/// # Errors
/// Io.
pub fn check_length(op: &str, path: &str) -> Result<(), FsError> {
    if is_too_long(path) { Err(too_long(&format!("{op}: "))) } else { Ok(()) }
}

/// Whether no client may send the path. Renames can give an inode such a path.
pub fn is_too_long(path: &str) -> bool {
    // A short path cannot be above the limits, so most paths cost one comparison.
    path.len() > 2 * MAX_PATH_DEPTH
        && (path.len() > MAX_PATH_LENGTH && path.encode_utf16().count() > MAX_PATH_LENGTH
            || components(path).nth(MAX_PATH_DEPTH).is_some())
}

/// Replaces the last directories of a path that is too long with the name `...`.
pub(crate) fn shorten(path: &str) -> String {
    let Some((parent, name)) = split(path).filter(|_| is_too_long(path)) else {
        return path.to_owned();
    };
    let (mut short, end) = (String::new(), format!("/.../{name}"));
    for directory in components(parent).take(MAX_PATH_DEPTH - 2) {
        if short.len() + 1 + directory.len() + end.len() > MAX_PATH_LENGTH {
            break;
        }
        short.extend(["/", directory]);
    }
    short + &end
}

fn too_long(op: &str) -> FsError {
    let limits = format!("Limit {MAX_PATH_LENGTH} characters, {MAX_PATH_DEPTH} levels.");
    FsError::new(ErrorKind::Io, format!("{op}Pathname too long.  {limits}"))
}

/// Checks the name of a new inode in the directory at `parent_path`.
///
/// # Errors
/// PathComponentTooLong; HadoopIllegalArgument for `.snapshot` and for `.reserved` in the root.
pub fn check_component(parent_path: &str, name: &str) -> Result<(), FsError> {
    if parent_path == "/" && name == RESERVED {
        return Err(FsError::new(
            ErrorKind::HadoopIllegalArgument,
            format!(
                "File name \"{name}\" is reserved and cannot be created. If this is during upgrade \
                 change the name of the existing file or directory to another name before \
                 upgrading to the new release."
            ),
        ));
    }
    if name.len() > MAX_COMPONENT_LENGTH {
        return Err(FsError::new(
            ErrorKind::PathComponentTooLong,
            format!(
                "The maximum path component name limit of {name} in directory {parent_path} is \
                 exceeded: limit={MAX_COMPONENT_LENGTH} length={}",
                name.len()
            ),
        ));
    }
    if name == DOT_SNAPSHOT {
        return Err(FsError::new(
            ErrorKind::HadoopIllegalArgument,
            format!("\"{name}\" is a reserved name."),
        ));
    }
    Ok(())
}

/// Checks the name of a snapshot of the directory at `root`.
///
/// # Errors
/// InvalidPath; those of [`check_component`].
pub fn check_snapshot_name(root: &str, name: &str) -> Result<(), FsError> {
    if matches!(name, "" | "." | ".." | DOT_SNAPSHOT) || name.contains([':', '/', '\0']) {
        return Err(invalid(&format!("Invalid snapshot name: {name}")));
    }
    check_component(root, name)
}

/// Whether a normal path is `/.reserved` or lies below it.
pub fn is_reserved(path: &str) -> bool {
    path.strip_prefix("/.reserved").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Rejects files at or below `/.reserved` (`FSNamesystem.startFile`). For directories and renames
/// [`check_component`] does so.
///
/// # Errors
/// InvalidPath.
pub fn check_create(path: &str) -> Result<(), FsError> {
    if is_reserved(path) { Err(invalid(path)) } else { Ok(()) }
}

/// Rejects changes of `/.reserved` itself (`FSDirectory.isExactReservedName` in delete,
/// setPermission, setOwner).
///
/// # Errors
/// InvalidPath.
pub fn check_change(path: &str) -> Result<(), FsError> {
    if path == "/.reserved" { Err(invalid(path)) } else { Ok(()) }
}

/// Rejects renames from or to `/.reserved` (`FSDirRenameOp`).
///
/// # Errors
/// InvalidPath.
pub fn check_rename(src: &str, dst: &str) -> Result<(), FsError> {
    check_change(src)
        .and(check_change(dst))
        .map_err(|_| invalid("Cannot rename to or from /.reserved"))
}

fn invalid(path: &str) -> FsError {
    FsError::new(ErrorKind::InvalidPath, format!("Invalid path name {path}"))
}
