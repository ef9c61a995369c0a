//! Inline files, which clients read as blocks from the server.

use std::io::Read as _;

use metafs_frontend::{Role, Security};
use metafs_hadoop_client::checksum::{block_md5, chunk_crcs, crc32c};
use metafs_memory_backend::MemoryBackend;
use metafs_namespace::command::{CreateOptions, IfExists, RenameMode};
use metafs_namespace::{Format, Mutation, Op, Settings};
use metafs_ports::Capacity;
use metafs_rpc::proto::hdfs::{
    BaseHeaderProto, BlockChecksumOptionsProto, BlockChecksumTypeProto, BlockOpResponseProto,
    ClientOperationHeaderProto, ClientReadStatusProto, GetBlockLocationsRequestProto,
    GetBlockLocationsResponseProto, GetFileInfoResponseProto, GetListingRequestProto,
    GetListingResponseProto, GetLocatedFileInfoRequestProto, LocatedBlockProto,
    OpBlockChecksumProto, OpReadBlockProto, PacketHeaderProto, Status,
};
use prost::Message;

use super::common::{Client, Server, limits, start, start_backend};

/// Starts a server that has a cluster key, and believes every client.
pub fn start_with_key() -> Server {
    let capacity = Capacity { connections: 10, memory: 64 << 20 };
    let server = start_backend(MemoryBackend::secure(Security::default()), limits(), capacity, 2);
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    server
}

pub fn mutate(server: &Server, mutation: Mutation) {
    server.backend.apply(Op::Client(Settings::default().caller("hdfs"), mutation)).unwrap();
}

/// Creates `/f`, which only the superuser may read, and returns its content.
pub fn put(server: &Server, length: usize, block_size: u64) -> Vec<u8> {
    let content: Vec<u8> = (0..length).map(|index| (index % 251) as u8).collect();
    let options = CreateOptions {
        permission: 0o600,
        unmasked: None,
        if_exists: IfExists::Overwrite,
        create_parent: true,
        replication: 3,
        block_size,
    };
    mutate(
        server,
        Mutation::PutFile { path: "/f".into(), options, content: content.clone().into() },
    );
    content
}

/// Renames `/f`, and puts another file in its place.
pub fn rotate(server: &Server) {
    let mode = RenameMode::NoReplace;
    mutate(server, Mutation::Rename { src: "/f".into(), dst: "/old".into(), mode });
    put(server, 5, 1024);
}

pub fn blocks(server: &Server, offset: u64, length: u64) -> Vec<LocatedBlockProto> {
    let request = GetBlockLocationsRequestProto { src: "/f".into(), offset, length };
    let response = Client::new(server, "hdfs").call("getBlockLocations", &request);
    response.message::<GetBlockLocationsResponseProto>().locations.unwrap().blocks
}

/// A client of the data transfer protocol.
pub struct Reader(Client);

impl Reader {
    pub fn new(server: &Server) -> Self {
        Self(Client::connect(server))
    }

    fn take(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        self.0.stream.read_exact(&mut bytes).unwrap();
        bytes
    }

    fn number(&mut self, length: usize) -> usize {
        self.take(length).iter().fold(0, |number, byte| number << 8 | usize::from(*byte))
    }

    fn request(&mut self, op: u8, request: &impl Message) -> BlockOpResponseProto {
        self.0.send(&[vec![0, 28, op], request.encode_length_delimited_to_vec()].concat());
        let length = self.number(1);
        Message::decode(&self.take(length)[..]).unwrap()
    }

    /// Returns the bytes of all packets.
    pub fn read(
        &mut self,
        block: &LocatedBlockProto,
        offset: u64,
        len: u64,
    ) -> Result<Vec<u8>, Status> {
        let header =
            ClientOperationHeaderProto { base_header: header(block), client_name: "c".into() };
        let response =
            self.request(81, &OpReadBlockProto { header, offset, len, ..Default::default() });
        let start = response.read_op_checksum_info.ok_or(response.status())?.chunk_offset;
        let mut all = Vec::new();
        loop {
            let (length, header_length) = (self.number(4), self.number(2));
            let header = PacketHeaderProto::decode(&self.take(header_length)[..]).unwrap();
            assert_eq!(header.offset_in_block as u64, start + all.len() as u64);
            let crcs = self.take(length - 4 - header.data_len as usize);
            let data = self.take(header.data_len as usize);
            assert_eq!(crcs, chunk_crcs(&data));
            all.extend(data);
            if header.last_packet_in_block {
                let status = ClientReadStatusProto { status: Status::ChecksumOk.into() };
                self.0.send(&status.encode_length_delimited_to_vec());
                return Ok(all);
            }
        }
    }
}

