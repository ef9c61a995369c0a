//! The imitated answers follow the source of Hadoop's KMS 3.4.2: `KMS`, `KMSACLs`,
//! `KeyAuthorizationKeyProvider` and `KMSExceptionsProvider`. Ranger's KMS wraps and maps its
//! exceptions in the same way.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use metafs_hadoop_client::http;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{Instant, advance, sleep};

use crate::hosts::REFUSED_WAIT;
use crate::pool::{BATCH, LIFETIME, MAX_WAIT, PAUSE};
use crate::{Answer, Error, Kms, TIMEOUT, Transport, protocol};

/// What `hadoop.kms.acl.GENERATE_EEK` refuses with the status 403.
const BANNED: &str = "User:hdfs not allowed to do 'GENERATE_EEK' on 'k'";
/// What `key.acl.KEY.GENERATE_EEK` refuses with the status 500.
const DENIED: &str = "org.apache.hadoop.security.authorize.AuthorizationException: User [hdfs] is \
                      not authorized to perform [GENERATE_EEK] on key with ACL name [k]!!";
/// An unknown key has the status 500 too.
const GONE: &str = "java.lang.NullPointerException: No KeyVersion exists for key 'gone' ";

/// Records the requests. A word in the name of a host or a key chooses the answer.
#[derive(Clone, Default)]
struct Requests(Arc<Mutex<Vec<String>>>);

impl Requests {
    fn count(&self, part: &str) -> usize {
        self.0.lock().iter().filter(|url| url.contains(part)).count()
    }
}

fn generated(version: &str, iv: &str, material: &str) -> Value {
    let inner = json!({ "versionName": "EEK", "material": material });
    json!({ "versionName": version, "iv": iv, "encryptedKeyVersion": inner })
}

impl Transport for Requests {
    fn fetch<'a>(&'a self, url: &'a str) -> Answer<'a> {
        let number = self.count("");
        self.0.lock().push(url.to_owned());
        let fail = |status, text| Err(http::Error { status, message: format!("{url}: {text}") });
        let key = |index: usize| {
            let bytes = format!("{number:010}{index:011}A");
            generated(&format!("k@{number}"), &bytes, &bytes)
        };
        let answer = match url.split_once("num_keys=") {
            _ if url.contains("silent") => return Box::pin(std::future::pending()),
            _ if url.contains("dead") => fail(None, "connection refused"),
            _ if url.contains("proxy") => Ok("<html>".into()),
            None if url.contains("gone") => Ok("{}".into()),
            None => Ok(json!({ "cipher": "AES/CTR/NoPadding" }).to_string()),
            Some(_) if url.contains("gone") => fail(Some(500), GONE),
            Some(_) if url.contains("denied") => fail(Some(500), DENIED),
            Some(_) if url.contains("banned") => fail(Some(403), BANNED),
            Some(_) if url.contains("broken") => fail(Some(500), "java.io.IOException: no store"),
            Some((_, count)) => {
                Ok(Value::from_iter((0..count.parse().unwrap()).map(key)).to_string())
            }
        };
        Box::pin(async move {
            if let Some((_, count)) = url.split_once("num_keys=").filter(|_| url.contains("slow")) {
                sleep(Duration::from_millis(30) * count.parse::<u32>().unwrap()).await;
            }
            answer
        })
    }
}

fn kms_at(hosts: &[&str]) -> (Arc<Kms>, Requests) {
    let requests = Requests::default();
    (Kms::new(requests.clone(), hosts.iter().map(ToString::to_string).collect()), requests)
}

#[tokio::test(start_paused = true)]
async fn many_callers_get_distinct_keys_from_few_requests() {
    let (kms, requests) = kms_at(&["good"]);
    let keys = join_all((0..2 * BATCH).map(|_| kms.take("k"))).await;
    assert_eq!(BTreeSet::from_iter(keys.into_iter().map(|key| key.unwrap().key)).len(), 2 * BATCH);
    assert!(requests.count("") <= 3);
}

