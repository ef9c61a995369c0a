//! Writes encryption zones as a raw copy does, and as clients do. No stored sample needs a KMS.

use anyhow::Context as _;
use metafs_namespace::inode::Kind;
use metafs_namespace::zones::{AES_CTR, FileKey, SM4_CTR, ZoneKey, key_xattr};
use metafs_rpc::proto::hdfs::{
    CompleteRequestProto, CreateEncryptionZoneRequestProto, CreateRequestProto,
    CreateResponseProto, GetBlockLocationsRequestProto, GetBlockLocationsResponseProto,
};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::rpc::create_request;
use crate::sample::content::HOLDER;
use crate::server::Server;
use crate::sessions;

pub(super) const TOP: &str = "/zone";

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
}

/// Writes a zone with two others in it. Only a snapshot keeps the first of those.
pub(super) async fn write(cluster: &Cluster) -> anyhow::Result<()> {
    let mut client = cluster.client();
    let mut call = async |method: &str, below: &str, op: &str| {
        let path = format!("/.reserved/raw{TOP}{below}");
        let result = client.call(method, &path, &format!("op={op}"), b"").await;
        result.map(drop).with_context(|| format!("{op} of {path}"))
    };
    let set = |kind: Kind, value: &[u8]| {
        format!("SETXATTR&flag=CREATE&xattr.name={}&xattr.value=0x{}", key_xattr(kind), hex(value))
    };
    for (zone, name, suite) in [("/inner", "two", SM4_CTR), ("", "one", AES_CTR)] {
        let (wrapped, iv) = (format!("{name:w<16}").into(), format!("{name:i<16}").into());
        let key = FileKey { wrapped, iv, version: format!("{name}@0") };
        let file = format!("{zone}/file");
        call("PUT", &file, "CREATE&data=true").await?;
        call("PUT", &file, &set(Kind::File, &key.to_xattr())).await?;
        let key = ZoneKey { suite, name: name.into() };
        call("PUT", zone, &set(Kind::Directory, &key.to_xattr())).await?;
    }
    call("PUT", "", "ALLOWSNAPSHOT").await?;
    call("PUT", "", "CREATESNAPSHOT&snapshotname=first").await?;
    call("DELETE", "/inner", "DELETE&recursive=true").await?;
    call("PUT", "/created", "MKDIRS").await?;
    super::kms::during(cluster.server(0), create(cluster.server(0), format!("{TOP}/created"))).await
}

/// Makes a directory a zone, and creates a file with a key from the KMS in it.
async fn create(server: &Server, zone: String) -> anyhow::Result<()> {
    let (mut client, src) =
        (sessions::Client::new(&[server.rpc_address()]), format!("{zone}/file"));
    let request = CreateEncryptionZoneRequestProto { src: zone, key_name: Some("three".into()) };
    let () = client.call_active("createEncryptionZone", &request).await?;
    let request = CreateRequestProto { src: src.clone(), ..create_request(HOLDER) };
    let CreateResponseProto { fs } = client.call_active("create", &request).await?;
    let file_id = fs.context("create returned no status")?.file_id;
    let request = CompleteRequestProto { src, client_name: HOLDER.into(), last: None, file_id };
    client.call_active("complete", &request).await
}

/// What a reader of a file below [`TOP`] gets to decrypt it.
pub(super) async fn key(server: &Server, path: &str) -> anyhow::Result<Value> {
    let request = GetBlockLocationsRequestProto { src: path.into(), offset: 0, length: 1 };
    let mut client = sessions::Client::new(&[server.rpc_address()]);
    let GetBlockLocationsResponseProto { locations } =
        client.call_active("getBlockLocations", &request).await?;
    let info = locations.and_then(|file| file.file_encryption_info);
    let info = info.with_context(|| format!("{path} has no key"))?;
    Ok(json!({
        "suite": info.suite,
        "name": info.key_name,
        "version": info.ez_key_version_name,
        "wrapped": hex(&info.key),
        "iv": hex(&info.iv),
    }))
}
