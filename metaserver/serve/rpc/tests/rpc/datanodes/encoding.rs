//! The responses that are encoded directly, compared with those from generated messages.

use metafs_rpc::proto::hdfs::{HdfsFileStatusProto, MkdirsRequestProto};

use super::*;

/// Removes what differs between two calls: times, and the order of replicas.
pub(super) fn comparable(mut file: LocatedBlocksProto) -> LocatedBlocksProto {
    for block in file.blocks.iter_mut().chain(&mut file.last_block) {
        for (datanode, storage) in block.locs.iter_mut().zip(&block.storage_ids) {
            assert!(storage.ends_with(&datanode.id.datanode_uuid));
            (datanode.last_update, datanode.last_block_report_time) = (None, None);
        }
        block.locs.sort_by_key(|datanode| datanode.id.datanode_uuid.clone());
        block.storage_ids.sort();
    }
    file
}

#[test]
fn listings_and_block_locations_equal_the_located_status() {
    let server = start();
    let mut datanodes = ["a", "b"].map(|name| Datanode::start(&server, name));
    for (blocks, is_closed) in
        [(0, true), (1, true), (2, false), (8, true), (9, true), (120, false)]
    {
        let (mut writer, mut last) = (Writer::create(&server, &format!("/{blocks}")), None);
        for _ in 0..blocks {
            let block = last.insert(written(&writer.add_block(last.as_ref()), BLOCK_SIZE));
            datanodes.iter_mut().for_each(|datanode| datanode.has_received(block));
        }
        assert!(!is_closed || writer.complete(last.as_ref()));
    }
    let mut client = Client::new(&server, "hdfs");
    let request =
        GetListingRequestProto { src: "/".into(), need_location: true, ..Default::default() };
    let page =
        client.call("getListing", &request).message::<GetListingResponseProto>().dir_list.unwrap();
    assert_eq!((page.partial_listing.len(), page.remaining_entries), (6, 0));
    for mut listed in page.partial_listing {
        let path = format!("/{}", String::from_utf8_lossy(&listed.path));
        let request =
            GetLocatedFileInfoRequestProto { src: Some(path.clone()), need_block_token: None };
        let mut status = client
            .call("getLocatedFileInfo", &request)
            .message::<GetFileInfoResponseProto>()
            .fs
            .unwrap();
        let expected = comparable(*status.locations.take().unwrap());
        assert_eq!(format!("/{}", expected.blocks.len()), path);
        assert_eq!(comparable(*listed.locations.take().unwrap()), expected);
        assert_eq!(comparable(locations(&mut client, &path, 0, 1 << 40)), expected);
        assert_eq!(HdfsFileStatusProto { path: Vec::new(), ..listed }, status);
    }
}

#[test]
fn directories_have_the_same_pages_with_and_without_locations() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    for number in 1000..3100 {
        client
            .call("mkdirs", &MkdirsRequestProto { src: format!("/{number}"), ..Default::default() })
            .message::<()>();
    }
    for after in ["", "1999", "2098", "2099", "2765", "3099"] {
        let [plain, located] = [false, true].map(|need_location| {
            let request = GetListingRequestProto {
                src: "/".into(),
                start_after: after.into(),
                need_location,
            };
            client
                .call("getListing", &request)
                .message::<GetListingResponseProto>()
                .dir_list
                .unwrap()
        });
        assert!(plain.partial_listing == located.partial_listing, "{after}");
        let exact_up_to = if after.is_empty() { u32::MAX } else { 1 };
        assert_eq!(plain.remaining_entries, located.remaining_entries.min(exact_up_to), "{after}");
    }
}
