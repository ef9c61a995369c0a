//! What names of files, users and attributes must not reveal or grant.

use metafs_namespace::Mutation;
use metafs_namespace::command::{CreateOptions, IfExists};
use metafs_rpc::methods;
use metafs_rpc::proto::hdfs::x_attr_proto::XAttrNamespaceProto;
use metafs_rpc::proto::hdfs::{
    AbandonBlockRequestProto, AddBlockRequestProto, CompleteRequestProto, CreateRequestProto,
    FsyncRequestProto, GetAdditionalDatanodeRequestProto, RenameRequestProto,
    SetReplicationRequestProto, SetXAttrRequestProto, XAttrProto,
};
use metafs_sasl::Protection::Authentication;

use super::*;

/// Sends the request to each method. Nearly all take a path first, and ignore unknown fields.
fn assert_no_secret(client: &mut Client, request: &impl prost::Message) {
    for (_, method) in methods().filter(|(protocol, _)| protocol.ends_with(".ClientProtocol")) {
        let Response { header, body } = client.call(method, request);
        let text = format!("{header:?} {body:?}");
        assert!(!text.contains("secret"), "{method}: {text}");
    }
}

#[test]
fn no_method_names_the_hidden_path_or_the_writer_of_an_inode_id() {
    let server = start(&ALL);
    let change = |one| server.backend.apply(Op::Client(Settings::default().caller("hdfs"), one));
    let options = CreateOptions {
        permission: 0o600,
        unmasked: None,
        if_exists: IfExists::Fail,
        create_parent: true,
        replication: 1,
        block_size: 1 << 20,
    };
    let (src, holder) = ("/top/secret".to_owned(), "secret-writer".to_owned());
    change(Mutation::Create {
        path: src.clone(),
        options,
        holder,
        host: None,
        key: None,
        ec_policy: None,
    })
    .unwrap();
    let [superuser, user] =
        &mut ["hdfs", "curious"].map(|name| client(&server, name, Authentication));
    let status = superuser.call("getFileInfo", &GetFileInfoRequestProto { src });
    let file_id = status.message::<GetFileInfoResponseProto>().fs.unwrap().file_id;
    let src = || format!("/.reserved/.inodes/{}", file_id.unwrap());
    for permission in [0o700, 0o711] {
        change(Mutation::SetPermission { path: "/top".into(), permission }).unwrap();
        assert_no_secret(user, &GetFileInfoRequestProto { src: src() });
        assert_no_secret(user, &SetReplicationRequestProto { src: src(), replication: 1000 });
        assert_no_secret(user, &RenameRequestProto { src: src(), dst: src() });
        let create = CreateRequestProto { create_flag: 3, replication: 1000, ..Default::default() };
        assert_no_secret(
            user,
            &CreateRequestProto { src: src(), client_name: "c".into(), ..create },
        );
        assert_no_secret(user, &AddBlockRequestProto { src: src(), file_id, ..Default::default() });
        assert_no_secret(user, &CompleteRequestProto { src: src(), file_id, ..Default::default() });
        assert_no_secret(user, &FsyncRequestProto { src: src(), file_id, ..Default::default() });
        assert_no_secret(
            user,
            &AbandonBlockRequestProto { src: src(), file_id, ..Default::default() },
        );
        assert_no_secret(
            user,
            &GetAdditionalDatanodeRequestProto { src: src(), file_id, ..Default::default() },
        );
    }
}

#[test]
fn a_user_with_the_name_of_the_supergroup_is_no_superuser() {
    let server = start(&ALL);
    let answer = client(&server, "supergroup", Authentication).call("refreshNodes", &());
    assert_eq!(answer.exception().0, "AccessControlException");
}

#[test]
fn invalid_attributes_of_encryption_cannot_be_set() {
    let server = start(&ALL);
    let (namespace, name) = (XAttrNamespaceProto::Raw.into(), "hdfs.crypto.encryption.zone".into());
    let x_attr = Some(XAttrProto { namespace, name, value: None });
    let request = SetXAttrRequestProto { src: "/.reserved/raw".into(), x_attr, flag: Some(1) };
    let (_, message) =
        client(&server, "hdfs", Authentication).call("setXAttr", &request).exception();
    assert!(message.contains("Could not parse encryption zone"), "{message}");
}
