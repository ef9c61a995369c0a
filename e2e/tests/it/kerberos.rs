//! The binding of GSSAPI and its mechanism of SASL, with a real KDC.
//!
//! The library takes its configuration from the environment. So each test starts a KDC, and then
//! runs itself again in the KDC's directory.

use std::time::Duration;
use std::{env, fs, thread};

use metafs_e2e::cluster::{Options, TIMEOUT, with_cluster};
use metafs_e2e::kdc::{Kdc, REALM};
use metafs_e2e::rpc::CLIENT_PROTOCOL;
use metafs_e2e::security;
use metafs_gssapi::{Acceptor, AcceptorConfig, Context, ErrorKind, Lockout};
use metafs_hadoop_client::rpc::{self, Connection, Login, wire};
use metafs_rpc::proto::hdfs::GetFileInfoResponseProto;
use metafs_sasl::Protection::{Authentication, Integrity, Privacy};
use metafs_sasl::{SaslError, gssapi};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::net::TcpStream;
use tokio::process::Command;

const ALICE: &str = "alice@METAFS.TEST";
const RPC: &str = "nn/127.0.0.1@METAFS.TEST";
const HTTP: &str = "HTTP/127.0.0.1@METAFS.TEST";

/// This variable is set in the second run of a test.
const INNER: &str = "METAFS_TEST_HAS_KDC";

async fn with_kdc(test: impl Future<Output = ()>) {
    if env::var_os(INNER).is_some() {
        return test.await;
    }
    let dir = tempfile::tempdir().unwrap();
    let kdc = Kdc::start(dir.path(), &[[127, 0, 0, 1].into()]).await.unwrap();
    run_again(&kdc, "1").await;
}

async fn run_again(kdc: &Kdc, inner: &str) {
    let mut command = kdc.command("alice", env::current_exe().unwrap().to_str().unwrap());
    command.env(INNER, inner).args(["--ignored", "--exact", thread::current().name().unwrap()]);
    let output = command.output().await.unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("ok. 1 passed"), "{}: {text}", output.status);
}

fn config() -> AcceptorConfig {
    AcceptorConfig {
        keytab: "server.keytab".into(),
        principal: RPC.into(),
        http_principal: None,
        replay_cache: Some("replays".into()),
    }
}

fn ticket(service: &str) -> (Context, Vec<u8>) {
    Context::initiate("alice.keytab".as_ref(), ALICE, service).unwrap()
}

