//! Runs `metactl export` and `metactl import`, and shows the progress in a terminal.

use std::io::{self, IsTerminal, Write as _};
use std::os::fd::AsFd;
use std::path::Path;

use anyhow::{Context as _, bail};
use futures::{StreamExt as _, TryStreamExt as _};
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;

use crate::cluster_client::ClusterClient;

/// Stands for standard output in an export, and for standard input in an import.
const STANDARD: &str = "-";

/// Opens a standard stream as a file, without the buffer of the standard library.
fn open_standard(stream: &impl AsFd) -> io::Result<File> {
    Ok(File::from_std(stream.as_fd().try_clone_to_owned()?.into()))
}

/// Prints the number of transferred bytes every 4 MiB, if standard error is a terminal.
struct Progress {
    verb: &'static str,
    total: Option<u64>,
    done: u64,
    shown: u64,
    terminal: bool,
}

impl Progress {
    fn new(verb: &'static str, total: Option<u64>) -> Self {
        Self { verb, total, done: 0, shown: 0, terminal: std::io::stderr().is_terminal() }
    }

    fn add(&mut self, bytes: usize) {
        self.done += bytes as u64;
        if self.terminal && self.done - self.shown >= 4 << 20 {
            self.shown = self.done;
            let percent =
                self.total.filter(|total| *total > 0).map(|total| self.done * 100 / total);
            let percent = percent.map_or_else(String::new, |percent| format!(" ({percent}%)"));
            eprint!("\r{} {} MiB{percent}", self.verb, self.done >> 20);
            let _ = std::io::stderr().flush();
        }
    }

    fn finish(&self) {
        if self.shown > 0 {
            eprintln!();
        }
    }
}

/// Runs `metactl export`. The file gets its name only when it is complete.
pub async fn export(cluster: &ClusterClient, file: &Path) -> anyhow::Result<String> {
    let standard = file == Path::new(STANDARD);
    if !standard && file.exists() {
        bail!("{} already exists", file.display());
    }
    let (status, client) = cluster.leader().await?;
    let part = file.with_extension("part");
    let out = if standard { open_standard(&io::stdout()) } else { File::create(&part).await };
    let mut out = out.with_context(|| format!("cannot write {}", part.display()))?;
    let mut stream = client.export().await?;
    let mut progress = Progress::new("exported", None);
    while let Some(chunk) = stream.next().await {
        let chunk = chunk.context("the export was interrupted")?;
        out.write_all(&chunk).await.context("cannot write the export")?;
        progress.add(chunk.len());
    }
    // Only this reports an error of the last write.
    out.flush().await.context("cannot write the export")?;
    progress.finish();
    let summary = format!(
        "exported {} directories and {} files ({} bytes of export)",
        status.namespace.directories, status.namespace.files, progress.done
    );
    if standard {
        // Standard output must have only the export.
        eprintln!("{summary}");
        return Ok(String::new());
    }
    out.sync_all().await?;
    tokio::fs::rename(&part, file).await?;
    Ok(format!("{summary} to {}\n", file.display()))
}

/// Runs `metactl import`.
pub async fn import(cluster: &ClusterClient, file: &Path) -> anyhow::Result<String> {
    let standard = file == Path::new(STANDARD);
    let input = if standard { open_standard(&io::stdin()) } else { File::open(file).await };
    let input = input.with_context(|| format!("cannot read {}", file.display()))?;
    let mut progress = Progress::new("imported", Some(input.metadata().await?.len()));
    let (_, client) = cluster.leader().await?;
    let stream = tokio_util::io::ReaderStream::with_capacity(input, 1 << 18)
        .inspect_ok(move |chunk| progress.add(chunk.len()));
    client.import(reqwest::Body::wrap_stream(stream)).await?;
    let (status, _) = cluster.leader().await?;
    Ok(format!(
        "imported {} directories and {} files\n",
        status.namespace.directories, status.namespace.files
    ))
}
