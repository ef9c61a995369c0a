//! The calls of Hadoop RPC. A method of another protocol than ClientProtocol is `Protocol.method`.

use metafs_rpc::proto::common::CancelDelegationTokenRequestProto;
use metafs_rpc::proto::hdfs::*;
use prost::Message;

use crate::call::{Call, Request};
use crate::client::token_message;
use crate::server::{DATANODE, STORAGE, USER};
use crate::tree::Place::{self, *};
use crate::tree::{BLOCK_SIZE, HOLDER, Tree};

/// Methods whose request has only a path, or nothing that matters: names, places and error.
#[rustfmt::skip]
const SIMPLE: &[(&str, &[Place], Option<&str>)] = &[
    ("getFileInfo getFileLinkInfo getEnclosingRoot getAclStatus getXAttrs listXAttrs checkAccess \
      getStoragePolicy getEZForPath getErasureCodingPolicy", &[Bottom, Frozen], None),
    ("getContentSummary getQuotaUsage", Place::DIRECTORIES, None),
    ("getListing", Place::LISTINGS, None),
    ("isFileClosed getPreferredBlockSize truncate", Place::FILES, None),
    ("setTimes removeDefaultAcl removeAcl unsetStoragePolicy satisfyStoragePolicy",
        Place::TREES, None),
    ("createSnapshot getSnapshotListing", &[Root], None),
    ("getLinkTarget", &[Inline], Some("not a symbolic link")),
    ("unsetErasureCodingPolicy", &[Bottom], None),
    ("getServerDefaults getFsStats getFsReplicatedBlockStats getFsECBlockGroupStats msync \
      getHAServiceState upgradeStatus getSlowDatanodeReport getDataEncryptionKey \
      getStoragePolicies getSnapshottableDirListing listCachePools listCacheDirectives \
      getErasureCodingPolicies getErasureCodingCodecs NamenodeProtocol.versionRequest \
      HAServiceProtocol.getServiceStatus ProtocolMetaInfoPB.getProtocolVersions \
      ProtocolMetaInfoPB.getProtocolSignature", &[Slash], None),
    ("createSymlink addCacheDirective modifyCacheDirective removeCacheDirective",
        &[Bottom], Some("not supported")),
    ("listOpenFiles listCorruptFileBlocks getDatanodeReport getDatanodeStorageReport saveNamespace \
      rollEdits restoreFailedStorage refreshNodes finalizeUpgrade rollingUpgrade metaSave \
      setBalancerBandwidth getCurrentEditLogTxid getEditsFromTxid allowSnapshot disallowSnapshot \
      addCachePool modifyCachePool removeCachePool listEncryptionZones createEncryptionZone \
      reencryptEncryptionZone listReencryptionStatus addErasureCodingPolicies \
      removeErasureCodingPolicy enableErasureCodingPolicy disableErasureCodingPolicy \
      getECTopologyResultForPolicies NamenodeProtocol.getBlocks NamenodeProtocol.getBlockKeys \
      NamenodeProtocol.isUpgradeFinalized NamenodeProtocol.isRollingUpgrade \
      HAServiceProtocol.monitorHealth HAServiceProtocol.transitionToActive \
      HAServiceProtocol.transitionToStandby HAServiceProtocol.transitionToObserver \
      RefreshUserMappingsProtocol.refreshUserToGroupsMappings \
      RefreshUserMappingsProtocol.refreshSuperUserGroupsConfiguration \
      RefreshAuthorizationPolicyProtocol.refreshServiceAcl \
      RefreshCallQueueProtocol.refreshCallQueue ReconfigurationProtocol.startReconfiguration \
      ReconfigurationProtocol.listReconfigurableProperties \
      ReconfigurationProtocol.getReconfigurationStatus setQuota", &[Bottom], Some("Superuser")),
    ("DatanodeProtocol.versionRequest DatanodeProtocol.registerDatanode \
      DatanodeProtocol.sendHeartbeat DatanodeProtocol.blockReport DatanodeProtocol.cacheReport \
      DatanodeProtocol.blockReceivedAndDeleted DatanodeProtocol.errorReport \
      DatanodeProtocol.reportBadBlocks DatanodeProtocol.commitBlockSynchronization \
      DatanodeLifelineProtocol.sendLifeline", &[Slash], Some("port for DataNodes")),
];

pub fn name_of(protocol: &str, method: &str) -> String {
    match protocol.rsplit('.').next().unwrap() {
        "ClientProtocol" => method.to_owned(),
        short => format!("{short}.{method}"),
    }
}

