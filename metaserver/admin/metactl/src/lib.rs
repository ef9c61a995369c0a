//! The command line tool `metactl`. It uses the admin API; `metactl backup` calls the store.

mod access_dir;
mod backup;
mod backup_status;
mod block_backup_status;
mod certificates;
pub mod cluster_client;
mod credentials;
mod cut_lost;
mod datanodes;
mod events;
mod export;
mod format;
pub mod formation;
mod health;
mod move_in;
mod move_out;
mod output;
mod progress;
mod render;
mod settings_file;
mod survivors;
pub mod tls_options;
mod token;
mod top;
mod undelete;
mod verify;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use clap::{CommandFactory as _, Parser, Subcommand};
use clap_complete::Shell;
use metafs_admin_api::{Format, LearnerRequest, LogLevel, NodeId, Status, TransferRequest};
use serde_json::json;

use cluster_client::{ClusterClient, ConnectionOptions, find_member};
pub use move_in::NotPossible;
use output::{Output, pretty};
use progress::Progress;

/// How long `transfer-leader` waits for its target to apply the log.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// Shows and changes the state of a metafs cluster.
#[derive(Parser, Debug)]
#[command(name = "metactl", version, max_term_width = 110)]
pub struct Cli {
    #[command(flatten)]
    connection: ConnectionOptions,
    /// Output format.
    #[arg(short, long, global = true, value_enum, default_value_t)]
    output: Output,
    /// Short for `--output json`.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Shows the role and the progress of each server.
    Status {
        /// Also show the backup. The format is that of `jindo jfs -metaStatus -detail`, with
        /// `_synced=1`.
        #[arg(long)]
        detail: bool,
    },
    /// Shows the members of the cluster, or adds or removes one.
    Members {
        #[command(subcommand)]
        change: Option<MemberChange>,
    },
    /// Shows DataNodes and blocks, assigns racks, and takes DataNodes out of service.
    #[command(subcommand)]
    Datanodes(datanodes::Command),
    /// Shows the users, operations and caller contexts that cause the most load.
    Top(top::Args),
    /// Shows the number of directories, files and bytes.
    Count,
    /// Shows the checksum of the namespace on each member, and the log index that it is for.
    Checksum {
        /// Let each member read all its rows and compare them with its checksum. Fails unless all
        /// members are intact.
        #[arg(long)]
        verify: bool,
    },
    /// Shows what each server and the backup have. It needs no leader.
    Survivors,
    /// Continues a cluster that has lost its majority from the volume of one server.
    ///
    /// The writes that this server lacks are lost. First make sure that the servers that do not
    /// answer are stopped. The command is refused while a quorum answers.
    ContinueFrom {
        /// Node id of the survivor, from `metactl survivors`.
        node_id: NodeId,
    },
    /// Forms a new cluster of servers that were never used.
    Init {
        /// Addresses (host or host:port) of the admin APIs of all first members.
        #[arg(required = true)]
        members: Vec<String>,
        /// YAML file with the first settings. Missing fields have their defaults.
        #[arg(long)]
        settings: Option<PathBuf>,
        /// Format version. The default is the newest one that all these servers support.
        #[arg(long, value_name = "VERSION")]
        format: Option<Format>,
    },
    /// Shows the format version of the cluster and those that its servers support, or raises it.
    Format {
        #[command(subcommand)]
        change: Option<format::Change>,
    },
    /// Transfers the leadership to another member.
    TransferLeader {
        /// Name or node id of the new leader. The default is the voter with the longest log.
        #[arg(long)]
        to: Option<String>,
    },
    /// Shows or changes the replicated settings.
    Settings {
        /// YAML file with the fields to change.
        #[arg(long)]
        set: Option<PathBuf>,
    },
    /// Shows the log filter of a server, or replaces it until the server restarts.
    LogLevel {
        /// For example `info,metafs_consensus=debug`.
        filter: Option<String>,
    },
    /// Writes the whole namespace to a file.
    Export {
        /// The file, which must not exist. `-` is standard output.
        file: PathBuf,
    },
    /// Reads an export into a cluster with an empty namespace.
    Import {
        /// The file. `-` is standard input.
        file: PathBuf,
    },
    /// Moves a running HDFS to metafs, without copying its data.
    #[command(subcommand)]
    MoveIn(move_in::Command),
    /// Moves the cluster back to HDFS, without copying its data.
    #[command(subcommand)]
    MoveOut(move_out::Command),
    /// Shows the state and the progress of a restore from a backup.
    Recovery {
        /// Wait until the restore has ended, and show its progress. Fails if the restore fails.
        #[arg(long)]
        watch: bool,
        #[command(subcommand)]
        repair: Option<Repair>,
    },
    /// Lists, verifies, exports, deletes and reinstates backups, which needs no cluster, or drains a
    /// cluster into its backup.
    Backup(backup::Command),
    /// Lists what was deleted or overwritten, brings it back, or releases its space.
    Undelete(undelete::Command),
    /// Prints the changes below a path as JSON lines. It needs the setting `events`.
    Events(events::Args),
    /// Shows the fingerprints of the cluster keys and certificates that each server has loaded.
    Credentials,
    /// Issues or renews one certificate for all servers of a standalone cluster.
    ///
    /// It writes tls.crt and tls.key. The first run also creates an authority: ca.crt and ca.key.
    IssueCertificate(certificates::Args),
    /// Exchanges the token of a ServiceAccount for a delegation token, and keeps renewing that.
    Token(token::Args),
    /// Shows the versions of metactl and of each server.
    Version,
    /// Prints the script with which a shell completes commands and flags.
    ///
    /// For example in ~/.bashrc: `source <(metactl completions bash)`.
    #[command(alias = "completion")]
    Completions {
        /// The shell.
        shell: Shell,
    },
}

