//! The handshake.

use std::net::Shutdown;

use metafs_frontend::Role;
use metafs_rpc::proto::common::rpc_sasl_proto::SaslAuth;
use metafs_rpc::proto::common::{CancelDelegationTokenRequestProto, TokenProto};
use metafs_sasl::Protection::{Authentication, Integrity, Privacy};
use proptest::prelude::*;

use super::*;
use crate::common::CLIENT;

fn starts(method: &str, mechanism: &str) -> RpcSaslProto {
    let auth =
        SaslAuth { method: method.into(), mechanism: mechanism.into(), ..Default::default() };
    RpcSaslProto { auths: vec![auth], ..Default::default() }
}

#[test]
fn a_client_without_credentials_is_refused_and_audited() {
    let server = start(&ALL);
    let message = "SIMPLE authentication is not enabled.  Available:[TOKEN]";
    let expected = ("AccessControlException".to_owned(), message.to_owned());
    let mut simple = Client::new(&server, "simple");
    simple.send_call(CLIENT, "getFileInfo", &root());
    assert_eq!(simple.receive().unwrap().exception(), expected);
    assert_closed(&mut simple);
    await_denials("simple (auth:SIMPLE)\tip=/127.0.0.1\tcmd=authenticate", 1);

    let mut client = connect(&server);
    let mut guess = || exchange(&mut client, SaslState::Initiate, starts("SIMPLE", ""));
    assert_eq!(guess().message::<RpcSaslProto>().state(), SaslState::Negotiate);
    assert_eq!(guess().exception(), expected);

    let mut hasty = connect(&server);
    let challenge = exchange(&mut hasty, SaslState::Initiate, starts("TOKEN", "DIGEST-MD5"));
    assert_eq!(challenge.message::<RpcSaslProto>().state(), SaslState::Challenge);
    hasty.send_context("hdfs");
    assert_eq!(hasty.receive().unwrap().exception().0, "SaslException");
    assert_closed(&mut hasty);
}

#[test]
fn altered_foreign_cancelled_and_expired_tokens_are_refused_and_audited() {
    let server = start(&ALL);
    let is_refused = |token: &Token| {
        assert_eq!(log_in(&server, token, Privacy).err().unwrap().0, "InvalidToken");
    };
    let [mut password, mut identifier, cancelled, expired] =
        [(); 4].map(|()| token(&server, "eve"));
    password.password[0] ^= 1;
    is_refused(&password);
    *identifier.identifier.last_mut().unwrap() ^= 1;
    is_refused(&identifier);
    is_refused(&token(&start(&ALL), "eve"));

    let Token { identifier, password, kind, service } = cancelled.clone();
    let token = TokenProto { identifier, password, kind, service };
    let request = CancelDelegationTokenRequestProto { token };
    let cancel = |user| client(&server, user, Privacy).call("cancelDelegationToken", &request);
    assert_eq!(cancel("joe").exception().0, "AccessControlException");
    cancel("eve").message::<()>();
    is_refused(&cancelled);

    let mut before = log_in(&server, &expired, Privacy).unwrap();
    before.send_context("eve");
    assert_works(&mut before);
    server.backend.advance_time(Duration::from_hours(25));
    is_refused(&expired);
    await_denials("eve (auth:TOKEN)\tip=/127.0.0.1\tcmd=authenticate", 5);
}

#[test]
fn a_weaker_protection_is_refused() {
    let server = start(&[Privacy]);
    for protection in [Authentication, Integrity] {
        let (_, message) = log_in(&server, &token(&server, "joe"), protection).err().unwrap();
        assert!(message.ends_with("requires privacy"), "{message}");
    }
}

#[test]
fn a_token_is_for_one_user_and_needs_no_rule_for_its_proxy() {
    let server = start(&ALL);
    let identity = Identity::new(AuthMethod::Kerberos, "hue", Some("ann"));
    let token = block_on(tokens::issue(&*server.backend, &identity, "")).unwrap();
    for user in ["hdfs", "hue"] {
        let mut client = log_in(&server, &token, Integrity).unwrap();
        client.send_context_via(user, Some("ann"));
        assert_eq!(client.receive().unwrap().exception().0, "AccessControlException");
        assert_closed(&mut client);
    }
    let mut client = log_in(&server, &token, Integrity).unwrap();
    client.send_context_via("", Some("hdfs"));
    assert_works(&mut client);
    assert_eq!(client.call("getDelegationToken", &()).exception().0, "AccessControlException");
    await_denials("ann (auth:PROXY) via hue (auth:TOKEN)\tip=/127.0.0.1\tcmd=getDelegation", 1);
}

#[test]
fn a_standby_accepts_a_token_and_sends_the_call_to_the_next_server() {
    let server = start(&ALL);
    let token = token(&server, "joe");
    server.backend.set_state(Role::Standby);
    let mut client = log_in(&server, &token, Privacy).unwrap();
    client.send_context("joe");
    assert_eq!(client.call("getFileInfo", &root()).exception().0, "StandbyException");
}

#[test]
fn an_unknown_client_has_little_time_and_memory() {
    let handshake_timeout = Duration::from_millis(100);
    let server = start_with(&ALL, Limits { handshake_timeout, ..Limits::default() });
    assert_closed(&mut connect(&server));

    let server = start(&ALL);
    let mut large = connect(&server);
    large.send(&[&(65_u32 << 10).to_be_bytes()[..], &[0; 4096]].concat());
    assert_closed(&mut large);

    let mut endless = connect(&server);
    let mut negotiate = || exchange(&mut endless, SaslState::Negotiate, RpcSaslProto::default());
    negotiate();
    assert_eq!(negotiate().exception().0, "SaslException");
}

#[test]
fn random_messages_end_with_an_error() {
    let server = start(&ALL);
    let message = (0..7, prop_oneof![Just(vec![]), any::<Vec<u8>>()], any::<bool>());
    proptest!(|(messages in prop::collection::vec(message, 0..5))| {
        let mut client = connect(&server);
        for (state, token, is_offered) in messages {
            let start = starts(if is_offered { "TOKEN" } else { "KERBEROS" }, "DIGEST-MD5");
            client.send(&sasl_frame(&RpcSaslProto { state, token: Some(token), ..start }));
        }
        client.send_context("hdfs");
        client.stream.shutdown(Shutdown::Write).unwrap();
        let last = std::iter::from_fn(|| client.receive()).last().unwrap();
        prop_assert!(["SaslException", "AccessControlException"].contains(&&*last.exception().0));
    });
}
