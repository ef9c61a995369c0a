//! The documents with the blocks of a file.

use metafs_namespace::blocks::Block;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::{Single, single};

pub(crate) struct LocatedFile<'a> {
    pub(crate) pool: &'a str,
    pub(crate) length: u64,
    pub(crate) under_construction: bool,
    pub(crate) is_last_block_complete: bool,
    /// Those in the requested range.
    pub(crate) blocks: Vec<LocatedBlock>,
    pub(crate) last: Option<LocatedBlock>,
}

pub(crate) struct LocatedBlock {
    pub(crate) offset: u64,
    pub(crate) block: Block,
    pub(crate) hosts: Vec<Host>,
    /// All hosts have corrupt replicas.
    pub(crate) is_corrupt: bool,
    /// The block token, as for a URL.
    pub(crate) token: String,
}

/// A DataNode, or this server for an inline file.
pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) ip: String,
    pub(crate) uuid: String,
    pub(crate) rack: String,
    pub(crate) storage_type: &'static str,
    pub(crate) data_port: u32,
    pub(crate) http_port: u32,
    pub(crate) https_port: u32,
    pub(crate) rpc_port: u32,
}

impl Host {
    fn address(&self) -> String {
        format!("{}:{}", self.ip, self.data_port)
    }
}

/// A list that converts one block at a time, because a [`Value`] needs much memory.
struct List<'a>(&'a [LocatedBlock], &'a dyn Fn(&LocatedBlock) -> Value);

impl Serialize for List<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(self.1))
    }
}

/// GETFILEBLOCKLOCATIONS.
pub(crate) fn block_locations(file: &LocatedFile<'_>) -> Vec<u8> {
    let location = |LocatedBlock { offset, block, hosts, is_corrupt, .. }: &LocatedBlock| {
        let each = |text: fn(&Host) -> String| hosts.iter().map(text).collect::<Vec<_>>();
        json!({
            "cachedHosts": [],
            "corrupt": is_corrupt,
            "hosts": each(|host| host.name.clone()),
            "length": block.length,
            "names": each(Host::address),
            "offset": offset,
            "storageTypes": Vec::from_iter(hosts.iter().map(|host| host.storage_type)),
            "topologyPaths": each(|host| format!("{}/{}", host.rack, host.address())),
        })
    };
    single("BlockLocations", &Single("BlockLocation", &List(&file.blocks, &location)))
}

/// GET_BLOCK_LOCATIONS.
pub(crate) fn located_blocks(file: &LocatedFile<'_>) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Blocks<'a> {
        file_length: u64,
        is_last_block_complete: bool,
        is_under_construction: bool,
        last_located_block: Option<Value>,
        located_blocks: List<'a>,
    }
    let located = |LocatedBlock { offset, block, hosts, is_corrupt, token }: &LocatedBlock| {
        json!({
            "block": {
                "blockId": block.id.cast_signed(),
                "blockPoolId": file.pool,
                "generationStamp": block.generation_stamp,
                "numBytes": block.length,
            },
            "blockToken": {"urlString": token},
            "cachedLocations": [],
            "isCorrupt": is_corrupt,
            "locations": hosts.iter().map(datanode).collect::<Vec<_>>(),
            "startOffset": offset,
            "storageTypes": Vec::from_iter(hosts.iter().map(|host| host.storage_type)),
        })
    };
    let blocks = Blocks {
        file_length: file.length,
        is_last_block_complete: file.is_last_block_complete,
        is_under_construction: file.under_construction,
        last_located_block: file.last.as_ref().map(located),
        located_blocks: List(&file.blocks, &located),
    };
    single("LocatedBlocks", &blocks)
}

/// Clients use only the addresses. `hdfs dfsadmin -report` shows the state of DataNodes.
fn datanode(host: &Host) -> Value {
    json!({
        "adminState": "NORMAL",
        "blockPoolUsed": 0, "cacheCapacity": 0, "cacheUsed": 0, "capacity": 0,
        "dfsUsed": 0,
        "hostName": host.name,
        "infoPort": host.http_port,
        "infoSecurePort": host.https_port,
        "ipAddr": host.ip,
        "ipcPort": host.rpc_port,
        "lastUpdate": 0,
        "name": host.address(),
        "networkLocation": host.rack,
        "remaining": 0,
        "storageID": host.uuid,
        "xceiverCount": 0,
        "xferPort": host.data_port,
    })
}