struct Calls<'a> {
    tree: &'a Tree,
    all: Vec<Call>,
}

impl Calls<'_> {
    fn add<M: Message>(&mut self, names: &str, places: &[Place], request: impl Fn(String) -> M) {
        self.expect(None, names, places, request);
    }

    fn expect<M: Message>(
        &mut self,
        fails_with: Option<&'static str>,
        names: &str,
        places: &[Place],
        request: impl Fn(String) -> M,
    ) {
        for name in names.split(' ') {
            let known = metafs_rpc::methods().find(|(protocol, method)| {
                name.ends_with(method) && name_of(protocol, method) == name
            });
            let (protocol, method) = known.expect(name);
            for &place in places {
                let message = request(self.tree.path(place)).encode_to_vec();
                let request = Request::Rpc { protocol, method, message };
                self.all.push(Call { name: name.into(), place, request, fails_with });
            }
        }
    }
}

pub fn calls(tree: &Tree) -> Vec<Call> {
    let mut calls = Calls { tree, all: Vec::new() };
    for &(names, places, fails_with) in SIMPLE {
        // A string is encoded as a message with one field.
        calls.expect(fails_with, names, places, |path| path);
    }
    for add in [reads, changes, writers, attributes, snapshots, cluster] {
        add(&mut calls);
    }
    calls.all
}

fn reads(calls: &mut Calls<'_>) {
    calls.add("getLocatedFileInfo", Place::FILES, |src| GetLocatedFileInfoRequestProto {
        src: Some(src),
        need_block_token: Some(true),
    });
    calls.add("getBlockLocations", Place::FILES, |src| GetBlockLocationsRequestProto {
        src,
        offset: 0,
        length: 1 << 40,
    });
    calls.add("getListing", Place::LISTINGS, |src| GetListingRequestProto {
        src,
        need_location: true,
        ..Default::default()
    });
    calls.add("getBatchedListing", Place::LISTINGS, |path| GetBatchedListingRequestProto {
        paths: vec![path; 3],
        need_location: true,
        ..Default::default()
    });
}

fn changes(calls: &mut Calls<'_>) {
    let (tree, mode) = (calls.tree, || FsPermissionProto { perm: 0o750 });
    calls.add("mkdirs", &[New, NewChain], |src| MkdirsRequestProto {
        src,
        masked: mode(),
        create_parent: true,
        unmasked: None,
    });
    calls.add("rename", &[Blocks], |src| RenameRequestProto { src, dst: tree.path(New) });
    calls.add("rename2", Place::TREES, |src| Rename2RequestProto {
        src,
        dst: "/r/moved".into(),
        overwrite_dest: false,
        move_to_trash: Some(true),
    });
    calls.add("delete", &[Top, Bottom, Blocks], |src| DeleteRequestProto { src, recursive: true });
    calls.add("concat", &[Inline], |trg| ConcatRequestProto { trg, srcs: vec![tree.path(Recent)] });
    calls.add("setReplication", Place::FILES, |src| SetReplicationRequestProto {
        src,
        replication: 2,
    });
    calls.add("setPermission", Place::TREES, |src| SetPermissionRequestProto {
        src,
        permission: mode(),
    });
    calls.add("setOwner", Place::TREES, |src| SetOwnerRequestProto {
        src,
        username: None,
        groupname: Some(USER.into()),
    });
    calls.add("setStoragePolicy", Place::TREES, |src| SetStoragePolicyRequestProto {
        src,
        policy_name: "ALL_SSD".into(),
    });
    calls.add("setErasureCodingPolicy", &[Bottom], |src| SetErasureCodingPolicyRequestProto {
        src,
        ec_policy_name: Some("replication".into()),
    });
}

