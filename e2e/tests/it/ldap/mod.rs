//! Groups from a real LDAP server.

mod slapd;

use anyhow::ensure;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_stopped_cluster};
use metafs_e2e::rpc::{Connection, Session};
use metafs_e2e::security::{self, Authentication};
use metafs_e2e::server::Server;
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::Client;
use metafs_rpc::proto::common::{GetGroupsForUserRequestProto, GetGroupsForUserResponseProto};
use metafs_rpc::proto::hdfs::GetFileInfoRequestProto;
use prost::Message;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::security_problems::{credentials, wait_for_no_problem, wait_for_problem};
use slapd::Slapd;

/// Runs `test` with one server, whose directory `/sales` is only for the group of that name.
async fn with_ldap(
    start_tls: bool,
    test: impl AsyncFnOnce(&mut Cluster, &Slapd) -> anyhow::Result<()>,
) {
    let security = security::Options { authentication: Authentication::None, ..Default::default() };
    let mut options = Options { servers: 1, security: Some(security), ..Options::default() };
    options.settings.groups.insert("joe".into(), vec!["listed".into()]);
    let rule: Value = json!({"hosts": ["*"], "groups": ["sales"]});
    options.settings.proxy_users.insert("hue".into(), serde_json::from_value(rule).unwrap());
    with_stopped_cluster(options, TIMEOUT * 3, async |cluster| {
        let (dir, host) = (credentials(cluster)?, cluster.hosts()[0]);
        let slapd = Slapd::start(&dir, host).await?;
        slapd.change(include_str!("entries.ldif")).await?;
        std::fs::write(dir.join("password"), format!("{}\n", slapd::PASSWORD))?;
        std::fs::copy(dir.join("ca.pem"), dir.join("ldap-ca.pem"))?;
        let (scheme, port) =
            if start_tls { ("ldap", slapd::PORT) } else { ("ldaps", slapd::TLS_PORT) };
        let ldap = json!({
            "url": format!("{scheme}://{host}:{port}"),
            "startTls": start_tls,
            "caFile": dir.join("ldap-ca.pem"),
            "bindDn": "cn=admin,o=test",
            "bindPasswordFile": dir.join("password"),
            "baseDn": "o=test",
            "groupBaseDn": "ou=groups,o=test",
        });
        cluster.server(0).configure(&json!({"security": {"ldap": ldap}}).to_string())?;
        cluster.start_all().await?;
        cluster.form(&[0]).await?;
        cluster.wait_until_ready().await?;
        cluster.client().call("PUT", "/sales", "op=MKDIRS&permission=770", b"").await?;
        cluster.client().call("PUT", "/sales", "op=SETOWNER&group=sales", b"").await?;
        test(cluster, &slapd).await
    })
    .await;
}

async fn call<A: Message + Default>(
    server: &Server,
    protocol: &str,
    method: &str,
    request: &impl Message,
) -> anyhow::Result<A> {
    let (mut session, protocol) = (Session::new("hdfs"), format!("org.apache.hadoop.{protocol}"));
    let mut connection = Connection::open(&session, server.rpc_address()).await?;
    Ok(connection.call_with_id(&mut session, 0, 0, &protocol, method, request).await??)
}

async fn groups(server: &Server, user: &str) -> anyhow::Result<Vec<String>> {
    let request = GetGroupsForUserRequestProto { user: user.into() };
    let GetGroupsForUserResponseProto { groups } =
        call(server, "tools.GetUserMappingsProtocol", "getGroupsForUser", &request).await?;
    Ok(groups)
}

async fn refresh(server: &Server) -> anyhow::Result<()> {
    call(server, "security.RefreshUserMappingsProtocol", "refreshUserToGroupsMappings", &()).await
}

/// A user with an RPC connection that stays open.
struct User(Session, Connection, Client);

impl User {
    async fn new(server: &Server, name: &str) -> anyhow::Result<Self> {
        let (mut session, mut web) =
            (Session::new(name), Client::of(server.webhdfs_address(), name));
        (session.timeout, web.timeout) = (TIMEOUT, TIMEOUT);
        let connection = Connection::open(&session, server.rpc_address()).await?;
        Ok(Self(session, connection, web))
    }

