//! Tests how the client reads the web port of a server that does not report its authentication.

use std::time::Duration;

use axum::http::StatusCode;
use metafs_admin_api::Client;

#[tokio::test]
async fn only_an_answer_without_credentials_shows_an_open_server() {
    for (status, challenge, expected) in [
        (StatusCode::OK, "", Some((false, false))),
        (StatusCode::UNAUTHORIZED, "Negotiate", Some((true, false))),
        (StatusCode::UNAUTHORIZED, "Bearer", Some((false, true))),
        (StatusCode::SERVICE_UNAVAILABLE, "", None),
    ] {
        let answer = move || async move { (status, [("www-authenticate", challenge)]) };
        let router = axum::Router::new().route("/conf", axum::routing::get(answer));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let web = listener.local_addr().unwrap().to_string();
        tokio::spawn(axum::serve(listener, router).into_future());
        let client = Client::new(&web, "0123456789abcdef", Duration::from_secs(30)).unwrap();
        let found = client.probe_authentication(&web).await;
        assert_eq!(found.map(|found| (found.kerberos, found.service_accounts)), expected);
    }
}