#[derive(Subcommand, Debug)]
enum Repair {
    /// Lists the restored files whose last bytes were only on DataNodes that are gone.
    ///
    /// These files were open for writing, or their last append was not uploaded. Cutting keeps the
    /// beginning of the last block if the backup has it. Replicas of such a block that return
    /// later are deleted, and do not become orphans.
    CutLost {
        /// Close the files without their lost bytes. This cannot be undone, and needs a writable
        /// cluster.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Subcommand, Debug)]
enum MemberChange {
    /// Adds a server as a learner, and makes it a voter when it has caught up.
    Add {
        /// Address of the server's admin API, as host or host:port.
        address: String,
    },
    /// Removes a member. Empty its data directory before it joins a cluster again.
    Remove {
        /// Name or node id.
        member: String,
    },
}

/// Runs the command and returns its output.
///
/// This function is not async. Otherwise the commands would be compiled again in the binary.
pub fn run(cli: Cli, commit: &str) -> anyhow::Result<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(run_command(cli, commit))
}

async fn run_command(cli: Cli, commit: &str) -> anyhow::Result<String> {
    let Cli { connection, output, json, command } = cli;
    let output = if json { Output::Json } else { output };
    let command = match command {
        // These commands work without a cluster.
        Command::Version => return version(connection.connect().ok(), commit, output).await,
        Command::Completions { shell } => return completions(shell),
        Command::Backup(command) => return backup::run(connection, command, output).await,
        Command::MoveIn(command) => return move_in::run(connection, command, output).await,
        Command::IssueCertificate(args) => return output.confirm(certificates::run(args)?),
        Command::Token(args) => return token::run(args).await.map(|()| String::new()),
        command => command,
    };
    let cluster = connection.connect()?;
    match command {
        Command::MoveOut(command) => move_out::run(cluster, command, output).await,
        Command::Status { detail } => {
            let servers = cluster.all_servers().await?;
            let facts = health::facts(&cluster, &servers).await;
            let verdict = metafs_types::verdict::assess(&facts);
            let problems = health::problems(&verdict);
            Ok(match output {
                Output::Table if detail => {
                    backup_status::detail(&servers)
                        + &block_backup_status::detail(&facts)
                        + &problems
                }
                Output::Table => render::status(&servers, &facts, &problems),
                Output::Json => {
                    let mut all = render::status_json(&servers);
                    all["health"] = serde_json::to_value(verdict)?;
                    pretty(&all)?
                }
            })
        }
        Command::Members { change: None } => {
            let (status, _) = cluster.leader().await?;
            match output {
                Output::Table => Ok(render::members(&status)),
                Output::Json => pretty(&status.members),
            }
        }
        Command::Members { change: Some(change) } => {
            output.confirm(change_members(&cluster, change).await?)
        }
        Command::Datanodes(command) => {
            datanodes::run(&cluster.leader().await?.1, command, output).await
        }
        Command::Top(args) => top::run(&cluster, args, output).await,
        Command::Count => {
            let (status, _) = cluster.leader().await?;
            let namespace = &status.namespace;
            match output {
                Output::Json => pretty(&json!({
                    "directories": namespace.directories,
                    "files": namespace.files,
                    "bytes": namespace.bytes,
                    "appliedIndex": status.applied_index,
                })),
                Output::Table => Ok(render::table(
                    &["DIRECTORIES", "FILES", "BYTES"],
                    &[vec![
                        namespace.directories.to_string(),
                        namespace.files.to_string(),
                        namespace.bytes.to_string(),
                    ]],
                )),
            }
        }
        Command::Checksum { verify: true } => {
            let outcomes = verify::all(&cluster).await?;
            let text = match output {
                Output::Table => verify::table(&outcomes),
                Output::Json => pretty(&outcomes)?,
            };
            verify::check(&outcomes).inspect_err(|_| print!("{text}"))?;
            Ok(text)
        }
        Command::Checksum { verify: false } => checksum(&cluster, output).await,
        Command::Survivors => {
            let survivors = survivors::Survivors::find(&cluster).await?;
            match output {
                Output::Table => Ok(survivors.table()),
                Output::Json => pretty(&survivors.json()),
            }
        }
        Command::ContinueFrom { node_id } => {
            let progress = Progress::new(format!("waiting for node {node_id}"));
            let continuing = survivors::continue_from(&cluster, node_id, &progress);
            output.confirm(progress.during(continuing).await?)
        }
        Command::Init { members, settings, format } => {
            let forming = formation::init(&cluster, &members, settings.as_deref(), format);
            output.confirm(Progress::new("forming the cluster").during(forming).await?)
        }
        Command::Format { change } => match (change, output) {
            (Some(format::Change::Raise(options)), _) => {
                output.confirm(format::raise(&cluster, options).await?)
            }
            (None, Output::Table) => Ok(format::table(&cluster.all_servers().await?)),
            (None, Output::Json) => pretty(&format::json(&cluster.all_servers().await?)),
        },
        Command::TransferLeader { to } => {
            let (status, client) = cluster.leader().await?;
            let to = match to {
                Some(wanted) => {
                    let progress = Progress::new(format!("waiting for {wanted} to apply the log"));
                    Some(progress.during(find_successor(&cluster, &status, &wanted)).await?)
                }
                None => None,
            };
            client.transfer_leader(&TransferRequest { to }).await?;
            let (status, _) = cluster.wait_for_leader().await?;
            output
                .confirm(format!("{} is the leader now (term {})\n", status.own.name, status.term))
        }
        Command::Settings { set } => formation::settings(&cluster, set.as_deref(), output).await,
        Command::LogLevel { filter } => {
            let address = cluster.servers().first().context("pass --server")?;
            let client = cluster.server(address)?;
            let level = match filter {
                Some(filter) => client.set_log_level(&LogLevel { filter }).await?,
                None => client.log_level().await?,
            };
            output.show(&level, format!("{}\n", level.filter))
        }
        Command::Recovery { watch, repair: Some(Repair::CutLost { yes }) } => {
            anyhow::ensure!(!watch, "--watch cannot be used with cut-lost");
            cut_lost::run(&cluster.wait_for_leader().await?.1, yes, output).await
        }
        Command::Recovery { watch, repair: None } => {
            backup_status::recovery(&cluster, watch, output).await
        }
        Command::Export { file } => output.confirm(export::export(&cluster, &file).await?),
        Command::Import { file } => output.confirm(export::import(&cluster, &file).await?),
        Command::Undelete(command) => undelete::run(&cluster, command, output).await,
        Command::Events(args) => events::run(cluster, args).await.map(|()| String::new()),
        Command::Credentials => credentials::show(&cluster, output).await,
        Command::Backup(_)
        | Command::MoveIn(_)
        | Command::IssueCertificate(_)
        | Command::Token(_)
        | Command::Version
        | Command::Completions { .. } => {
            unreachable!("handled above")
        }
    }
}

fn completions(shell: Shell) -> anyhow::Result<String> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "metactl", &mut script);
    Ok(String::from_utf8(script)?)
}

