use std::sync::Arc;

use openraft::vote::RaftLeaderId;

use super::*;
use crate::net::testing::{KEY, Member, member};

/// The results of the client and of the server.
type Results = (Result<Format, HandshakeError>, Result<u64, HandshakeError>);

async fn handshake(client: &Member, server: &Member, to: u64) -> Results {
    let (mut a, mut b) = tokio::io::duplex(4096);
    tokio::join!(connect(&client.context, &mut a, &[], to), accept(&server.context, &mut b, &[]))
}

#[tokio::test]
async fn pristine_volume_joins_the_cluster_of_a_client_with_the_key() {
    let (leader, fresh) = (member(KEY, Some("one")), member(KEY, None));
    let id = fresh.context.identity.node_id();
    let (client, server) = handshake(&leader, &fresh, id).await;
    client.unwrap();
    assert_eq!(server.unwrap(), leader.context.identity.node_id());
    assert_eq!(fresh.context.identity.cluster_id().as_deref(), Some("one"));

    let other = member(KEY, Some("two"));
    let (client, server) = handshake(&other, &fresh, id).await;
    let expected = "rejected by the other server: this server belongs to cluster one, not to two";
    assert_eq!(client.unwrap_err().to_string(), expected);
    assert!(matches!(server, Err(HandshakeError::RejectedPeer(Rejection::Cluster { .. }))));
}

#[tokio::test]
async fn client_with_a_wrong_key_is_rejected() {
    let (stranger, fresh) = (member("another key, long enough", Some("x")), member(KEY, None));
    let id = fresh.context.identity.node_id();
    let (client, server) = handshake(&stranger, &fresh, id).await;
    assert!(matches!(client, Err(HandshakeError::RejectedByPeer(Rejection::Key))));
    assert!(matches!(server, Err(HandshakeError::RejectedPeer(Rejection::Key))));
    assert_eq!(fresh.context.identity.cluster_id(), None);

    // A replaced key file is read again.
    std::fs::write(stranger.dir.path().join("key"), KEY).unwrap();
    handshake(&stranger, &fresh, id).await.0.unwrap();
}

#[tokio::test]
async fn members_connect_if_only_one_key_file_has_a_byte_order_mark() {
    let marked = member(&format!("\u{feff}{KEY}\r\n"), Some("one"));
    let plain = member(KEY, Some("one"));
    for (client, server) in [(&marked, &plain), (&plain, &marked)] {
        let results = handshake(client, server, server.context.identity.node_id()).await;
        assert!(matches!(results, (Ok(_), Ok(_))), "{results:?}");
    }
}

#[tokio::test]
async fn connection_to_another_volume_is_rejected() {
    let (leader, other) = (member(KEY, Some("one")), member(KEY, None));
    let (client, _) = handshake(&leader, &other, 1).await;
    assert!(matches!(
        client,
        Err(HandshakeError::RejectedByPeer(Rejection::Node { theirs: 1, .. }))
    ));
    assert_eq!(other.context.identity.cluster_id(), None);
    let (mut end, _other) = tokio::io::duplex(4096);
    let without_cluster = connect(&other.context, &mut end, &[], 1).await;
    assert!(matches!(without_cluster, Err(HandshakeError::NoCluster)));
}

#[tokio::test]
async fn member_that_lost_confirmed_entries_is_rejected_as_client_and_as_server() {
    let id = |index| Some(LogId::new(RaftLeaderId::new(1, 1), index));
    let (leader, mut restored) = (member(KEY, Some("one")), member(KEY, Some("one")));
    Arc::get_mut(&mut restored.context).unwrap().last_log_id = Box::new(move || id(7));
    let ids = [&leader, &restored].map(|member| member.context.identity.node_id());
    leader.context.high_water.raise([(ids[1], id(7).unwrap())]);
    handshake(&leader, &restored, ids[1]).await.0.unwrap();
    handshake(&restored, &leader, ids[0]).await.0.unwrap();
    assert_eq!(restored.context.replication_error.get(), None);

    leader.context.high_water.raise([(ids[1], id(8).unwrap())]);
    let (client, _) = handshake(&leader, &restored, ids[1]).await;
    assert!(matches!(client, Err(HandshakeError::RejectedPeer(Rejection::LostEntries { .. }))));
    let (client, server) = handshake(&restored, &leader, ids[0]).await;
    assert!(matches!(client, Err(HandshakeError::RejectedByPeer(Rejection::LostEntries { .. }))));
    assert!(matches!(server, Err(HandshakeError::RejectedPeer(Rejection::LostEntries { .. }))));
    let reason = restored.context.replication_error.get().unwrap();
    assert!(reason.contains("log index 8, but its log ends at 7"), "{reason}");
    // The message must also help if all volumes were restored and there is no leader.
    assert!(reason.contains("restore the backup"), "{reason}");
}

