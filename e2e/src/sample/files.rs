//! The files of a sample.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::answers::Answers;
use super::stored_tokens::StoredTokens;

/// The prefix of the backup's table.
pub const TABLE_PREFIX: &str = "sample";

/// What the programs of the release reported, apart from the [`Answers`] about paths.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// Counts and checksum of the volume and of the export, after their pending deletion.
    pub namespace: Value,
    /// The same at the end of the backup, which is before that deletion.
    pub backed_up: Value,
    pub settings: Value,
    pub datanode_settings: Option<Value>,
    /// The replies in the retry cache.
    pub replies: Vec<Value>,
}

#[derive(Debug)]
pub struct Sample {
    pub dir: PathBuf,
}

impl Sample {
    pub fn of(samples: &Path, format: u32) -> Self {
        Self { dir: samples.join(format!("format-{format}")) }
    }

    /// The data directory of the only server, after `kill -9`.
    pub fn volume(&self) -> PathBuf {
        self.dir.join("volume.tar.gz")
    }

    pub fn export(&self) -> PathBuf {
        self.dir.join("export.bin")
    }

    /// The data directory of the Tablestore emulator.
    pub fn backup(&self) -> PathBuf {
        self.dir.join("backup.tar.gz")
    }

    /// A backup of the volume in the layout of object stores. From format 4 on.
    pub fn objects(&self) -> PathBuf {
        self.dir.join("objects.tar.gz")
    }

    pub fn summary(&self) -> anyhow::Result<Summary> {
        self.read("summary.json")
    }

    pub fn answers(&self) -> anyhow::Result<Answers> {
        self.read("answers.json")
    }

    /// From format 4 on.
    pub fn tokens(&self) -> anyhow::Result<StoredTokens> {
        self.read("tokens.json")
    }

    pub(super) fn record_tokens(&self, tokens: &StoredTokens) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(tokens)? + "\n";
        Ok(std::fs::write(self.dir.join("tokens.json"), text)?)
    }

    pub(super) fn record(&self, summary: &Summary, answers: &Answers) -> anyhow::Result<()> {
        std::fs::write(
            self.dir.join("summary.json"),
            serde_json::to_string_pretty(summary)? + "\n",
        )?;
        let lines: Vec<_> = answers
            .iter()
            .map(|(path, answer)| format!("  {}: {answer}", Value::from(path.as_str())))
            .collect();
        Ok(std::fs::write(
            self.dir.join("answers.json"),
            format!("{{\n{}\n}}\n", lines.join(",\n")),
        )?)
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> anyhow::Result<T> {
        let path = self.dir.join(name);
        let context = || format!("cannot read {}", path.display());
        serde_json::from_slice(&std::fs::read(&path).with_context(context)?).with_context(context)
    }
}
