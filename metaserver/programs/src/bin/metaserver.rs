//! The program `metaserver`; see [`metafs_server::lifecycle::run`].

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{Parser, Subcommand};
use metafs_admin_api::{Build, FormatRange};
use metafs_config::{Config, MemoryFlag, Overrides, parse_memory_flag};
use metafs_server::dev::{self, DevOptions};
use metafs_server::worker::{self, WorkerOptions};

const COMMIT: &str = metafs_version::commit!();

/// RocksDB uses it too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs a metafs server, which holds one replica of a file-system namespace.
#[derive(Parser, Debug)]
#[command(
    name = "metaserver",
    version = metafs_version::long!(),
    max_term_width = 110,
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true
)]
struct Cli {
    /// Configuration file of the server.
    #[arg(long, env = "METAFS_CONFIG", required = true)]
    config: Option<PathBuf>,
    /// Name of the server. It overrides the configuration file.
    #[arg(long, env = "METAFS_NAME")]
    name: Option<String>,
    /// Data directory. It overrides the configuration file.
    #[arg(long)]
    data_dir: Option<String>,
    /// Number of threads that answer requests. The default is one fewer than there are cores.
    #[arg(long, env = "METAFS_THREADS")]
    threads: Option<NonZeroUsize>,
    /// Memory by which the server sizes its caches and RocksDB, such as 512Mi or 8Gi. The default
    /// is the limit of its control group, or else a quarter of the machine's memory.
    #[arg(long, env = "METAFS_MEMORY", value_parser = parse_memory_flag)]
    memory: Option<MemoryFlag>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Starts a complete cluster on this machine, for trying metafs out.
    ///
    /// It needs no configuration, and stops with Ctrl-C. Port 0 means any free port.
    Dev(DevOptions),
    /// Runs a stateless worker, which moves blocks between DataNodes, the object store and clients.
    ///
    /// While workers run, the servers leave that work to them. Port 0 means any free port.
    Worker(WorkerOptions),
    /// Prints the version, the commit and the supported format versions as JSON.
    Version,
}

/// By default, mimalloc returns free memory to the system after 4 s, and only in runs of 2 MiB. A
/// container's limit counts what it keeps.
fn return_memory_early() {
    mimalloc::option_set(mimalloc::sys::mi_option_arena_purge_mult, 1);
    mimalloc::option_set(mimalloc::sys::mi_option_allow_thp, 1);
}

fn main() -> ExitCode {
    return_memory_early();
    start(Cli::parse()).unwrap_or_else(|error| {
        eprintln!("metaserver: {error:#}");
        ExitCode::FAILURE
    })
}

fn start(
    Cli { config, name, data_dir, threads, memory, command }: Cli,
) -> anyhow::Result<ExitCode> {
    match command {
        Some(Command::Dev(options)) => return dev::run(options, COMMIT),
        Some(Command::Worker(options)) => return worker::run(options),
        Some(Command::Version) => return print_version(),
        None => {}
    }
    let config = Config::load(&config.context("pass --config")?, Overrides { name, data_dir })?;
    let config = Config { memory: memory.flatten().or(config.memory), ..config };
    metafs_server::prepare_process(&config)?;
    let (log_filter, _flush_guard) = metafs_server::logging::start(&config.log)?;
    metafs_server::logging::warn_of_configuration(&config.warnings);
    Ok(metafs_server::lifecycle::run::run(config, COMMIT, log_filter, threads)?)
}

fn print_version() -> anyhow::Result<ExitCode> {
    let build = Build {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: Some(COMMIT.to_owned()),
        formats: FormatRange::SUPPORTED,
    };
    println!("{}", serde_json::to_string(&build)?);
    Ok(ExitCode::SUCCESS)
}
