//! The blocks and the bandwidth that the Balancer gets.

use metafs_namespace::command::BlockOp;
use metafs_rpc::proto::hdfs::namenode::{GetBlocksRequestProto, GetBlocksResponseProto};
use metafs_rpc::proto::hdfs::{SetBalancerBandwidthRequestProto, SetTimesRequestProto};

use super::*;

pub(super) const NAMENODE: &str = "org.apache.hadoop.hdfs.server.protocol.NamenodeProtocol";

#[test]
fn the_balancer_gets_cold_blocks_first_and_none_in_safe_mode() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let [cold, ..] =
        ["/cold", "/a", "/b", "/c"].map(|path| write_file(&server, &mut datanode, path, 5));
    let mut client = Client::new(&server, "hdfs");
    let times = SetTimesRequestProto { src: "/cold".into(), mtime: 1, atime: 1 };
    client.call("setTimes", &times).message::<()>();
    let mut get = |uuid: &str, size| {
        let request = GetBlocksRequestProto {
            datanode: DatanodeIdProto { datanode_uuid: uuid.into(), ..Default::default() },
            size,
            min_block_size: Some(0),
            time_interval: Some(3_600_000),
            storage_type: None,
        };
        client.call_protocol(NAMENODE, "getBlocks", &request)
    };
    for (size, count) in [(1, 1), (6, 2), (100, 4)] {
        let found = get("uuid-a", size).message::<GetBlocksResponseProto>().blocks.blocks;
        assert_eq!((found[0].block.block_id, found.len()), (cold.block_id, count));
    }
    assert_eq!(get("uuid-a", 0).exception().0, "IllegalArgumentException");
    assert_eq!(get("unknown", 1).exception().0, "HadoopIllegalArgumentException");
    server.backend.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
    assert_eq!(get("uuid-a", 1).exception().0, "SafeModeException");
}

#[test]
fn the_bandwidth_is_at_most_a_tebibyte() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let mut set = |bandwidth| {
        client.call("setBalancerBandwidth", &SetBalancerBandwidthRequestProto { bandwidth })
    };
    set(1 << 40).message::<()>();
    assert!(set((1 << 40) + 1).exception().1.contains("maximum limit"));
}