fn header(block: &LocatedBlockProto) -> BaseHeaderProto {
    let token = Some(block.block_token.clone());
    BaseHeaderProto { block: block.b.clone(), token, trace_info: None }
}

#[test]
fn one_connection_reads_whole_chunks_also_after_a_failover() {
    let server = start();
    let content = put(&server, 60_000, 1 << 20);
    let block = &blocks(&server, 0, u64::MAX)[0];
    let datanode = &block.locs[0].id;
    assert_eq!(format!("{}:{}", datanode.ip_addr, datanode.xfer_port), server.addr.to_string());
    server.backend.set_state(Role::Standby);
    let mut reader = Reader::new(&server);
    assert_eq!(reader.read(block, 0, 60_000).unwrap(), content);
    assert_eq!(reader.read(block, 600, 500).unwrap(), content[512..1536]);
    assert_eq!(reader.read(block, 59_999, 1).unwrap(), content[59_904..]);
    for (offset, length) in [(0, 60_001), (60_001, 0), (u64::MAX, 2)] {
        assert_eq!(Reader::new(&server).read(block, offset, length), Err(Status::Error));
    }
}

#[test]
fn blocks_and_their_checksums_follow_the_block_size() {
    let server = start();
    let content = put(&server, 2500, 1024);
    let offsets = |offset, length| -> Vec<u64> {
        blocks(&server, offset, length).iter().map(|block| block.offset).collect()
    };
    assert_eq!(offsets(0, u64::MAX), [0, 1024, 2048]);
    assert_eq!(offsets(1023, 2), [0, 1024]);
    assert!(offsets(2500, 9).is_empty());
    let mut header = header(&blocks(&server, 1024, 1)[0]);
    header.block.num_bytes = Some(700);
    let part = &content[1024..1724];
    for (kind, expected) in [
        (BlockChecksumTypeProto::Md5crc, block_md5(part).to_vec()),
        (BlockChecksumTypeProto::CompositeCrc, crc32c(part).to_be_bytes().to_vec()),
    ] {
        let options = BlockChecksumOptionsProto {
            block_checksum_type: Some(kind.into()),
            stripe_length: None,
        };
        let request =
            OpBlockChecksumProto { header: header.clone(), block_checksum_options: Some(options) };
        let checksum = Reader::new(&server).request(85, &request).checksum_response.unwrap();
        assert_eq!((checksum.crc_per_block, checksum.block_checksum), (2, expected));
    }
    for block_size in [1, u64::MAX, u64::MAX - 511] {
        put(&server, 2500, block_size);
        assert_eq!(offsets(0, u64::MAX), [0]);
    }
}

#[test]
fn a_user_without_permission_gets_locations_but_cannot_read() {
    let server = start();
    put(&server, 9, 512);
    let mut client = Client::new(&server, "mallory");
    let info = |token| GetLocatedFileInfoRequestProto {
        src: Some("/f".into()),
        need_block_token: Some(token),
    };
    assert_eq!(
        client.call("getLocatedFileInfo", &info(true)).exception().0,
        "AccessControlException"
    );
    let status: GetFileInfoResponseProto =
        client.call("getLocatedFileInfo", &info(false)).message();
    let list =
        GetListingRequestProto { src: "/".into(), need_location: true, ..Default::default() };
    let listing: GetListingResponseProto = client.call("getListing", &list).message();
    let mut forged = blocks(&server, 0, 9).remove(0);
    *forged.block_token.password.last_mut().unwrap() ^= 1;
    let statuses = [status.fs.unwrap(), listing.dir_list.unwrap().partial_listing.remove(0)];
    let [first, second] = statuses.map(|status| status.locations.unwrap().blocks.remove(0));
    for block in [first, second, forged] {
        assert_eq!(Reader::new(&server).read(&block, 0, 9), Err(Status::ErrorAccessToken));
    }
}

#[test]
fn reads_of_truncated_files_fail() {
    let server = start();
    put(&server, 2000, 1024);
    let old = blocks(&server, 0, 2000);
    mutate(&server, Mutation::Truncate { path: "/f".into(), length: 5 });
    assert_eq!(Reader::new(&server).read(&old[1], 0, 1), Err(Status::Error));
}

#[test]
fn a_reader_of_a_truncated_file_gets_the_remaining_bytes() {
    let server = start_with_key();
    let content = put(&server, 2000, 1024);
    let block = blocks(&server, 0, 2000).remove(1);
    mutate(&server, Mutation::Truncate { path: "/f".into(), length: 1500 });
    rotate(&server);
    for server in [&server, &server.restarted()] {
        assert_eq!(Reader::new(server).read(&block, 0, 476).unwrap(), content[1024..1500]);
        assert_eq!(Reader::new(server).read(&block, 0, 477), Err(Status::Error));
    }
}

