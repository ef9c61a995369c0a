//! The operations for tokens, and the tokens in redirects.

use std::time::Duration;

use metafs_auth::Token;
use proptest::prelude::*;

use super::{DENIED, account, start};

const WRAPPED: &str = "java.lang.SecurityException";
const INVALID: &str = "Failed to obtain user group information: \
    org.apache.hadoop.security.token.SecretManager$InvalidToken: ";

#[test]
fn a_token_acts_as_its_owner_while_it_is_renewed_and_until_it_is_cancelled() {
    let server = start();
    let token = server.token("hue", "&doas=ann&renewer=yarn&service=here");
    let Token { kind, service, .. } = Token::from_url(&token).unwrap();
    assert_eq!((&*kind, &*service), ("WEBHDFS delegation", "here"));
    let home = || server.get(&format!("/?op=GETHOMEDIRECTORY&user.name=hdfs&delegation={token}"));
    let renew = format!("/?op=RENEWDELEGATIONTOKEN&token={token}");
    for _ in 0..2 {
        server.backend.advance_time(Duration::from_hours(20));
        assert_eq!(home().json()["Path"], "/user/ann");
        assert!(server.call_as("yarn", "PUT", &renew).json()["long"].is_i64());
    }
    server.call_as("ann", "PUT", &renew.replacen("RENEW", "CANCEL", 1)).expect(200);
    home().expect_error(403, WRAPPED, INVALID);
}

#[test]
fn an_account_gets_a_token_that_it_can_renew_but_a_token_gets_none() {
    let server = start();
    let exchange = |headers: &str| server.send("POST", "/metafs/v1/token", headers, b"");
    let answer = exchange(&account("ann")).expect(200).json();
    let token = answer["Token"]["urlString"].as_str().unwrap();
    assert_eq!(answer["user"], "ann");
    let renew = format!("/?op=RENEWDELEGATIONTOKEN&token={token}");
    server.call_as("ann", "PUT", &renew).expect(200);
    server.put(&format!("{renew}&delegation={token}")).expect_error(403, DENIED, "only with");
    server.get(&format!("/?op=GETDELEGATIONTOKEN&delegation={token}")).expect(400);
    exchange(&format!("authorization: Bearer {token}\r\n")).expect_error(403, DENIED, "only with");
    assert_eq!(exchange("").expect(401).headers["www-authenticate"], "Bearer");
}

#[test]
fn a_redirect_has_the_callers_token_or_one_for_an_hour() {
    let server = start();
    let first = server.call_as("hue", "PUT", "/f?op=CREATE&doas=ann").expect(307);
    let second = || server.send("PUT", &first.headers["location"], "content-length: 2\r\n", b"hi");
    second().expect(201);
    let status = server.call_as("ann", "GET", "/f?op=GETFILESTATUS").json();
    assert_eq!(status["FileStatus"]["owner"], "ann");
    server.backend.advance_time(Duration::from_mins(61));
    second().expect_error(403, WRAPPED, INVALID);

    let own = format!("delegation={}&", server.token("ann", ""));
    let location = server.location("GET", &format!("/f?{own}op=OPEN"));
    assert!(location.contains(&own) && location.matches("delegation").count() == 1, "{location}");
    assert_eq!(server.get(&location).text(), "hi");
}

#[test]
fn a_client_that_waits_with_its_body_is_told_that_the_connection_closes() {
    let server = start();
    for (credentials, status) in [(String::new(), 401), (account("ann"), 307)] {
        let head = format!(
            "PUT /webhdfs/v1/f?op=CREATE HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\n\
             content-length: 9\r\n{credentials}\r\n"
        );
        let answer = crate::common::parse(&server.send_raw(head.as_bytes())).expect(status);
        assert_eq!(answer.headers["connection"], "close");
    }
}

#[test]
fn random_credentials_are_refused() {
    let server = start();
    let header = "(authorization: (Bearer|Negotiate|metafs-pass) \
        |cookie: (hadoop\\.auth|metafs\\.token)=)\
        ([A-Za-z0-9_é.=;\"% -]|&[ks]=){0,80}";
    proptest!(|(header in header)| {
        let answer = server.send("GET", "/fsck", &format!("{header}\r\n"), b"");
        prop_assert!([401, 403].contains(&answer.status), "{answer:?}");
    });
}