#[tokio::test(start_paused = true)]
async fn a_rolled_key_takes_effect_after_a_minute() {
    let (kms, _) = kms_at(&["good"]);
    for version in ["k@0", "k@0", "k@1"] {
        assert_eq!(kms.take("k").await.unwrap().version, version);
        advance(LIFETIME / 2).await;
    }
}

#[tokio::test(start_paused = true)]
async fn failing_hosts_are_passed_over_and_not_asked_again() {
    let (kms, requests) = kms_at(&["dead", "silent", "proxy", "good"]);
    kms.take("k").await.unwrap();
    kms.take("other").await.unwrap();
    assert_eq!(["dead", "silent", "proxy", "good"].map(|host| requests.count(host)), [1, 1, 1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_silent_request_delays_only_the_first_callers_for_its_key() {
    let (kms, requests) = kms_at(&["good"]);
    let start = Instant::now();
    for _ in 0..10 {
        assert!(matches!(kms.take("silent").await, Err(Error::Unavailable(_))));
        kms.take("k").await.unwrap();
    }
    assert!(start.elapsed() < MAX_WAIT + Duration::from_millis(100));
    assert_eq!(requests.count("silent"), 1);
}

#[tokio::test(start_paused = true)]
async fn a_failure_names_its_cause_and_is_repeated_only_after_a_pause() {
    let (kms, requests) = kms_at(&["good", "dead"]);
    for expected in [1, 1, 2] {
        assert_eq!(kms.take("gone").await, Err(Error::UnknownKey("gone".into())));
        assert_eq!(requests.count("good/v1/key/gone/_eek"), expected);
        advance(PAUSE / 2).await;
    }
    assert!(kms.is_failing("gone") && !kms.is_failing("k"));
    assert_eq!(kms.check("gone").await, Err(Error::UnknownKey("gone".into())));
    assert!(matches!(kms.check("denied").await, Err(Error::Refused(_))));
    assert_eq!(kms.check("k").await.unwrap().cipher, "AES/CTR/NoPadding");
}

#[tokio::test(start_paused = true)]
async fn the_first_caller_learns_why_the_kms_refuses_with_any_status() {
    for (hosts, wait) in [(&["good"][..], Duration::ZERO), (&["good", "silent"], REFUSED_WAIT)] {
        for (key, reason) in [("denied", DENIED), ("banned", BANNED)] {
            let start = Instant::now();
            let result = kms_at(hosts).0.take(key).await;
            let Err(Error::Refused(message)) = result else { panic!("{result:?}") };
            assert!(message.ends_with(reason), "{message}");
            assert!(start.elapsed() < wait + PAUSE / 2, "{hosts:?}");
        }
    }
    assert!(matches!(kms_at(&["good"]).0.take("broken").await, Err(Error::Unavailable(_))));
    kms_at(&["denied", "good"]).0.take("k").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn requests_shrink_while_the_kms_is_too_slow_for_them() {
    let (kms, requests) = kms_at(&["good"]);
    assert!(matches!(kms.take("slow").await, Err(Error::Unavailable(_))));
    sleep(TIMEOUT).await;
    kms.check("slow").await.unwrap();
    for name in ["slow", "a", "b", "c", "d"] {
        kms.take(name).await.unwrap();
    }
    assert_eq!(requests.count(&protocol::generate_path("d", BATCH)), 1);
}

#[test]
fn names_are_escaped_and_unusable_answers_are_errors() {
    assert_eq!(protocol::metadata_path("a/b?c"), "/v1/key/a%2Fb%3Fc/_metadata");
    let read =
        |version, iv, key| protocol::wrapped_keys(&format!("[{}]", generated(version, iv, key)));
    let good = "-_AAAAAAAAAAAAAAAAAAAA";
    let key = read("k@1", good, "+/AAAAAAAAAAAAAAAAAAAA==").unwrap().remove(0);
    assert_eq!((&*key.version, key.key), ("k@1", key.iv));
    let empty = protocol::wrapped_keys("[]");
    for wrong in [read("", good, good), read("k@1", "AAAA", good), read("k@1", good, ""), empty] {
        assert_eq!(wrong, Err("the answer has no valid keys".into()));
    }
    assert_eq!(protocol::metadata(r#"{"a": 1}"#), Err("the answer names no cipher".into()));
}
