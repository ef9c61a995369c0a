//! Azurite, Microsoft's emulator of Azure Blob Storage.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use metafs_e2e::addresses;
use metafs_e2e::daemon::{self, Daemon};
use metafs_namespace::settings::{AzureLocation, Location};
use ring::hmac;
use tokio::process::Command;

const ACCOUNT: &str = "metafs";
const KEY: &[u8] = b"the key of a test";

pub struct Azurite {
    endpoint: String,
    _process: Daemon,
}

impl Azurite {
    /// Starts it with the container `backups`, and writes `accountKey` into `dir`.
    pub async fn start(dir: &Path) -> anyhow::Result<Self> {
        let address = SocketAddr::new(addresses::pick(1)?[0], 10_000);
        let (key, token) = (BASE64_STANDARD.encode(KEY), sas_token(None));
        let mut command = Command::new(daemon::install("azurite").await?);
        command.args(["--disableTelemetry", "--inMemoryPersistence", "--skipApiVersionCheck"]);
        command.args(["--blobHost", &address.ip().to_string()]).current_dir(dir);
        command.env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{key}")).kill_on_drop(true);
        let mut process = Daemon::spawn(dir, "azurite", &mut command)?;
        process.wait_until("Azurite", |_| TcpStream::connect(address).is_ok()).await?;
        let endpoint = format!("http://{address}/{ACCOUNT}");
        let container = format!("{endpoint}/backups?restype=container&{token}");
        daemon::run(Command::new("curl").args(["-fsS", "--noproxy", "*", "-XPUT", &container]))
            .await?;
        std::fs::write(dir.join("accountKey"), key)?;
        Ok(Self { endpoint, _process: process })
    }

    pub fn location_of(&self, container: &str) -> Location {
        Location::Azure(AzureLocation {
            account: ACCOUNT.into(),
            container: container.into(),
            endpoint: Some(self.endpoint.clone()),
            ..AzureLocation::default()
        })
    }
}

/// A shared access signature for a container, or else for the account. Azurite needs the first for
/// batches of deletions, and the second to create a container.
pub fn sas_token(container: Option<&str>) -> String {
    let (rights, end, version) = ("rwdl", "2999-01-01T00:00:00Z", "2019-12-12");
    let (scope, text) = match container {
        Some(name) => {
            let path = format!("/blob/{ACCOUNT}/{name}");
            ("sr=c", format!("{rights}\n\n{end}\n{path}\n\n\n\n{version}\nc\n\n\n\n\n\n"))
        }
        None => ("ss=b&srt=sco", format!("{ACCOUNT}\n{rights}\nb\nsco\n\n{end}\n\n\n{version}\n")),
    };
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, KEY), text.as_bytes());
    let signature = BASE64_STANDARD.encode(signature).replace('+', "%2B").replace('=', "%3D");
    format!("sv={version}&{scope}&sp={rights}&se={end}&sig={signature}")
}
