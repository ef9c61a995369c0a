//! The program: loads the configuration, and serves until SIGTERM or SIGINT.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context;
use clap::Parser;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tracing_subscriber::EnvFilter;

use crate::config::Config;
use crate::server::{acceptor, control_router, serve};
use crate::service::Service;

/// The former name of `TABLESTORE_EMULATOR_CONFIG`.
const FORMER_CONFIG_VARIABLE: &str = "TABLESTORE_LOCAL_CONFIG";

/// Emulates Tablestore for development, tests and demos. Do not use it in production.
///
/// By default, it serves HTTP on 127.0.0.1:8087 and keeps the rows in memory. The instance is
/// `local`, the access key `testid`, and its secret `testsecret`.
#[derive(Parser, Debug)]
#[command(name = "tablestore-emulator", version, max_term_width = 110)]
struct Cli {
    /// Configuration file (YAML).
    #[arg(long, env = "TABLESTORE_EMULATOR_CONFIG")]
    config: Option<PathBuf>,
    /// Address for HTTP. It overrides the configuration file.
    #[arg(long)]
    listen: Option<SocketAddr>,
    /// Address of the control API. It overrides the configuration file.
    #[arg(long)]
    control: Option<SocketAddr>,
    /// Directory for the rows. It overrides the configuration file.
    #[arg(long, conflicts_with = "in_memory")]
    data_dir: Option<PathBuf>,
    /// Keep the rows in memory, even if the configuration file has a directory for them.
    #[arg(long)]
    in_memory: bool,
}

/// Runs the emulator with the arguments of this process.
pub fn main() -> ExitCode {
    match run(Cli::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("tablestore-emulator: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(cli: Cli) -> anyhow::Result<()> {
    let Cli { config, listen, control, data_dir, in_memory } = cli;
    let config = config.or_else(|| std::env::var_os(FORMER_CONFIG_VARIABLE).map(PathBuf::from));
    let mut config = config.map_or_else(|| Ok(Config::default()), |path| Config::load(&path))?;
    config.listen = listen.unwrap_or(config.listen);
    config.control = control.or(config.control);
    config.data_dir = data_dir.or(config.data_dir).filter(|_| !in_memory);
    let filter = EnvFilter::try_new(&config.log).context("invalid value of `log`")?;
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(false)
        .with_writer(std::io::stderr)
        .init();
    tokio::runtime::Runtime::new()?.block_on(start(config))
}

async fn start(config: Config) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let (stop, stopping) = watch::channel(false);
    let until = |mut stopping: watch::Receiver<bool>| async move {
        // An error means that the sender was dropped, which also ends the process.
        let _ = stopping.wait_for(|stop| *stop).await;
    };
    let service = Arc::new(match &config.data_dir {
        Some(dir) => Service::open(config.service.clone(), dir)
            .with_context(|| format!("cannot open {}", dir.display()))?,
        None => Service::in_memory(config.service.clone())?,
    });
    let tls = match &config.tls {
        Some(tls) => Some((acceptor(&tls.certificate, &tls.key)?, listen(tls.listen).await?)),
        None => None,
    };
    let control = match config.control {
        Some(address) => Some(listen(address).await?),
        None => None,
    };
    // The HTTP port is bound last, so a successful probe of it means that all ports are open.
    let listener = listen(config.listen).await?;
    let mut servers =
        vec![tokio::spawn(serve(listener, None, service.clone(), until(stopping.clone())))];
    if let Some((acceptor, listener)) = tls {
        let stopping = until(stopping.clone());
        servers.push(tokio::spawn(serve(listener, Some(acceptor), service.clone(), stopping)));
    }
    if let Some(listener) = control {
        let stopping = until(stopping.clone());
        let router = control_router(service.clone());
        servers.push(tokio::spawn(async move {
            let served = axum::serve(listener, router).with_graceful_shutdown(stopping).await;
            if let Err(error) = served {
                tracing::error!(%error, "the control API failed");
            }
        }));
    }
    tracing::info!(
        listen = %config.listen,
        data = config.data_dir.as_ref().map(|dir| dir.display().to_string()),
        instances = ?service.settings().instances,
        "emulating Tablestore for development, tests and demos; do not use in production"
    );
    tokio::select! { _ = terminate.recv() => {}, _ = interrupt.recv() => {} }
    tracing::info!("shutting down");
    stop.send_replace(true);
    for server in servers {
        server.await.context("a server panicked")?;
    }
    Ok(())
}

async fn listen(address: SocketAddr) -> anyhow::Result<TcpListener> {
    TcpListener::bind(address).await.with_context(|| format!("cannot listen on {address}"))
}
