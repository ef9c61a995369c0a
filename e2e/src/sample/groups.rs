//! Writes erasure coding policies, and striped files on simulated DataNodes.

use anyhow::{Context as _, ensure};
use metafs_namespace::striping::Striping;
use metafs_rpc::proto::hdfs::{
    AddBlockRequestProto, AddBlockResponseProto, AddErasureCodingPoliciesRequestProto, BlockProto,
    CompleteRequestProto, CompleteResponseProto, CreateRequestProto, CreateResponseProto,
    EcSchemaOptionEntryProto, EcSchemaProto, EnableErasureCodingPolicyRequestProto,
    ErasureCodingPolicyProto, ExtendedBlockProto, SetErasureCodingPolicyRequestProto,
};

use super::content::HOLDER;
use crate::cluster::SUPERUSER;
use crate::rpc::create_request;
use crate::server::Server;
use crate::simulated_datanode::Reporter;
use crate::{sessions, webhdfs};

/// The policy of all groups in samples.
const POLICY: &str = "XOR-2-1-1k";
const STRIPING: Striping = Striping { policy: 64, data: 2, parity: 1, cell: 1024 };

const BLOCK_SIZE: u64 = 4096;

/// Adds and enables the policy, and creates a directory that has it.
pub(super) async fn create_directory(server: &Server, path: &str) -> anyhow::Result<()> {
    let mut client = sessions::Client::new(&[server.rpc_address()]);
    let schema = Some(EcSchemaProto {
        codec_name: "xor".into(),
        data_units: STRIPING.data.into(),
        parity_units: STRIPING.parity.into(),
        options: vec![EcSchemaOptionEntryProto { key: "use".into(), value: "sample".into() }],
    });
    let policy = ErasureCodingPolicyProto {
        name: Some(POLICY.into()),
        schema,
        cell_size: Some(STRIPING.cell),
        id: STRIPING.policy.into(),
        state: None,
    };
    let add = AddErasureCodingPoliciesRequestProto { ec_policies: vec![policy] };
    let () = client.call_active("addErasureCodingPolicies", &add).await?;
    let enable = EnableErasureCodingPolicyRequestProto { ec_policy_name: POLICY.into() };
    let () = client.call_active("enableErasureCodingPolicy", &enable).await?;
    create_with_policy(server, path, POLICY).await
}

async fn create_with_policy(server: &Server, path: &str, policy: &str) -> anyhow::Result<()> {
    webhdfs::Client::of(server.webhdfs_address(), SUPERUSER).mkdirs(path).await?;
    let set = SetErasureCodingPolicyRequestProto {
        src: path.into(),
        ec_policy_name: Some(policy.into()),
    };
    sessions::Client::new(&[server.rpc_address()]).call_active("setErasureCodingPolicy", &set).await
}

/// Writes an empty, a closed and an open file, and one that only a snapshot keeps.
pub(super) async fn write(server: &Server, top: &str) -> anyhow::Result<()> {
    create_directory(server, top).await?;
    create_with_policy(server, &format!("{top}/replicated"), "replication").await?;
    let (heir, full) = (format!("{top}/heir"), STRIPING.capacity(BLOCK_SIZE));
    write_file(server, format!("{heir}/empty"), &[]).await?;
    write_file(server, format!("{heir}/closed"), &[full, 700]).await?;
    write_file(server, format!("{heir}/open"), &[full, 0]).await?;
    write_file(server, format!("{heir}/held"), &[3000]).await?;
    let mut client = webhdfs::Client::of(server.webhdfs_address(), SUPERUSER);
    for op in ["op=ALLOWSNAPSHOT", "op=CREATESNAPSHOT&snapshotname=first"] {
        client.call("PUT", &heir, op, b"").await?;
    }
    ensure!(client.delete(&format!("{heir}/held")).await?, "{heir}/held was not deleted");
    Ok(())
}

/// A group with the length 0 stays open.
async fn write_file(server: &Server, src: String, lengths: &[u64]) -> anyhow::Result<()> {
    let mut client = sessions::Client::new(&[server.rpc_address()]);
    let create = CreateRequestProto {
        src,
        block_size: BLOCK_SIZE,
        ec_policy_name: Some(POLICY.into()),
        ..create_request(HOLDER)
    };
    let CreateResponseProto { fs } = client.call_active("create", &create).await?;
    let file_id = fs.context("create returned no status")?.file_id;
    let CreateRequestProto { src, client_name, .. } = create;
    let mut add = AddBlockRequestProto { src, client_name, file_id, ..Default::default() };
    report(server, &[]).await?;
    for &length in lengths {
        let AddBlockResponseProto { block } = client.call_active("addBlock", &add).await?;
        if length == 0 {
            return Ok(());
        }
        let (block_id, gen_stamp, num_bytes) =
            (block.b.block_id, block.b.generation_stamp, Some(length));
        add.previous = Some(ExtendedBlockProto { num_bytes, ..block.b });
        report(server, &[BlockProto { block_id, gen_stamp, num_bytes }]).await?;
    }
    let AddBlockRequestProto { src, client_name, previous: last, .. } = add;
    let complete = CompleteRequestProto { src, client_name, last, file_id };
    let CompleteResponseProto { result } = client.call_active("complete", &complete).await?;
    ensure!(result, "{} is not closed", complete.src);
    Ok(())
}

/// Registers a DataNode for each data index, with its blocks of these groups. None has the parity,
/// so each pipeline has a hole.
pub(super) async fn report(server: &Server, groups: &[BlockProto]) -> anyhow::Result<()> {
    for index in 0..STRIPING.data {
        let internal = |group: &BlockProto| BlockProto {
            block_id: group.block_id + u64::from(index),
            gen_stamp: group.gen_stamp,
            num_bytes: Some(STRIPING.internal_length(group.num_bytes(), index)),
        };
        let blocks = groups.iter().map(internal).filter(|block| block.num_bytes() > 0).collect();
        Reporter::register(index.into(), server.rpc_address()).await?.report(blocks).await?;
    }
    Ok(())
}
