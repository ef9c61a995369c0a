//! MinIO, a real S3 server, on a loopback address of its own and with fixed credentials.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use metafs_namespace::Settings;
use metafs_namespace::settings::{BackupMode, BackupSettings, Location, S3Location};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::process::Command;

use crate::addresses;
use crate::cluster::{Cluster, Options, TIMEOUT};
use crate::daemon::{self, Daemon};
use crate::security::certificate;
use crate::tablestore::{KEY_ID, KEY_SECRET};
use crate::wait::eventually;

/// The bucket that exists from the start.
pub const BUCKET: &str = "backups";

/// A MinIO process. It has the access key of the Tablestore emulator.
#[derive(Debug)]
pub struct Minio {
    process: Option<Daemon>,
    address: SocketAddr,
    has_tls: bool,
    credentials: PathBuf,
    data: PathBuf,
    dir: TempDir,
    _ports: addresses::Ports,
}

impl Minio {
    /// Starts a server for HTTP. Installs it first, if that is needed.
    pub async fn start() -> anyhow::Result<Self> {
        Self::start_with(None, false).await
    }

    /// Starts a server with its objects in `data`. With TLS, it has a CA of its own.
    pub async fn start_with(data: Option<&Path>, has_tls: bool) -> anyhow::Result<Self> {
        let dir = tempfile::tempdir()?;
        let path = |name: &str| dir.path().join(name);
        let host = *addresses::pick(1)?.first().context("an address")?;
        // MinIO also listens on 127.0.0.1, so its port must be free there too.
        let ports = addresses::Ports::reserve()?;
        let (data, credentials) = (data.map_or_else(|| path("data"), Path::to_owned), path("keys"));
        for directory in [&data.join(BUCKET), &credentials, &path("certs")] {
            std::fs::create_dir_all(directory)?;
        }
        std::fs::write(credentials.join("accessKeyId"), KEY_ID)?;
        std::fs::write(credentials.join("accessKeySecret"), KEY_SECRET)?;
        if has_tls {
            certificate::issue(dir.path(), &[host])?;
            std::fs::copy(path("cert.pem"), path("certs/public.crt"))?;
            std::fs::copy(path("key.pem"), path("certs/private.key"))?;
            std::fs::copy(path("ca.pem"), credentials.join("ca.crt"))?;
        }
        let address = SocketAddr::new(host, ports.base + 1);
        let mut minio =
            Self { process: None, address, has_tls, credentials, data, dir, _ports: ports };
        minio.start_process().await?;
        Ok(minio)
    }

    /// Starts the process, for example after [`Self::kill`], and waits until it takes requests.
    pub async fn start_process(&mut self) -> anyhow::Result<()> {
        let mut command = Command::new(daemon::install("minio").await?);
        command.args(["server", "--certs-dir", "certs", "--address", &self.address.to_string()]);
        command.arg(&self.data).current_dir(&self.dir).kill_on_drop(true);
        command.env_clear().env("HOME", self.dir.path()).envs([
            ("MINIO_ROOT_USER", KEY_ID),
            ("MINIO_ROOT_PASSWORD", KEY_SECRET),
            ("MINIO_UPDATE", "off"),
            ("MINIO_BROWSER", "off"),
            ("MINIO_PROMETHEUS_AUTH_TYPE", "public"),
            // It reserves less memory, and accepts the system's disk.
            ("MINIO_CI_CD", "on"),
        ]);
        let process = self.process.insert(Daemon::spawn(self.dir.path(), "minio", &mut command)?);
        process.wait_until("MinIO", |log| log.contains("API: ")).await?;
        let is_ready = async || self.curl("/minio/health/cluster", &[]).await.map(Some);
        eventually("MinIO to be ready", TIMEOUT, is_ready).await.map(drop)
    }

    /// Sends SIGKILL and waits until the process has ended.
    pub async fn kill(&mut self) -> anyhow::Result<()> {
        self.process.take().context("MinIO does not run")?.kill().await
    }

    pub fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let pid = self.pid().and_then(|pid| Pid::from_raw(pid.cast_signed()));
        Ok(kill_process(pid.context("MinIO does not run")?, signal)?)
    }

    /// The process id, if the process runs.
    pub fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(|process| process.pid)
    }

    pub fn endpoint(&self) -> String {
        format!("{}://{}", if self.has_tls { "https" } else { "http" }, self.address)
    }

    pub fn location(&self) -> Location {
        self.location_of(BUCKET)
    }

    pub fn location_of(&self, bucket: &str) -> Location {
        let endpoint = Some(self.endpoint());
        Location::S3(S3Location { bucket: bucket.into(), endpoint, ..S3Location::default() })
    }

    /// The settings of a cluster for a backup in this server.
    pub fn settings(&self, mode: BackupMode, prefix: &str) -> BackupSettings {
        BackupSettings::new(mode, self.location(), prefix.into())
    }

    /// A directory with the access key, and with the CA if there is one.
    pub fn credentials(&self) -> &Path {
        &self.credentials
    }

    /// Writes temporary credentials into `dir` that allow only these actions, such as
    /// `s3:GetObject`.
    pub async fn write_limited_credentials(
        &self,
        dir: &Path,
        actions: &[&str],
    ) -> anyhow::Result<()> {
        let policy = serde_json::json!({
            "Version": "2012-10-17",
            "Statement": [{ "Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"] }],
        });
        let form = format!("Action=AssumeRole&Version=2011-06-15&Policy={policy}");
        let user = format!("{KEY_ID}:{KEY_SECRET}");
        let options = ["--aws-sigv4", "aws:amz:us-east-1:sts", "--user", &user, "--data", &form];
        let xml = self.curl("/", &options).await?;
        for (file, tag) in [
            ("accessKeyId", "<AccessKeyId>"),
            ("accessKeySecret", "<SecretAccessKey>"),
            ("securityToken", "<SessionToken>"),
        ] {
            let value = xml.split(tag).nth(1).and_then(|rest| rest.split('<').next());
            std::fs::write(dir.join(file), value.context(tag)?)?;
        }
        Ok(())
    }

    /// The number of S3 requests that the process has served.
    pub async fn requests(&self) -> anyhow::Result<u64> {
        let metrics = self.curl("/minio/metrics/v3/api/requests", &[]).await?;
        let counters = metrics.lines().filter(|line| line.starts_with("minio_api_requests_total{"));
        let values = counters.filter_map(|line| line.rsplit(' ').next()).map(str::parse::<f64>);
        Ok(values.sum::<Result<f64, _>>()? as u64)
    }

    async fn curl(&self, path: &str, options: &[&str]) -> anyhow::Result<String> {
        let mut command = Command::new("curl");
        command.args(["-fsS", "--noproxy", "*", "--max-time", "20"]).args(options);
        if self.has_tls {
            command.arg("--cacert").arg(self.dir.path().join("ca.pem"));
        }
        daemon::output(command.arg(self.endpoint() + path)).await
    }
}

/// Forms a cluster that has the access key and these settings from the start.
pub async fn form_with_backup(backup: BackupSettings, options: Options) -> anyhow::Result<Cluster> {
    let settings = Settings { backup: Some(backup), ..options.settings };
    Cluster::formed_with_credentials(Options { settings, ..options }).await
}