async fn with_offers(client: (&Member, [u32; 2]), server: (&Member, [u32; 2])) -> Results {
    let offer =
        |[oldest, newest]: [u32; 2]| FormatRange { oldest: Format(oldest), newest: Format(newest) };
    let ((mut a, mut b), to) = (tokio::io::duplex(4096), server.0.context.identity.node_id());
    tokio::join!(
        connect_with(offer(client.1), &client.0.context, &mut a, &[], to),
        accept_with(offer(server.1), &server.0.context, &mut b, &[]),
    )
}

#[tokio::test]
async fn members_agree_on_their_newest_common_format() {
    let (one, other) = (member(KEY, Some("one")), member(KEY, Some("one")));
    for (client, server, agreed) in [([3, 4], [3, 4], 4), ([3, 5], [4, 4], 4), ([3, 3], [3, 4], 3)]
    {
        assert_eq!(with_offers((&one, client), (&other, server)).await.0.unwrap(), Format(agreed));
    }
}

#[tokio::test]
async fn server_that_is_too_old_says_so_and_does_not_join() {
    let (leader, stranger) =
        (member(KEY, Some("one")), member("another key, long enough", Some("one")));
    let (fresh, old) = (member(KEY, None), member(KEY, Some("one")));
    with_offers((&stranger, [5, 5]), (&fresh, [3, 4])).await.1.unwrap_err();
    assert_eq!(fresh.context.replication_error.get(), None);

    with_offers((&leader, [5, 5]), (&fresh, [3, 4])).await.0.unwrap_err();
    with_offers((&old, [3, 4]), (&leader, [5, 5])).await.0.unwrap_err();
    let reason = protocol::too_old("this server", Format(4), Format(5));
    assert_eq!(fresh.context.replication_error.get().as_ref(), Some(&reason));
    assert_eq!(old.context.replication_error.get(), Some(reason));
    assert_eq!(leader.context.replication_error.get(), None);
    assert_eq!(fresh.context.identity.cluster_id(), None);
}

#[tokio::test]
async fn hello_of_0_1_0_gets_its_version_until_the_raise() {
    let server = member(KEY, Some("one"));
    let answer = async || {
        let (mut a, mut b) = tokio::io::duplex(4096);
        let hello = [&b"MFSR\x05\x03one\x01\x02"[..], &[0; 32]].concat();
        a.write_all(&frame::encode(0, HELLO, &hello).unwrap()).await.unwrap();
        a.shutdown().await.unwrap();
        accept(&server.context, &mut b, &[]).await.unwrap_err();
        expect(&receive(&mut a).await.unwrap(), CHALLENGE).map(|c: Challenge| c.version)
    };
    assert_eq!(answer().await.unwrap(), 5);
    server.context.identity.raise_format(Format::V4).unwrap();
    let error = answer().await.unwrap_err().to_string();
    assert!(error.contains("too old: it supports format version 3 at most"), "{error}");
}

#[tokio::test]
async fn bytes_of_another_protocol_are_an_error() {
    let server = member(KEY, Some("one"));
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0; 40], &[0xff; 64], b"\0\0\0\x0a12345678\x01x"]
    {
        let (mut a, mut b) = tokio::io::duplex(4096);
        a.write_all(bytes).await.unwrap();
        a.shutdown().await.unwrap();
        assert!(accept(&server.context, &mut b, &[]).await.is_err());
    }
}

#[tokio::test]
async fn proof_from_another_tls_session_is_rejected() {
    let [one, other] = [(); 2].map(|()| member(KEY, Some("one")));
    let ((mut a, mut b), to) = (tokio::io::duplex(4096), other.context.identity.node_id());
    let (_, server) =
        tokio::join!(connect(&one.context, &mut a, b"1", to), accept(&other.context, &mut b, b"2"));
    assert!(matches!(server, Err(HandshakeError::RejectedPeer(Rejection::Key))));
}
