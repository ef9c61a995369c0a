//! The command `removal`: times an ordinary user's `rm -r` of about 200,000 directories.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::ensure;
use futures::future::try_join_all;
use metafs_e2e::cluster::{SUPERUSER, TIMEOUT};
use metafs_e2e::rpc::{Connection, Session};
use metafs_rpc::proto::hdfs::{
    DeleteRequestProto, DeleteResponseProto, FsPermissionProto, MkdirsRequestProto,
};

use super::target::{Setup, System, Target};
use crate::idle;
use crate::user::USER;

const CLIENTS: usize = 32;

/// The name of a tree's shape, the number of its paths, and the directories of each.
const SHAPES: [(&str, usize, usize); 2] = [("flat", 40_000, 5), ("deep", 200, 985)];

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The systems to measure.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "metafs,namenode")]
    system: Vec<System>,
    /// How often each tree is made and removed. The first time also warms the JVM up.
    #[arg(long, default_value_t = 2)]
    rounds: usize,
    /// Uses a hundredth of the directories, to check that it works.
    #[arg(long)]
    quick: bool,
    /// A directory on the disk to measure.
    #[arg(long)]
    data_dir: PathBuf,
}

pub async fn run(args: Args) -> anyhow::Result<()> {
    println!("\n| an ordinary user's `rm -r` | each round |\n|---|---|");
    for system in args.system {
        let target = Target::start(system, Setup::Plain, None, &args.data_dir).await?;
        make(target.active, SUPERUSER, 0o777, ["/home".to_owned()]).await?;
        make(target.active, USER, 0o755, ["/home/own".to_owned()]).await?;
        for (shape, paths, depth) in SHAPES {
            let (paths, mut times) = (if args.quick { paths / 100 } else { paths }, Vec::new());
            for _ in 0..args.rounds {
                let time = make_and_remove(&target, paths, depth).await?;
                times.push(format!("{:.1} ms", time.as_secs_f64() * 1e3));
            }
            let (count, times) = (paths * depth, times.join(", "));
            println!("| {system:?}, {count} directories, {shape} | {times} |");
        }
        target.stop().await?;
    }
    Ok(())
}

async fn make_and_remove(target: &Target, paths: usize, depth: usize) -> anyhow::Result<Duration> {
    let (root, tail) = ("/home/own/tree", "/a".repeat(depth - 1));
    let path = |number: usize| format!("{root}/{}/{number}{tail}", number / 200);
    let client =
        |first| make(target.active, USER, 0o755, (first..paths).step_by(CLIENTS).map(path));
    try_join_all((0..CLIENTS).map(client)).await?;
    idle::wait(&target.pids(), Duration::from_secs(5)).await?;
    let (mut session, mut connection) = connect(target.active, USER).await?;
    let (request, start) =
        (DeleteRequestProto { src: root.into(), recursive: true }, Instant::now());
    let DeleteResponseProto { result } =
        connection.call(&mut session, "delete", &request).await??;
    ensure!(result, "{root} was not deleted");
    Ok(start.elapsed())
}

async fn make(
    server: SocketAddr,
    user: &str,
    perm: u32,
    paths: impl IntoIterator<Item = String>,
) -> anyhow::Result<()> {
    let (mut session, mut connection) = connect(server, user).await?;
    for src in paths {
        let masked = FsPermissionProto { perm };
        let request = MkdirsRequestProto { src, masked, create_parent: true, unmasked: None };
        connection.call::<()>(&mut session, "mkdirs", &request).await??;
    }
    Ok(())
}

async fn connect(server: SocketAddr, user: &str) -> anyhow::Result<(Session, Connection)> {
    let mut session = Session::new(user);
    session.timeout = 4 * TIMEOUT;
    let connection = Connection::open(&session, server).await?;
    Ok((session, connection))
}