    /// Whether the user gets into `/sales`. Both protocols must agree.
    async fn is_allowed(&mut self) -> anyhow::Result<bool> {
        let request = GetFileInfoRequestProto { src: "/sales/d".into() };
        let rpc = self.1.call::<()>(&mut self.0, "getFileInfo", &request).await?;
        match (rpc, self.2.mkdirs("/sales/d").await) {
            (Ok(()), Ok(_)) => Ok(true),
            (Err(rpc), Err(web))
                if [Some(rpc.name()), web.exception()] == [Some("AccessControlException"); 2] =>
            {
                Ok(false)
            }
            answers => anyhow::bail!("{answers:?}"),
        }
    }
}

#[tokio::test]
#[ignore = "needs slapd and ldap-utils"]
async fn groups_decide_permissions_and_proxy_rules_and_are_cached_until_a_refresh() {
    with_ldap(true, async |cluster, slapd| {
        let server = cluster.server(0);
        assert_eq!(groups(server, "ann").await?, ["posix", "primary", "sales"]);
        assert_eq!(groups(server, "joe").await?, ["listed", "unique"]);
        for stranger in ["a*", "\\61nn", "x)(uid=ann", "sales"] {
            ensure!(groups(server, stranger).await?.is_empty(), "{stranger}");
        }
        let (mut ann, mut joe) = (User::new(server, "ann").await?, User::new(server, "joe").await?);
        ensure!(ann.is_allowed().await? && !joe.is_allowed().await?);
        let mut hue = Client::of(server.webhdfs_address(), "hue");
        hue.call("GET", "/sales", "op=LISTSTATUS&doas=ann", b"").await?;
        let denied = hue.call("GET", "/", "op=LISTSTATUS&doas=joe", b"").await;
        ensure!(denied.is_err_and(|error| error.to_string().contains("impersonate joe")));

        let to_joe = "changetype: modify\nreplace: member\nmember: uid=joe,o=test";
        slapd.change(&format!("dn: cn=sales,ou=groups,o=test\n{to_joe}\n")).await?;
        ensure!(ann.is_allowed().await?);
        refresh(server).await?;
        ensure!(!ann.is_allowed().await? && joe.is_allowed().await?);

        let rename = "changetype: modrdn\nnewrdn: ou=teams\ndeleteoldrdn: 1";
        slapd.change(&format!("dn: ou=groups,o=test\n{rename}\n")).await?;
        refresh(server).await?;
        ensure!(!joe.is_allowed().await?);
        wait_for_problem(server, "LdapUnavailable", "cannot search ou=groups").await.map(drop)
    })
    .await;
}

#[tokio::test]
#[ignore = "needs slapd and ldap-utils"]
async fn a_server_that_hangs_or_is_not_trusted_grants_nothing_and_delays_no_other_user() {
    with_ldap(false, async |cluster, slapd| {
        let server = cluster.server(0);
        let (mut ann, mut joe) = (User::new(server, "ann").await?, User::new(server, "joe").await?);
        ensure!(!joe.is_allowed().await?);
        slapd.signal(Signal::STOP)?;
        let mut waiting = Box::pin(ann.is_allowed());
        for _ in 0..5 {
            tokio::select! {
                biased;
                _ = &mut waiting => anyhow::bail!("joe has waited for the groups of ann"),
                allowed = joe.is_allowed() => ensure!(!allowed?),
            }
        }
        ensure!(!waiting.await?);
        ensure!(
            ann.2.mkdirs("/sales/d").await.is_err_and(|error| error.to_string().contains("LDAP"))
        );
        ensure!(groups(server, "ann").await.is_err_and(|error| error.to_string().contains("LDAP")));
        for (mode, allowed) in [(707, false), (777, true), (770, false)] {
            let query = format!("op=SETPERMISSION&permission={mode}");
            cluster.client().call("PUT", "/sales", &query, b"").await?;
            ensure!(ann.is_allowed().await? == allowed, "{mode}");
        }
        slapd.signal(Signal::CONT)?;
        eventually("the groups", TIMEOUT, async || Ok(ann.is_allowed().await?.then_some(())))
            .await?;

        let other_ca = rcgen::generate_simple_self_signed(["other".to_owned()])?.cert.pem();
        for (file, wrong, cause) in [
            ("ldap-ca.pem", other_ca.as_str(), "invalid peer certificate"),
            ("password", "wrong", "invalidCredentials"),
        ] {
            let file = credentials(cluster)?.join(file);
            let right = std::fs::read(&file)?;
            std::fs::write(&file, wrong)?;
            refresh(server).await?;
            ensure!(!ann.is_allowed().await?);
            ensure!(!wait_for_problem(server, "LdapUnavailable", cause).await?.blocking);
            std::fs::write(&file, right)?;
        }
        wait_for_no_problem(server).await
    })
    .await;
}