fn writers(calls: &mut Calls<'_>) {
    let (tree, holder) = (calls.tree, || HOLDER.to_owned());
    let file_id = Some(tree.writing);
    let block = || ExtendedBlockProto {
        pool_id: String::new(),
        block_id: tree.block.id,
        generation_stamp: tree.block.generation_stamp,
        num_bytes: Some(BLOCK_SIZE),
    };
    calls.add("create", &[New, NewChain, Blocks], |src| CreateRequestProto {
        src,
        client_name: holder(),
        create_flag: 3,
        create_parent: true,
        replication: 1,
        block_size: BLOCK_SIZE,
        ..Default::default()
    });
    calls.add("append", &[Blocks], |src| AppendRequestProto {
        src,
        client_name: holder(),
        flag: None,
    });
    calls.add("addBlock", &[Open], |src| AddBlockRequestProto {
        src,
        client_name: holder(),
        file_id: Some(tree.open),
        ..Default::default()
    });
    calls.add("complete", &[Writing], |src| CompleteRequestProto {
        src,
        client_name: holder(),
        last: Some(block()),
        file_id,
    });
    // After `complete`, because the server remembers an abandoned block outside of its rows.
    calls.add("abandonBlock", &[Writing], |src| AbandonBlockRequestProto {
        b: block(),
        src,
        holder: holder(),
        file_id,
    });
    calls.add("fsync", &[Writing], |src| FsyncRequestProto {
        src,
        client: holder(),
        last_block_length: Some(1),
        file_id,
    });
    calls.add("renewLease", &[Slash], |_| holder());
    calls.add("recoverLease", &[Open, Writing], |src| RecoverLeaseRequestProto {
        src,
        client_name: "other".into(),
    });
    calls.add("updateBlockForPipeline", &[Writing], |_| UpdateBlockForPipelineRequestProto {
        block: block(),
        client_name: holder(),
    });
    calls.add("updatePipeline", &[Writing], |_| UpdatePipelineRequestProto {
        client_name: holder(),
        old_block: block(),
        new_block: ExtendedBlockProto { generation_stamp: tree.next_stamp, ..block() },
        new_nodes: vec![DatanodeIdProto { datanode_uuid: DATANODE.into(), ..Default::default() }],
        storage_ids: vec![STORAGE.into()],
    });
    calls.add("getAdditionalDatanode", &[Writing], |src| GetAdditionalDatanodeRequestProto {
        src,
        blk: block(),
        num_additional_nodes: 1,
        client_name: holder(),
        file_id,
        ..Default::default()
    });
    calls.add("reportBadBlocks", &[Writing], |_| ReportBadBlocksRequestProto {
        blocks: vec![LocatedBlockProto { b: block(), ..Default::default() }],
    });
}

fn attributes(calls: &mut Calls<'_>) {
    use acl_entry_proto::AclEntryTypeProto::{Group, Other, User};

    let entries = [User, Group, Other].map(|kind| AclEntryProto {
        r#type: kind.into(),
        permissions: 7,
        ..Default::default()
    });
    calls.add("setAcl modifyAclEntries", Place::TREES, |src| SetAclRequestProto {
        src,
        acl_spec: entries.to_vec(),
    });
    calls.add("removeAclEntries", Place::TREES, |src| RemoveAclEntriesRequestProto {
        src,
        acl_spec: vec![AclEntryProto { name: Some("joe".into()), ..Default::default() }],
    });
    calls.add("setXAttr removeXAttr", &[Bottom], |src| SetXAttrRequestProto {
        src,
        x_attr: Some(XAttrProto { name: "a0".into(), ..Default::default() }),
        flag: Some(3),
    });
}

fn snapshots(calls: &mut Calls<'_>) {
    calls.add("renameSnapshot", &[Root], |snapshot_root| RenameSnapshotRequestProto {
        snapshot_root,
        snapshot_old_name: "first".into(),
        snapshot_new_name: "new".into(),
    });
    for name in ["first", "last"] {
        calls.add("deleteSnapshot", &[Root], |snapshot_root| DeleteSnapshotRequestProto {
            snapshot_root,
            snapshot_name: name.into(),
        });
    }
    for to in ["last", ""] {
        let names = "getSnapshotDiffReport getSnapshotDiffReportListing";
        calls.add(names, &[Root, Bottom], |snapshot_root| GetSnapshotDiffReportRequestProto {
            snapshot_root,
            from_snapshot: "first".into(),
            to_snapshot: to.into(),
        });
    }
}

fn cluster(calls: &mut Calls<'_>) {
    let token = CancelDelegationTokenRequestProto { token: token_message(&calls.tree.token) };
    calls.add("setSafeMode", &[Slash], |_| SetSafeModeRequestProto {
        action: SafeModeActionProto::SafemodeGet.into(),
        checked: None,
    });
    calls.add("GetUserMappingsProtocol.getGroupsForUser", &[Slash], |_| USER.to_owned());
    // This client has authenticated with a token. That of WebHDFS gets and renews one.
    calls.expect(Some("only with"), "getDelegationToken", &[Slash], |_| USER.to_owned());
    calls.expect(Some("only with"), "renewDelegationToken", &[Slash], |_| token.clone());
    calls.add("cancelDelegationToken", &[Slash], |_| token.clone());
}