async fn version(
    cluster: Option<ClusterClient>,
    commit: &str,
    output: Output,
) -> anyhow::Result<String> {
    let servers = match cluster {
        Some(cluster) => cluster.all_servers().await.unwrap_or_default(),
        None => Vec::new(),
    };
    let value = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "commit": commit,
        "members": format::json(&servers)["members"],
    });
    let mut out = format!("metactl {} ({commit})\n", env!("CARGO_PKG_VERSION"));
    for server in servers {
        let version = server.status.map_or_else(|reason| reason, |status| render::version(&status));
        out.push_str(&format!("{} {version}\n", server.name));
    }
    output.show(&value, out)
}

async fn checksum(cluster: &ClusterClient, output: Output) -> anyhow::Result<String> {
    let servers = cluster.all_servers().await?;
    for server in &servers {
        if let Err(error) = &server.status {
            eprintln!("warning: {} is left out: {error}", server.name);
        }
    }
    let statuses = || servers.iter().filter_map(|server| server.status.as_ref().ok());
    match output {
        Output::Json => pretty(
            &statuses()
                .map(|status| {
                    json!({
                        "name": status.own.name,
                        "appliedIndex": status.applied_index,
                        "checksum": status.namespace.checksum,
                    })
                })
                .collect::<Vec<_>>(),
        ),
        Output::Table => {
            let rows: Vec<_> = statuses()
                .map(|status| {
                    vec![
                        status.own.name.clone(),
                        status.applied_index.to_string(),
                        status.namespace.checksum.clone(),
                    ]
                })
                .collect();
            Ok(render::table(&["NAME", "APPLIED", "CHECKSUM"], &rows))
        }
    }
}