async fn restart_with(cluster: &mut Cluster, ldap: Value) -> anyhow::Result<()> {
    let server = cluster.server_mut(0);
    server.kill().await?;
    server.configure(&json!({"security": {"ldap": ldap}}).to_string())?;
    server.start()?;
    cluster.wait_until_ready().await
}

#[tokio::test]
#[ignore = "needs slapd and ldap-utils"]
async fn the_next_server_answers_and_outer_groups_count_up_to_the_stated_level() {
    with_ldap(true, async |cluster, slapd| {
        // The last two contain each other.
        for (name, [one, other]) in
            [("a", ["sales", "posix"]), ("b", ["a", "c"]), ("c", ["b", "c"])]
        {
            let [dn, one, other] = [name, one, other].map(|cn| format!("cn={cn},ou=groups,o=test"));
            let members = format!("member: {one}\nmember: {other}");
            slapd.change(&format!("dn: {dn}\nobjectClass: groupOfNames\n{members}\n")).await?;
        }
        assert_eq!(groups(cluster.server(0), "ann").await?, ["posix", "primary", "sales"]);
        restart_with(cluster, json!({"groupHierarchyLevels": 1})).await?;
        assert_eq!(groups(cluster.server(0), "ann").await?, ["a", "posix", "primary", "sales"]);

        let host = cluster.hosts()[0];
        let silent = std::net::TcpListener::bind((host, 0))?;
        let url = format!("ldap://{},ldap://{host}:{}", silent.local_addr()?, slapd::PORT);
        restart_with(cluster, json!({"url": url, "groupHierarchyLevels": 32})).await?;
        assert_eq!(groups(cluster.server(0), "ann").await?.join(" "), "a b c posix primary sales");
        Ok(())
    })
    .await;
}

#[tokio::test]
#[ignore = "needs slapd and ldap-utils"]
async fn groups_come_in_pages_and_a_size_limit_or_a_filter_without_users_is_reported() {
    with_ldap(true, async |cluster, slapd| {
        for (account, count) in [("paged", 3), ("limited", 2)] {
            let (dn, password) = (format!("cn={account},o=test"), slapd::PASSWORD);
            let entry = format!("dn: {dn}\nobjectClass: person\nsn: a\nuserPassword: {password}\n");
            slapd.change(&entry).await?;
            restart_with(cluster, json!({"bindDn": dn})).await?;
            assert_eq!(groups(cluster.server(0), "ann").await?.len(), count);
        }
        wait_for_problem(cluster.server(0), "LdapIncomplete", "size limit").await?;
        // The group that was cut is the one that this mode denies.
        cluster.client().call("PUT", "/sales", "op=SETPERMISSION&permission=707", b"").await?;
        ensure!(!User::new(cluster.server(0), "ann").await?.is_allowed().await?);

        restart_with(cluster, json!({"userFilter": "(sAMAccountName={user})"})).await?;
        Client::of(cluster.server(0).webhdfs_address(), "ann").status("/").await?;
        wait_for_problem(cluster.server(0), "LdapIncomplete", "userFilter").await.map(drop)
    })
    .await;
}