async fn kadmin(query: &str) {
    let output = Command::new("kadmin.local").args(["-r", REALM]).args(query.split(' ')).output();
    let output = output.await.unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
#[ignore = "needs MIT's KDC"]
async fn errors_name_the_keytab_or_the_principal_and_a_new_keytab_applies_at_once() {
    with_kdc(async {
        use ErrorKind::{Keytab, Library, LockedOut, Principal, WrongKey};
        for (config, kind, text) in [
            (AcceptorConfig { keytab: "none".into(), ..config() }, Keytab, "none: No such file"),
            (AcceptorConfig { keytab: "krb5.conf".into(), ..config() }, Keytab, "format"),
            (AcceptorConfig { keytab: "bob.keytab".into(), ..config() }, Principal, RPC),
            (AcceptorConfig { principal: ALICE.into(), ..config() }, Principal, "SERVICE/HOST"),
            (AcceptorConfig { http_principal: Some("H/a@R".into()), ..config() }, Principal, "H/a"),
            (AcceptorConfig { replay_cache: Some("no/r".into()), ..config() }, Library, "replay"),
        ] {
            let error = Acceptor::new(config).unwrap_err();
            assert!(error.kind == kind && error.message.contains(text), "{error:?}");
        }
        let acceptor = Acceptor::new(config()).unwrap();
        acceptor.check_with_kdc().unwrap();
        kadmin(&format!("ktadd -k new.keytab {RPC}")).await;
        for flag in ["+requires_preauth", "-requires_preauth"] {
            kadmin(&format!("modprinc {flag} {RPC}")).await;
            let error = acceptor.check_with_kdc().unwrap_err();
            assert_eq!(error.kind, WrongKey, "{error}");
        }
        let error = acceptor.accept(ticket(RPC).1).await.unwrap_err();
        assert_eq!(
            (error.kind, acceptor.last_problem()),
            (LockedOut, Some(metafs_gssapi::Error { kind: WrongKey, ..error }))
        );

        fs::rename("new.keytab", "server.keytab").unwrap();
        assert_eq!(acceptor.accept(ticket(RPC).1).await.unwrap().principal, ALICE);
        assert_eq!((acceptor.last_problem(), acceptor.check_with_kdc()), (None, Ok(())));
        kadmin(&format!("delprinc -force {RPC}")).await;
        assert_eq!(acceptor.check_with_kdc().unwrap_err().kind, Principal);
    })
    .await;
}

#[tokio::test]
#[ignore = "needs MIT's KDC"]
async fn a_ticket_is_accepted_once_in_time_whole_and_by_its_service() {
    with_kdc(async {
        let acceptor = Acceptor::new(config()).unwrap();
        let [rpc, http, late] = [RPC, HTTP, RPC].map(|service| ticket(service).1);
        assert_eq!(acceptor.accept(rpc.clone()).await.unwrap().principal, ALICE);
        assert_eq!(acceptor.accept_http(http.clone()).await.unwrap().principal, ALICE);
        for replay in [acceptor.accept(rpc).await, acceptor.accept_http(http.clone()).await] {
            assert!(replay.unwrap_err().message.contains("replay"));
        }
        let error = acceptor.accept(ticket(HTTP).1).await.unwrap_err();
        assert!(error.kind == ErrorKind::WrongKey && error.message.contains(HTTP), "{error:?}");
        assert!(acceptor.accept_http(ticket(RPC).1).await.unwrap_err().message.contains(RPC));

        let mut random = StdRng::seed_from_u64(1);
        for at in 0..http.len() {
            let mut altered = http.clone();
            altered[at] ^= random.random_range(1..=u8::MAX);
            // A change of the encrypted parts looks like another key.
            let error = acceptor.accept_http(altered).await.unwrap_err();
            assert!(
                matches!(error.kind, ErrorKind::Refused | ErrorKind::WrongKey),
                "{at}: {error:?}"
            );
        }
        for length in (0..late.len()).step_by(7) {
            let error = acceptor.accept(late[..length].to_vec()).await.unwrap_err();
            assert_eq!(error.kind, ErrorKind::Refused, "{length}: {error}");
        }

        let config = fs::read_to_string("krb5.conf").unwrap();
        fs::write("krb5.conf", config.replace("rdns", "clockskew = 1\nrdns")).unwrap();
        // The token must be older than the allowed difference.
        tokio::time::sleep(Duration::from_secs(2)).await;
        let error = acceptor.accept(late).await.unwrap_err();
        assert_eq!(error.kind, ErrorKind::Clock, "{error}");
    })
    .await;
}

#[tokio::test]
#[ignore = "needs MIT's KDC"]
async fn a_client_gets_only_an_offered_protection_and_must_keep_to_it() {
    with_kdc(async {
        let acceptor = Acceptor::new(config()).unwrap();
        let agree = async |allowed: &[_], choice: &[u8]| {
            let (mut client, token) = ticket(RPC);
            let mut accepted = acceptor.accept(token).await.unwrap();
            client.unwrap(&gssapi::offer(&mut accepted, allowed).unwrap(), false).unwrap();
            let choice = client.wrap(choice, false).unwrap();
            gssapi::agree(accepted, allowed, &choice).map(|agreement| (client, agreement))
        };
        let all = [Authentication, Integrity, Privacy];
        for (allowed, bits, expected) in [
            (&all[..], 1, Some((None, true))),
            (&all, 2, Some((Some(Integrity), false))),
            // As the Go client.
            (&all, 7, Some((Some(Privacy), true))),
            (&[Privacy], 7, Some((Some(Privacy), false))),
            (&[Privacy], 3, None),
            (&all, 0, None),
        ] {
            let result = match agree(allowed, &[bits, 1, 0, 0]).await {
                Ok((_, agreed)) => {
                    Some((agreed.layer.map(|layer| layer.protection()), agreed.allows_unwrapped))
                }
                Err(SaslError::NoCommonProtection(_)) => None,
                Err(error) => panic!("{bits} of {allowed:?}: {error}"),
            };
            assert_eq!(result, expected, "{bits} of {allowed:?}");
        }
        assert_eq!(agree(&all, b"\x04\x01\0\0hdfs").await.unwrap_err(), SaslError::OtherUser);
        assert!(matches!(agree(&all, &[4]).await, Err(SaslError::Malformed(_))));

        // A large message is unwrapped in another way.
        let large = Vec::from_iter((0..100_003_u32).map(|number| (number % 251) as u8));
        let (mut client, agreement) = agree(&all, &[2, 1, 0, 0]).await.unwrap();
        assert_eq!(
            agreement.layer.unwrap().unwrap(&client.wrap(&large, false).unwrap()).unwrap(),
            large
        );
        let faults = [
            ("repeated", "a duplicate of an earlier token"),
            ("skipped", "token was not received"),
            ("altered", "A token had an invalid"),
            ("not encrypted", "a message is not encrypted"),
        ];
        let cases = faults.into_iter().flat_map(|fault| [(fault, &b"text"[..]), (fault, &large)]);
        for ((fault, expected), text) in cases {
            let (mut client, agreement) = agree(&all, &[4, 1, 0, 0]).await.unwrap();
            let mut server = agreement.layer.unwrap();
            assert_eq!(client.unwrap(&server.wrap(text).unwrap(), true).unwrap(), text);
            let mut wrapped = client.wrap(text, fault != "not encrypted").unwrap();
            match fault {
                "repeated" => assert_eq!(server.unwrap(&wrapped).unwrap(), text),
                "skipped" => wrapped = client.wrap(text, true).unwrap(),
                "altered" => wrapped[20] ^= 1,
                _ => {}
            }
            let error = server.unwrap(&wrapped).expect_err(fault).to_string();
            assert!(error.contains(expected), "{fault}: {error}");
        }
    })
    .await;
}

#[tokio::test]
#[ignore = "needs MIT's KDC"]
async fn an_outdated_key_for_http_is_found_and_an_entry_that_the_kdc_lacks_is_ignored() {
    with_kdc(async {
        kadmin(&format!("ktadd -k elsewhere.keytab {HTTP}")).await;
        for http_principal in [None, Some(HTTP.to_owned())] {
            let acceptor = Acceptor::new(AcceptorConfig { http_principal, ..config() }).unwrap();
            let error = acceptor.check_with_kdc().unwrap_err();
            assert!(error.kind == ErrorKind::WrongKey && error.message.contains(HTTP), "{error}");
            assert_eq!(acceptor.lockout(), Lockout::Http);
            let error = acceptor.accept_http(ticket(HTTP).1).await.unwrap_err();
            assert_eq!(error.kind, ErrorKind::LockedOut);
            acceptor.accept(ticket(RPC).1).await.unwrap();
            assert!(acceptor.last_problem().is_some());
        }
        kadmin(&format!("delprinc -force {HTTP}")).await;
        Acceptor::new(config()).unwrap().check_with_kdc().unwrap();
    })
    .await;
}

#[tokio::test]
#[ignore = "needs MIT's KDC"]
async fn working_keys_outlast_a_wrong_keytab_but_not_a_newer_one() {
    with_kdc(async {
        let acceptor = Acceptor::new(config()).unwrap();
        acceptor.check_with_kdc().unwrap();
        let (_, with_former_key) = ticket(RPC);
        fs::rename("server.keytab", "older.keytab").unwrap();
        kadmin(&format!("ktadd -k server.keytab {RPC} {HTTP}")).await;
        acceptor.check_with_kdc().unwrap();
        let error = acceptor.accept(with_former_key).await.unwrap_err();
        assert_eq!(error.kind, ErrorKind::WrongKey, "{error}");

        for wrong in ["older.keytab", "bob.keytab", "krb5.conf"] {
            fs::copy(wrong, "server.keytab").unwrap();
            acceptor.accept(ticket(RPC).1).await.expect(wrong);
            assert!(acceptor.check_with_kdc().unwrap_err().concerns_server(), "{wrong}");
            assert_eq!(acceptor.lockout(), Lockout::Nobody);
            acceptor.accept_http(ticket(HTTP).1).await.expect(wrong);
        }

        let (_, before_outage) = ticket(RPC);
        fs::copy("older.keytab", "server.keytab").unwrap();
        fs::write("krb5.conf", "[libdefaults]\ndns_lookup_kdc = false\n").unwrap();
        let is_unjudged =
            async || Ok(acceptor.check_with_kdc().err().filter(|error| !error.concerns_server()));
        metafs_e2e::wait::eventually("a check without a KDC", TIMEOUT, is_unjudged).await.unwrap();
        acceptor.accept(before_outage).await.unwrap();
    })
    .await;
}

#[tokio::test]
#[ignore = "needs MIT's KDC"]
async fn the_rpc_client_calls_a_server_with_each_protection() {
    let Ok(server) = env::var(INNER) else {
        let protection = "authentication,integrity,privacy".into();
        let security = Some(security::Options { protection, ..Default::default() });
        let options = Options { servers: 1, security, ..Options::default() };
        return with_cluster(options, 4 * TIMEOUT, async |cluster| {
            let address = cluster.server(cluster.leader().await?).rpc_address();
            run_again(cluster.security().unwrap().kdc()?, &address.to_string()).await;
            Ok(())
        })
        .await;
    };
    for protection in [Authentication, Integrity, Privacy] {
        let (keytab, client) = ("alice.keytab".as_ref(), [1; 16]);
        let login = Login::Kerberos { keytab, principal: ALICE, realm: REALM, protection };
        let options = rpc::Options {
            user: Some(ALICE),
            ..rpc::Options::new(CLIENT_PROTOCOL, &client, login)
        };
        let stream = TcpStream::connect(&server).await.unwrap();
        let mut connection = Connection::open(stream, options).await.unwrap();
        // The long request needs two wrapped frames.
        for (id, path) in [(0, "x".repeat(100_000)), (1, "/".to_owned())] {
            let header = wire::call_header(&client, id, 0);
            connection.send(&header, CLIENT_PROTOCOL, "getFileInfo", &path).await.unwrap();
            let response = connection.receive::<GetFileInfoResponseProto>(id).await.unwrap();
            let owner = response.result.ok().and_then(|info| info.fs).map(|status| status.owner);
            assert_eq!(owner.as_deref(), (path == "/").then_some("hdfs"), "{protection:?}");
        }
    }
}
