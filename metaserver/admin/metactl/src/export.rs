//! Runs `metactl export` and `metactl import`.

use std::fs::{OpenOptions, TryLockError};
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use metafs_admin_api::{Client, ClientError, ClusterClient};
use metafs_types::human;
use tempfile::NamedTempFile;
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;

use crate::progress::Progress;

/// Stands for standard output in an export, and for standard input in an import.
const STANDARD: &str = "-";
/// An import reads so many bytes at once.
pub const PART: usize = 1 << 18;

/// Opens a standard stream as a file, without the buffer of the standard library.
fn open_standard(stream: &impl AsFd) -> io::Result<File> {
    Ok(File::from_std(stream.as_fd().try_clone_to_owned()?.into()))
}

/// Describes the progress of an import. The `total` of a pipe is 0.
fn imported(done: u64, total: u64) -> String {
    match (done * 100).checked_div(total) {
        Some(percent) => {
            format!("imported {} of {}, {percent}%", human::size(done), human::size(total))
        }
        None => format!("imported {}", human::size(done)),
    }
}

/// Opens the incomplete file of an export, and empties what a killed one has left there.
fn claim(part: &Path) -> io::Result<std::fs::File> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(part)?;
    // Some file systems have no locks. And the former holder may just have renamed the file.
    if matches!(file.try_lock(), Err(TryLockError::WouldBlock))
        || part.symlink_metadata()?.ino() != file.metadata()?.ino()
    {
        let message = format!("{} is in use by another export, or is a link", part.display());
        return Err(io::Error::other(message));
    }
    file.set_len(0).map(|()| file)
}

/// Where an export goes. A file gets its name only when it is complete.
pub struct Destination {
    /// The incomplete file and its later name; `None`: standard output.
    file: Option<(NamedTempFile, PathBuf)>,
}

impl Destination {
    /// Returns the destination, and the handle to write to.
    pub fn create(path: &Path) -> anyhow::Result<(Self, std::fs::File)> {
        if path == Path::new(STANDARD) {
            if io::stdout().is_terminal() {
                bail!("a terminal would change the export: name a file, or redirect the output");
            }
            return Ok((Self { file: None }, io::stdout().as_fd().try_clone_to_owned()?.into()));
        }
        if path.exists() {
            bail!("{} already exists", path.display());
        }
        let part = tempfile::Builder::new()
            .prefix(path.file_name().unwrap_or_default())
            .rand_bytes(0)
            .suffix(".part")
            .make_in(path.parent().unwrap_or(path), claim)
            .with_context(|| format!("cannot write {}", path.display()))?;
        let out = part.as_file().try_clone()?;
        Ok((Self { file: Some((part, path.to_owned())) }, out))
    }

    /// Completes the export. Returns the text for standard output, unless that has the export.
    pub fn finish(self, summary: &str) -> anyhow::Result<Option<String>> {
        let Some((part, path)) = self.file else {
            eprintln!("{summary}");
            return Ok(None);
        };
        part.as_file().sync_all().context("cannot write the export")?;
        part.persist(&path).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(Some(format!("{summary} to {}\n", path.display())))
    }
}

/// Runs `metactl export`.
pub async fn export(cluster: &ClusterClient, file: &Path) -> anyhow::Result<String> {
    let (destination, out) = Destination::create(file)?;
    let mut out = File::from_std(out);
    let (status, client) = cluster.elected_leader().await?;
    let (progress, mut done) = (Progress::new("starting the export"), 0);
    let copy = async {
        let mut stream = client.export().await?;
        while let Some(chunk) = stream.next().await {
            let chunk = chunk.context("the export was interrupted")?;
            out.write_all(&chunk).await.context("cannot write the export")?;
            done += chunk.len() as u64;
            progress.set(format!("exported {}", human::size(done)));
        }
        anyhow::Ok(())
    };
    progress.during(copy).await?;
    // Only this reports an error of the last write.
    out.flush().await.context("cannot write the export")?;
    let summary = format!(
        "exported {} directories and {} files ({done} bytes of export)",
        status.namespace.directories, status.namespace.files
    );
    Ok(destination.finish(&summary)?.unwrap_or_default())
}

/// Sends an export of `total` bytes to the leader.
pub async fn upload(
    leader: &Client,
    parts: impl Stream<Item = io::Result<Vec<u8>>> + Send + 'static,
    total: u64,
    progress: &Progress,
) -> Result<(), ClientError> {
    let (mut done, progress) = (0, progress.clone());
    let counted = parts.inspect_ok(move |part| {
        done += part.len() as u64;
        progress.set(imported(done, total));
    });
    leader.import(reqwest::Body::wrap_stream(counted)).await.map(drop)
}

/// Runs `metactl import`.
pub async fn import(cluster: &ClusterClient, file: &Path) -> anyhow::Result<String> {
    let standard = file == Path::new(STANDARD);
    let input = if standard { open_standard(&io::stdin()) } else { File::open(file).await };
    let input = input.with_context(|| format!("cannot read {}", file.display()))?;
    let total = input.metadata().await?.len();
    let progress = Progress::new(imported(0, total));
    let (_, client) = cluster.elected_leader().await?;
    let parts = tokio_util::io::ReaderStream::with_capacity(input, PART).map_ok(Vec::from);
    let uploaded = progress.during(upload(&client, parts, total, &progress)).await;
    uploaded.map_err(|error| match error.is_temporary() {
        true => anyhow::Error::new(error).context("the import was interrupted; run it again"),
        false => error.into(),
    })?;
    let (status, _) = cluster.elected_leader().await?;
    Ok(format!(
        "imported {} directories and {} files\n",
        status.namespace.directories, status.namespace.files
    ))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn an_export_replaces_the_part_of_a_killed_one_but_not_of_a_running_one() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.export");
        std::fs::write(dir.path().join("a.export.part"), "of a killed export").unwrap();
        let (destination, mut out) = Destination::create(&path).unwrap();
        out.write_all(b"new").unwrap();
        let error = format!("{:#}", Destination::create(&path).err().unwrap());
        assert!(error.contains("another export"), "{error}");
        destination.finish("").unwrap();
        assert_eq!(std::fs::read(path).unwrap(), b"new");
        assert_eq!(dir.path().read_dir().unwrap().count(), 1);
    }
}
