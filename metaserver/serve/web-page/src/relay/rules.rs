//! Decides what may be relayed, and to where.

use std::net::SocketAddr;

use axum::http::Method;
use metafs_datanodes::Registration;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

const PREFIX: &str = "/webhdfs/v1";
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_');

/// The parameters that a browser may set. None of them names a user to act as, or an address.
pub(super) const PARAMETERS: [&str; 15] = [
    "aclspec",
    "destination",
    "encoding",
    "flag",
    "group",
    "namespacequota",
    "op",
    "owner",
    "permission",
    "recursive",
    "renameoptions",
    "replication",
    "storagespacequota",
    "xattr.name",
    "xattr.value",
];

/// Returns WebHDFS's method for an operation of the page. A browser's GET changes nothing.
pub(super) fn method_of(op: &str, browser: &Method) -> Option<Method> {
    match op {
        "GETACLSTATUS" | "GETFILESTATUS" | "GETXATTRS" => Some(Method::GET),
        _ if browser != Method::POST => None,
        "MKDIRS" | "RENAME" | "SETOWNER" | "SETPERMISSION" | "SETACL" | "REMOVEDEFAULTACL"
        | "SETQUOTA" | "SETREPLICATION" | "SETXATTR" | "REMOVEXATTR" => Some(Method::PUT),
        "DELETE" => Some(Method::DELETE),
        _ => None,
    }
}

pub(super) fn encode(text: &str) -> impl std::fmt::Display {
    utf8_percent_encode(text, ENCODED)
}

/// Returns the path and the query of a request to WebHDFS.
pub(super) fn url(path: &str, user: &str, parameters: &[(&str, &str)]) -> String {
    let query = parameters.iter().map(|(name, value)| format!("&{name}={}", encode(value)));
    format!("{PREFIX}{}?user.name={}{}", encode(path), encode(user), String::from_iter(query))
}

/// Splits the location of a redirect into its authority and the rest, if it leads to WebHDFS.
pub(super) fn split_location(location: &str) -> Option<(&str, &str)> {
    let rest = location.strip_prefix("http://")?;
    Some(rest.split_at(rest.find('/')?)).filter(|(_, url)| url.starts_with(PREFIX))
}

/// Returns the address of a DataNode's WebHDFS, if `authority` means that.
///
/// It is the address from which the DataNode has connected. Its name could lead anywhere.
pub(super) fn address_of(datanode: &Registration, authority: &str) -> Option<String> {
    let port = u16::try_from(datanode.http_port).ok()?;
    let address = SocketAddr::new(datanode.ip, port).to_string();
    let is_meant = authority == address || authority == format!("{}:{port}", datanode.host_name);
    is_meant.then_some(address)
}

/// Returns the type with which a file may be shown as an image.
pub(super) fn image_type(name: &str) -> Option<&'static str> {
    Some(match name.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
        "avif" => "image/avif",
        "bmp" => "image/bmp",
        "gif" => "image/gif",
        "jpeg" | "jpg" => "image/jpeg",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "webp" => "image/webp",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_values_cannot_add_parameters() {
        assert_eq!(
            url("/a?op=DELETE#", "ann", &[("owner", "x&doas=hdfs\r\n")]),
            "/webhdfs/v1/a%3Fop%3DDELETE%23?user.name=ann&owner=x%26doas%3Dhdfs%0D%0A"
        );
    }

    #[test]
    fn a_redirect_leads_only_to_the_address_from_which_a_datanode_has_connected() {
        let datanode = Registration {
            uuid: "a".into(),
            ip: [127, 0, 0, 9].into(),
            host_name: "dn.invalid".into(),
            data_port: 9866,
            http_port: 9864,
            https_port: 0,
            rpc_port: 9867,
            version: "3.4.2".into(),
        };
        let follow = |location| address_of(&datanode, split_location(location)?.0);
        for known in ["http://dn.invalid:9864/webhdfs/v1/f", "http://127.0.0.9:9864/webhdfs/v1/f"] {
            assert_eq!(follow(known).as_deref(), Some("127.0.0.9:9864"));
        }
        for other in [
            "http://other.invalid:9864/webhdfs/v1/f",
            "http://dn.invalid:8031/webhdfs/v1/f",
            "http://dn.invalid:9864@other.invalid/webhdfs/v1/f",
            "http://dn.invalid:9864/conf",
        ] {
            assert_eq!(follow(other), None, "{other}");
        }
    }
}
