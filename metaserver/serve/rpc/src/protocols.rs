//! The protocols that the server offers, and `ProtocolMetaInfoPB`, with which clients ask for them.

use crate::call::{Call, CallResult, Method, decode, encode};
use crate::java_names::{fingerprint, is_name_of};
use crate::method_table::method_table;
use crate::proto::common::{
    GetProtocolSignatureRequestProto, GetProtocolSignatureResponseProto,
    GetProtocolVersionsRequestProto, GetProtocolVersionsResponseProto, ProtocolSignatureProto,
    ProtocolVersionProto,
};
use crate::{admin_protocols, client_protocol, datanode_protocol, ha_protocol, namenode_protocol};

/// Declares the protocols: the name of the Java interface, and the function of the method table.
macro_rules! protocols {
    ($($protocol:ident $name:literal => $($dispatch:ident)::+,)*) => {
        /// A protocol that the server offers.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Protocol {
            $($protocol,)*
        }

        impl Protocol {
            /// All protocols, with the names of their Java interfaces.
            const ALL: &[(Self, &str)] = &[$((Self::$protocol, $name),)*];

            pub(crate) fn methods(self) -> &'static [Method] {
                match self {
                    $(Self::$protocol => $($dispatch)::+::METHODS,)*
                }
            }

            /// Finds a protocol by the name of its Java interface.
            pub(crate) fn find(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$protocol),)*
                    _ => None,
                }
            }

            /// Runs the handler of `method`. Returns `None` if the protocol has no such method.
            pub(crate) async fn dispatch(
                self,
                call: &mut Call<'_>,
                method: &str,
                request: &[u8],
            ) -> Option<CallResult> {
                match self {
                    $(Self::$protocol => $($dispatch)::+(call, method, request).await,)*
                }
            }
        }
    };
}

protocols! {
    Client "org.apache.hadoop.hdfs.protocol.ClientProtocol"
        => client_protocol::dispatch,
    HaService "org.apache.hadoop.ha.HAServiceProtocol"
        => ha_protocol::dispatch,
    Datanode "org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol"
        => datanode_protocol::dispatch,
    Lifeline "org.apache.hadoop.hdfs.server.protocol.DatanodeLifelineProtocol"
        => datanode_protocol::dispatch_lifeline,
    Namenode "org.apache.hadoop.hdfs.server.protocol.NamenodeProtocol"
        => namenode_protocol::dispatch,
    GetUserMappings "org.apache.hadoop.tools.GetUserMappingsProtocol"
        => admin_protocols::dispatch_get_user_mappings,
    RefreshUserMappings "org.apache.hadoop.security.RefreshUserMappingsProtocol"
        => admin_protocols::dispatch_refresh_user_mappings,
    RefreshAuthorizationPolicy
        "org.apache.hadoop.security.authorize.RefreshAuthorizationPolicyProtocol"
        => admin_protocols::dispatch_refresh_authorization_policy,
    RefreshCallQueue "org.apache.hadoop.ipc.RefreshCallQueueProtocol"
        => admin_protocols::dispatch_refresh_call_queue,
    Reconfiguration "org.apache.hadoop.hdfs.protocol.ReconfigurationProtocol"
        => admin_protocols::dispatch_reconfiguration,
    MetaInfo "org.apache.hadoop.ipc.ProtocolMetaInfoPB"
        => dispatch_meta_info,
}

impl Protocol {
    /// The version that all protocols have.
    pub(crate) const VERSION: u64 = 1;
}

/// Lists all that clients can call: the name of the protocol's Java interface, and the method.
pub fn methods() -> impl Iterator<Item = (&'static str, &'static str)> {
    Protocol::ALL.iter().flat_map(|&(protocol, name)| {
        protocol.methods().iter().map(move |method| (name, method.name))
    })
}

method_table! {
    /// Runs a method of `ProtocolMetaInfoPB`.
    fn dispatch_meta_info {
        "getProtocolVersions" => protocol_versions,
        "getProtocolSignature" => protocol_signature,
    }
}

/// Java's name of the only RPC kind that the server offers.
const PROTOCOL_BUFFER: &str = "RPC_PROTOCOL_BUFFER";

fn find_asked(asked: &str) -> Option<(Protocol, &'static str)> {
    Protocol::ALL.iter().copied().find(|(_, name)| is_name_of(asked, name))
}

/// Returns the version of a protocol. Clients ask for it before they use newer methods.
async fn protocol_versions(_call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetProtocolVersionsRequestProto { protocol } = decode(request)?;
    let version = find_asked(&protocol).map(|_| ProtocolVersionProto {
        rpc_kind: PROTOCOL_BUFFER.to_owned(),
        versions: vec![Protocol::VERSION],
    });
    let protocol_versions = version.into_iter().collect();
    encode(&GetProtocolVersionsResponseProto { protocol_versions })
}

/// Returns the hashes of a protocol's methods, in which `isMethodSupported` of a client searches.
async fn protocol_signature(_call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let GetProtocolSignatureRequestProto { protocol, rpc_kind } = decode(request)?;
    let signature =
        find_asked(&protocol).filter(|_| rpc_kind == PROTOCOL_BUFFER).map(|(protocol, name)| {
            let methods = protocol.methods().iter().map(|method| fingerprint(name, method.name));
            ProtocolSignatureProto { version: Protocol::VERSION, methods: methods.collect() }
        });
    let protocol_signature = signature.into_iter().collect();
    encode(&GetProtocolSignatureResponseProto { protocol_signature })
}
