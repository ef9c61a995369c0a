//! The program `metafs-cluster`, with which scripts and Java start servers, DataNodes and Hadoop's
//! NameNode.
//!
//! `metafs-cluster up` owns the processes. Every other command is an action, which it gets through
//! a socket in its directory.

mod cli;
mod control;
mod servers;

use std::path::Path;

use anyhow::{Context as _, bail};

use crate::datanodes::{DataNodes, TEST_SETTINGS};
use crate::hadoop::Hadoop;
use crate::namenode::{self, NameNode};
pub use cli::Cli;
use cli::{Action, Command, Up};
use servers::Servers;

enum System {
    Metafs(Box<Servers>),
    NameNode(Box<NameNode>),
}

pub async fn run(Cli { dir, command }: Cli) -> anyhow::Result<()> {
    match command {
        Command::Up(options) => up(&std::path::absolute(dir)?, options).await,
        Command::Action(action) => control::send(&dir, &action).await,
    }
}

async fn up(dir: &Path, options: Up) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let listener = control::listen(dir)?;
    let presets = if options.hadoop_defaults { &[] } else { TEST_SETTINGS };
    let presets = presets.iter().map(|&(name, value)| (name.to_owned(), value.to_owned()));
    let site = Vec::from_iter(presets.chain(options.site.iter().cloned()));
    let (hosts, hadoop, mut system) = if options.namenode {
        let options =
            namenode::Options { site, security: options.security(), ..Default::default() };
        let namenode = Box::new(NameNode::start(dir, options).await?);
        (vec![namenode.rpc_address().ip()], namenode.hadoop().clone(), System::NameNode(namenode))
    } else {
        let servers = Servers::start(dir, &options.metafs, options.security()).await?;
        let site = servers.site().await?.with(&site);
        (servers.hosts(), Hadoop::configure(dir, site).await?, System::Metafs(Box::new(servers)))
    };
    let names = Vec::from_iter(hosts.iter().map(ToString::to_string)).join(",");
    let mut datanodes = DataNodes::new(hadoop, hosts)?;
    println!("{names} {}", datanodes.base_port());

    control::serve(listener, async |action| match (action, &mut system) {
        (Action::StartDatanode { number, hadoop }, _) => datanodes.start(number, hadoop.as_deref()),
        (Action::KillDatanode { number }, _) => datanodes.kill(number).await,
        (Action::AwaitDatanodes, _) => datanodes.wait_for_reports().await,
        (Action::Servers(action), System::Metafs(servers)) => servers.apply(action).await,
        (Action::Servers(_), System::NameNode(_)) => bail!("this needs servers of metafs"),
    })
    .await?;

    datanodes.stop().await?;
    match system {
        System::Metafs(servers) => servers.stop().await,
        System::NameNode(namenode) => namenode.stop().await,
    }
}