/// Finds the member that is to lead. A damaged one would hand the leadership on at once.
async fn find_successor(
    cluster: &ClusterClient,
    leader: &Status,
    wanted: &str,
) -> anyhow::Result<NodeId> {
    let (id, member) = find_member(leader, wanted)?;
    let (client, deadline) = (cluster.server(&member.admin)?, Instant::now() + APPLY_TIMEOUT);
    while let Ok(status) = client.status().await {
        if let Some(damage) = status.integrity.damage {
            bail!("{} cannot lead, because it is damaged: {damage}", member.name);
        }
        // A new member has the log long before it has applied it, and could serve no client.
        if status.applied_index >= leader.committed_index {
            break;
        }
        if Instant::now() > deadline {
            bail!("{} has not applied the log yet; retry later", member.name);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(id)
}

async fn change_members(cluster: &ClusterClient, change: MemberChange) -> anyhow::Result<String> {
    let (status, client) = cluster.wait_for_leader().await?;
    match change {
        MemberChange::Add { address } => {
            let address = formation::admin_address(&address);
            let new_member = Progress::new(format!("waiting for {address}"))
                .during(survivors::prepare_to_join(&cluster.server(&address)?, &status))
                .await?;
            if let Some(other) = &new_member.cluster_id
                && Some(other) != status.cluster_id.as_ref()
            {
                bail!(
                    "{} belongs to another cluster ({other}): empty its data directory first",
                    new_member.own.name
                );
            }
            let (node_id, member) = (new_member.node_id, new_member.own);
            let name = member.name.clone();
            client.add_learner(&LearnerRequest { node_id, member }).await?;
            let progress = Progress::new(format!("adding {name}"));
            progress.during(formation::promote(cluster, node_id, &progress)).await?;
            Ok(format!("{name} ({node_id}) is a voter now\n"))
        }
        MemberChange::Remove { member } => {
            let (node_id, member) = find_member(&status, &member)?;
            if let Some(healing) = &status.integrity.healing {
                let answer = cluster.server(&member.admin)?.status().await;
                if answer.is_ok_and(|own| own.node_id == node_id && own.health.ready) {
                    bail!("the quorum may need {}. {healing}", member.name);
                }
            }
            client.remove_member(node_id).await?;
            Ok(format!(
                "removed {} ({node_id}); empty its data directory before you use it again\n",
                member.name
            ))
        }
    }
}
