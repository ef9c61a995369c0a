//! A cluster that authenticates, without a KDC. `e2e/tests/it/web_port.rs` has SPNEGO and TLS.

mod counts;
mod names;
mod operations;
mod tokens;

use std::sync::Arc;

use futures::future::BoxFuture;
use metafs_frontend::security::{Security, ServiceAccounts};
use metafs_namespace::settings::ProxyUser;
use metafs_namespace::{ErrorKind, FsError, Op, Settings};

use crate::common::{self, CAPACITY, MemoryBackend, Response, Server};

const DENIED: &str = "org.apache.hadoop.security.AccessControlException";

/// The token of each user is `valid.USER`.
struct Accounts;

impl ServiceAccounts for Accounts {
    fn user_of<'a>(
        &'a self,
        bearer: &'a str,
        _: std::net::IpAddr,
    ) -> BoxFuture<'a, Result<String, FsError>> {
        let user = bearer.strip_prefix("valid.").map(str::to_owned);
        Box::pin(async { user.ok_or_else(|| FsError::new(ErrorKind::AccessControl, "No account")) })
    }
}

/// All users may write to the root, and hue may act for ann.
fn start() -> Server {
    let security = Security { service_accounts: Some(Arc::new(Accounts)), ..Security::default() };
    let server = common::start_backend(MemoryBackend::secure(security), common::limits(), CAPACITY);
    let hue = ProxyUser { hosts: vec!["*".into()], users: vec!["ann".into()], groups: Vec::new() };
    let mut settings = Settings { audit_log: true, ..common::settings() };
    settings.proxy_users.insert("hue".into(), hue);
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    server.call_as("hdfs", "PUT", "/?op=SETPERMISSION&permission=777").expect(200);
    server
}

fn account(user: &str) -> String {
    format!("authorization: Bearer valid.{user}\r\n")
}

impl Server {
    fn call_as(&self, user: &str, method: &str, target: &str) -> Response {
        self.send(method, &format!("/webhdfs/v1{target}"), &account(user), b"")
    }

    fn token(&self, user: &str, parameters: &str) -> String {
        let answer = self.call_as(user, "GET", &format!("/?op=GETDELEGATIONTOKEN{parameters}"));
        answer.expect(200).json()["Token"]["urlString"].as_str().unwrap().to_owned()
    }
}
