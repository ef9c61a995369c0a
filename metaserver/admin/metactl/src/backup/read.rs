//! Runs `metactl backup verify` and `metactl backup export`.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use indicatif::HumanBytes;
use metafs_backup::verify::{self, Damage, ReadError, Reading, Verified};
use metafs_backup::{Retrier, last_good_ms};
use metafs_backup_stores::AnyStore;
use metafs_types::{Backup, moment};
use serde_json::{Value, json};

use super::restorable::Restorable;
use super::retry::retry;
use crate::cluster_client::ConnectionOptions;
use crate::export::Destination;
use crate::output::Output;

#[derive(Args, Debug)]
pub struct Scratch {
    /// Directory in which a long journal is sorted. The default is the data directory of the
    /// server, or else $TMPDIR.
    #[arg(long, value_name = "DIR")]
    temp_dir: Option<PathBuf>,
}

impl Scratch {
    pub fn directory(self, connection: &ConnectionOptions) -> anyhow::Result<PathBuf> {
        if let Some(named) = self.temp_dir {
            tempfile::tempfile_in(&named).context("cannot write to --temp-dir")?;
            return Ok(named);
        }
        let data = connection.server_config().ok().map(|config| config.data_dir);
        Ok(data.filter(|dir| tempfile::tempfile_in(dir).is_ok()).unwrap_or_else(std::env::temp_dir))
    }
}

pub async fn verify(store: &AnyStore, scratch: PathBuf, output: Output) -> anyhow::Result<String> {
    let result = retry(store, async |retrier, progress| {
        let progress = |percent| progress.set(format!("verified {percent}% of {store}"));
        let result = verify::verify(store.rows(), retrier, &Reading::new(scratch, &progress)).await;
        with_last_good_time(store, retrier, result).await
    });
    let result = result.await.context("the backup was not verified")?;
    if let Err(ReadError::Damaged(damage)) = &result {
        let damage = Vec::from_iter(damage.iter().map(|damage| &damage.message));
        let value = json!({ "location": store.to_string(), "intact": false, "damage": damage });
        print!("{}", output.show(&value, String::new())?);
    }
    let verified = result.with_context(|| store.to_string())?;
    let Verified { backup, window, base_backups, bytes, known_damage, .. } = &verified;
    let gaps =
        retry(store, async |retrier, _| verify::gaps(store.rows(), retrier, *window).await).await?;
    let restorable = Restorable { window: Some(*window), gaps, damage: None };
    let mut text = format!(
        "The backup at {store} is intact.\nLatest state: {}\nRestorable: {}\nRead: {}, base \
         backups: {base_backups}\n",
        describe(backup),
        restorable.show(),
        HumanBytes(*bytes),
    );
    if *known_damage > 0 {
        let _ = writeln!(text, "Older base backups with known damage, not read: {known_damage}");
    }
    text.push_str(
        "Not checked: the contents of blocks. --on-leader verifies a block backup too.\n",
    );
    let mut value = to_json(store, &verified);
    value["blocksVerified"] = json!(false);
    value["gaps"] = json!(restorable.gaps);
    output.show(&value, text)
}

pub async fn export(
    store: &AnyStore,
    scratch: PathBuf,
    at: Option<String>,
    file: &Path,
    output: Output,
) -> anyhow::Result<String> {
    let (destination, out) = Destination::create(file)?;
    let result = retry(store, async |retrier, progress| {
        let progress = |percent| progress.set(format!("exported {percent}% of {store}"));
        let reading = Reading::new(scratch, &progress);
        let result =
            verify::export(store.rows(), retrier, &reading, at.as_deref(), Box::new(out)).await;
        with_last_good_time(store, retrier, result).await
    });
    let exported = result.await?.with_context(|| store.to_string())?;
    let text = destination.finish(&format!("exported {}", describe(&exported.backup)))?;
    text.map_or(Ok(String::new()), |text| output.show(&to_json(store, &exported), text))
}

async fn with_last_good_time(
    store: &AnyStore,
    retrier: &Retrier,
    mut result: Result<Verified, ReadError>,
) -> Result<Verified, ReadError> {
    if let Err(ReadError::Damaged(damage)) = &mut result
        && let Some(Damage { key: Some(key), in_base: false, message, .. }) = damage.first_mut()
        && let Some(time_ms) = last_good_ms(store.rows(), retrier, *key).await
    {
        let _ = write!(message, ". Before it, the last good time is {}", moment::show(time_ms));
    }
    result
}

fn describe(backup: &Backup) -> String {
    let Backup { cluster_name, directories, files, last_write_ms, .. } = backup;
    let time = moment::show(*last_write_ms);
    format!("{directories} directories and {files} files of {cluster_name} as of {time}")
}

fn to_json(store: &AnyStore, verified: &Verified) -> Value {
    json!({
        "location": store.to_string(),
        "intact": true,
        "backup": verified.backup,
        "index": verified.index,
        "window": verified.window,
        "rows": verified.rows,
        "bytesRead": verified.bytes,
        "baseBackups": verified.base_backups,
        "damagedBaseBackups": verified.known_damage,
    })
}
