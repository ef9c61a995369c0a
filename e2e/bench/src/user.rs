//! The ordinary user whose calls are measured. A superuser would skip all permission checks.

use std::net::SocketAddr;

use metafs_e2e::cluster::{Cluster, SUPERUSER};
use metafs_e2e::rpc::{Connection, Session};
use metafs_e2e::sasl::Login;
use metafs_rpc::proto::hdfs::SetOwnerRequestProto;

/// One of the users of the KDC.
pub const USER: &str = "alice";

/// Makes the user the owner of `/`. `login`: that of the superuser.
pub async fn give_root_at(active: SocketAddr, login: Option<Login>) -> anyhow::Result<()> {
    let mut session = Session::new(SUPERUSER).with_login(login);
    let mut connection = Connection::open(&session, active).await?;
    let request =
        SetOwnerRequestProto { src: "/".into(), username: Some(USER.into()), groupname: None };
    Ok(connection.call::<()>(&mut session, "setOwner", &request).await??)
}

/// Makes the user the owner of `/` in an open cluster.
pub async fn give_root(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.client().call("PUT", "/", &format!("op=SETOWNER&owner={USER}"), &[]).await?;
    Ok(())
}
