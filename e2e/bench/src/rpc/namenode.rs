//! The command behind `e2e/bench/namenode/run`: a NameNode for loads from other programs.

use std::net::{AddrParseError, Ipv4Addr};
use std::path::PathBuf;

use metafs_e2e::namenode::{NameNode, Options};
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};

#[derive(Clone, Debug, clap::Args)]
#[command(args_override_self = true)]
pub struct Args {
    /// Also starts a second NameNode, as an observer.
    #[arg(long)]
    observer: bool,
    /// The parent of the temporary directory for the data.
    #[arg(long)]
    data: PathBuf,
    /// The first three bytes of the loopback addresses.
    #[arg(long, default_value = "127.79.0", value_parser = parse_network)]
    network: Ipv4Addr,
}

fn parse_network(text: &str) -> Result<Ipv4Addr, AddrParseError> {
    format!("{text}.0").parse()
}

/// Prints the processes, and stops them at the end of standard input or at a signal.
pub async fn serve(Args { observer, data, network }: Args) -> anyhow::Result<()> {
    std::fs::create_dir_all(&data)?;
    let dir = TempDir::with_prefix_in("namenode-run.", data)?;
    let [a, b, c, _] = network.octets();
    let options = Options { observer, network: Some([a, b, c]), ..Options::default() };
    let namenode = NameNode::start(dir.path(), options).await?;
    crate::user::give_root_at(namenode.rpc_address(), None).await?;
    let roles = std::iter::once(format!("active {}", namenode.rpc_address()))
        .chain(namenode.observer_address().map(|address| format!("observer {address}")))
        .chain((11..=13).map(|host| format!("journal {a}.{b}.{c}.{host}:8485")));
    for ((name, pid), role) in std::iter::zip(namenode.processes(), roles) {
        println!("{name} {role} {pid}");
    }
    let mut terminate = signal(SignalKind::terminate())?;
    println!("ready");
    // A read of Tokio's standard input would keep the process from ending after a signal.
    let (end, ended) = tokio::sync::oneshot::channel();
    std::thread::spawn(|| end.send(std::io::copy(&mut std::io::stdin(), &mut std::io::sink())));
    tokio::select! {
        _ = ended => {}
        _ = terminate.recv() => {}
        _ = tokio::signal::ctrl_c() => {}
    }
    namenode.stop().await
}
