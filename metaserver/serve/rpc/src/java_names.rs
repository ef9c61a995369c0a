//! The Java names behind a protocol, from which `isMethodSupported` of a client computes hashes.

const HADOOP: &str = "org.apache.hadoop.";
const CONTROLLER: &str = "org.apache.hadoop.thirdparty.protobuf.RpcController";

/// Whether a client means `protocol`. It may name the interface that protobuf adds to it.
pub(crate) fn is_name_of(asked: &str, protocol: &str) -> bool {
    asked == protocol || simple_name(asked).strip_suffix("PB") == Some(service(protocol))
}

fn simple_name(class: &str) -> &str {
    class.rsplit('.').next().unwrap_or(class)
}

/// The name of a protocol's `.proto` file.
fn service(protocol: &str) -> &str {
    match simple_name(protocol) {
        "ClientProtocol" => "ClientNamenodeProtocol",
        "ProtocolMetaInfoPB" => "ProtocolInfo",
        name => name,
    }
}

/// The class of a method's `Request` or `Response`.
fn message_class(protocol: &str, method: &str, kind: &str) -> String {
    let has = |words: &[&str]| words.iter().any(|word| method.contains(word));
    let file = match (service(protocol), method, kind) {
        (_, "versionRequest", _) => "HdfsServer",
        (_, "sendLifeline", "Request") => "DatanodeProtocol",
        (own, ..) if own != "ClientNamenodeProtocol" => own,
        _ if has(&["DelegationToken"]) => "Security",
        _ if has(&["Acl"]) => "Acl",
        _ if has(&["XAttr"]) => "XAttr",
        _ if has(&["EncryptionZone", "Reencryption", "EZ"]) => "EncryptionZones",
        _ if has(&["ErasureCoding", "ECTopology"]) => "ErasureCoding",
        (own, ..) => own,
    };
    let package = match file {
        "HAServiceProtocol" => "ha.proto",
        "GetUserMappingsProtocol" => "tools.proto",
        "RefreshCallQueueProtocol" => "ipc.proto",
        "ProtocolInfo" => "ipc.protobuf",
        "Security" | "RefreshUserMappingsProtocol" | "RefreshAuthorizationPolicyProtocol" => {
            "security.proto"
        }
        _ => "hdfs.protocol.proto",
    };
    let stem = match (method, kind) {
        ("sendHeartbeat", _) | ("sendLifeline", "Request") => "Heartbeat",
        ("sendLifeline", _) => "Lifeline",
        ("versionRequest", _) => "Version",
        ("getHAServiceState", _) => "HAServiceState",
        ("getFsStats", "Request") => "GetFsStatus",
        _ => method,
    };
    let (first, rest) = stem.split_at_checked(1).unwrap_or_default();
    format!("{HADOOP}{package}.{file}Protos${}{rest}{kind}Proto", first.to_ascii_uppercase())
}

/// `String.hashCode` of an ASCII text.
fn hash(text: &str) -> u32 {
    text.bytes().fold(0, |sum: u32, byte| sum.wrapping_mul(31).wrapping_add(byte.into()))
}

/// The hash of a method's name, result and parameters (`ProtocolSignature.getFingerprint`).
pub(crate) fn fingerprint(protocol: &str, method: &str) -> u32 {
    let [request, response] =
        ["Request", "Response"].map(|kind| hash(&message_class(protocol, method, kind)));
    let start = hash(method).wrapping_add(response.wrapping_mul(31));
    [hash(CONTROLLER), request].into_iter().fold(start, |sum, next| sum.wrapping_mul(31) ^ next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprints_are_those_that_hadoop_computes() {
        let client = "org.apache.hadoop.hdfs.protocol.ClientProtocol";
        assert!(is_name_of("org.apache.hadoop.hdfs.protocolPB.ClientNamenodeProtocolPB", client));
        assert!(!is_name_of("org.apache.hadoop.hdfs.protocolPB.NamenodeProtocolPB", client));
        for (method, expected) in [
            ("mkdirs", 2825336410),
            ("getFsStats", 3263009337),
            ("getDelegationToken", 3171507633),
            ("setAcl", 4056614918),
            ("getEZForPath", 3473173491),
        ] {
            assert_eq!(fingerprint(client, method), expected, "{method}");
        }
    }
}