#[test]
fn a_shorter_file_with_the_same_inode_id_does_not_pass_for_a_truncated_one() {
    let [lost, server] = [(); 2].map(|()| start_with_key());
    put(&lost, 2000, 1024);
    mutate(&lost, Mutation::SetTimes { path: "/f".into(), mtime: None, atime: Some(7) });
    let block = blocks(&lost, 0, 2000).remove(0);
    put(&server, 5, 1024);
    assert_eq!(blocks(&server, 0, 5)[0].b.block_id, block.b.block_id);
    assert_eq!(Reader::new(&server).read(&block, 0, 5), Err(Status::Error));
}

#[test]
fn a_reader_gets_the_old_content_of_a_replaced_file() {
    let server = start();
    let content = put(&server, 2000, 1024);
    let mut old = blocks(&server, 0, 2000).remove(1);
    put(&server, 5, 1024);
    assert_eq!(Reader::new(&server).read(&blocks(&server, 0, 5)[0], 0, 5).unwrap().len(), 5);
    assert_eq!(Reader::new(&server).read(&old, 0, 976).unwrap(), content[1024..]);
    *old.block_token.password.last_mut().unwrap() ^= 1;
    assert_eq!(Reader::new(&server).read(&old, 0, 1), Err(Status::Error));
}

#[test]
fn a_reader_stays_with_its_renamed_file_when_the_server_restarts() {
    let server = start_with_key();
    let content = put(&server, 2000, 1 << 20);
    let block = blocks(&server, 0, 2000).remove(0);
    rotate(&server);
    assert_eq!(Reader::new(&server.restarted()).read(&block, 0, 2000), Ok(content));
}

#[test]
fn a_reader_with_a_refused_token_is_not_sent_to_another_file() {
    let server = start();
    put(&server, 2000, 1024);
    let mut block = blocks(&server, 0, 2000).remove(0);
    rotate(&server);
    // Without a cluster key, each start has another key.
    assert_eq!(Reader::new(&server.restarted()).read(&block, 0, 1), Err(Status::Error));
    *block.block_token.password.last_mut().unwrap() ^= 1;
    assert_eq!(Reader::new(&server).read(&block, 0, 1), Err(Status::Error));
    // This is the length of the tokens of metafs 0.2.0.
    block.block_token.password.truncate(64);
    assert_eq!(Reader::new(&server).read(&block, 0, 1), Err(Status::Error));
}

#[test]
fn a_token_gives_only_the_bytes_that_were_located() {
    let server = start_with_key();
    let content = put(&server, 2000, 1024);
    let old = blocks(&server, 0, 2000);
    mutate(&server, Mutation::Truncate { path: "/f".into(), length: 1500 });
    let (path, holder) = (String::from("/f"), String::from("c"));
    mutate(
        &server,
        Mutation::Append { path: path.clone(), holder: holder.clone(), create: None, host: None },
    );
    let inode = metafs_namespace::inode::ROOT + 1;
    mutate(&server, Mutation::Complete { path, inode, holder, content: vec![0; 900].into() });
    let new = blocks(&server, 0, 2400);
    // The server retains both versions. After a restart, it has only the new one.
    assert_eq!(Reader::new(&server).read(&old[1], 0, 976).unwrap(), content[1024..]);
    assert_eq!(Reader::new(&server).read(&new[1], 0, 1024).unwrap()[476..], [0; 548]);
    let server = server.restarted();
    blocks(&server, 0, 2400);
    assert_eq!(Reader::new(&server).read(&old[0], 0, 1024).unwrap(), content[..1024]);
    assert_eq!(Reader::new(&server).read(&old[1], 0, 976).map(drop), Err(Status::Error));
}

#[test]
fn opening_a_file_records_the_access_if_access_times_are_on() {
    let server = start();
    put(&server, 9, 512);
    blocks(&server, 0, 9);
    assert_eq!(server.backend.take_access(), None);
    let settings =
        Settings { generation: 9, access_time_precision_ms: Some(1), ..Settings::default() };
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    blocks(&server, 0, 9);
    assert_eq!(server.backend.take_access().as_deref(), Some("/f"));
}

#[test]
fn writes_are_rejected_and_long_requests_close_the_connection() {
    let server = start();
    assert_eq!(Reader::new(&server).request(80, &()).status(), Status::ErrorUnsupported);
    let mut client = Client::connect(&server);
    client.send(&[0, 28, 81, 0xff, 0xff, 0xff, 0x7f]);
    assert_eq!(client.stream.read(&mut [0]).unwrap(), 0);
}
