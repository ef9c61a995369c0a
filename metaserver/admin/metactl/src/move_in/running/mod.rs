//! Gets the inputs of the check from the web server of a running NameNode.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use md5::{Digest as _, Md5};
use metafs_hadoop_client::http::{self, Client};
use metafs_hdfs_storage::configuration::{Configuration, Environment};
use metafs_hdfs_storage::image::Image;
use metafs_move_in::check::{DataNodes, Running, Survey};
use metafs_types::human;
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;

use crate::progress::Progress;

/// Limit of an answer of `/conf` or `/jmx`, bytes.
const MAX_TEXT: u64 = 64 << 20;
/// Limit of an image, bytes.
const MAX_IMAGE: u64 = 1 << 40;

pub struct NameNode {
    web: Web,
    running: Running,
    pub datanodes: DataNodes,
}

impl NameNode {
    /// Asks for the state and the DataNodes. A path in `address`, as from a browser, is ignored.
    pub async fn ask(client: Client, address: &str) -> anyhow::Result<Self> {
        let web = Web { client, origin: http::parse(address)?.origin().ascii_serialization() };
        let own = |name: &str| format!("Hadoop:service=NameNode,name={name}");
        let answer = web.jmx(&own("NameNodeInfo")).await.context(
            "cannot ask the NameNode's web server (usually http://HOST:9870 or https://HOST:9871)",
        )?;
        let info = &answer["beans"][0];
        ensure!(
            info["LiveNodes"].is_string(),
            "{} is no NameNode, or is still starting",
            web.origin
        );
        // A metafs server answers with its own version, and with an image that is only for reports.
        let version = info["SoftwareVersion"].as_str().unwrap_or_default();
        ensure!(
            !matches!(version.split('.').next(), Some("0" | "1")),
            "{} is a server of metafs {version}. Give the address of a NameNode",
            web.origin
        );
        let datanodes = DataNodes::parse(&answer.to_string())
            .map_err(|problem| anyhow!("{}/jmx: {problem}", web.origin))?;
        let state = web.jmx(&own("FSNamesystemState")).await?;
        let running = Running::of(info, &state["beans"][0]);
        Ok(Self { web, running, datanodes })
    }

    /// The configuration, whose variables have the values of the NameNode's process.
    ///
    /// It fails if the NameNode belongs to another nameservice than `wanted`.
    pub async fn configuration(&self, wanted: Option<&str>) -> anyhow::Result<Configuration> {
        let Web { client, origin } = &self.web;
        let runtime = self.web.jmx("java.lang:type=Runtime").await?;
        let properties = pairs(&runtime["beans"][0]["SystemProperties"]);
        let mut environment = Environment::of_process();
        if !properties.is_empty() {
            environment = environment.with_reported(properties);
        }
        let url = format!("{origin}/conf");
        let text = client.text(&url, MAX_TEXT).await.map_err(advise)?;
        let mut configuration = Configuration::from_answer(&text, &url, &environment)?;
        if configuration.uses_environment() {
            // Only this form has the variables replaced. Old NameNodes choose it by the query.
            configuration.resolve(pairs(&self.web.json("/conf?format=json").await?["properties"]));
        }
        if let (Some(wanted), Some(own)) = (wanted, configuration.get("dfs.nameservice.id")?) {
            ensure!(wanted == own, "{origin} is a NameNode of {own:?}, and not of {wanted:?}");
        }
        Ok(configuration)
    }

    /// Downloads and reads the newest image.
    pub async fn survey(&self, progress: Progress) -> anyhow::Result<Survey> {
        let url = format!("{}/imagetransfer?getimage=1&txid=latest", self.web.origin);
        let running = self.running.clone();
        let file = match (self.download(&url, &progress).await, running.obstacle_of_download()) {
            (Err(error), Some(obstacle)) => return Err(anyhow!("{error:#}. {obstacle}")),
            (file, _) => file?,
        };
        let read = move || -> anyhow::Result<Survey> {
            let image = Image::from_file(file, Path::new(&url))?;
            Ok(Survey::of_running(&image, &running, &mut |text| progress.set(text))?)
        };
        tokio::task::spawn_blocking(read).await?
    }

    /// An image contains the keys of tokens. The file has no name, so even a kill leaves no copy.
    async fn download(&self, url: &str, progress: &Progress) -> anyhow::Result<std::fs::File> {
        let no_room = || {
            let directory = std::env::temp_dir();
            format!("cannot keep the image in {} (set TMPDIR)", directory.display())
        };
        let mut file = tokio::fs::File::from_std(tempfile::tempfile().with_context(no_room)?);
        let mut body = self.web.client.get(url, MAX_IMAGE).await.map_err(advise)?;
        let expected = body.header("x-md5-digest").map(str::to_ascii_lowercase);
        let expected = expected.with_context(|| {
            format!("{url}: the image has no MD5 digest. Check again after the next checkpoint")
        })?;
        let total =
            body.length().map(|bytes| format!(" of {}", human::size(bytes))).unwrap_or_default();
        let (mut digest, mut done) = (Md5::new(), 0);
        while let Some(chunk) = body.chunk().await? {
            digest.update(&chunk);
            file.write_all(&chunk).await.with_context(no_room)?;
            done += chunk.len() as u64;
            progress.set(format!("downloading the image: {}{total}", human::size(done)));
        }
        file.flush().await.with_context(no_room)?;
        let found = hex::encode(digest.finalize());
        ensure!(
            found == expected,
            "{url}: the image is damaged: its MD5 digest is {found}, but the NameNode has recorded \
             {expected:.32}"
        );
        Ok(file.into_std().await)
    }
}

struct Web {
    client: Client,
    /// The scheme, the host and the port.
    origin: String,
}

impl Web {
    async fn jmx(&self, bean: &str) -> anyhow::Result<Value> {
        self.json(&format!("/jmx?qry={bean}")).await
    }

    async fn json(&self, path: &str) -> anyhow::Result<Value> {
        let url = format!("{}{path}", self.origin);
        let body = self.client.get_as(&url, "application/json", MAX_TEXT).await.map_err(advise)?;
        serde_json::from_slice(&body.bytes().await?)
            .with_context(|| format!("{url}: the answer is not JSON"))
    }
}

fn advise(error: http::Error) -> anyhow::Error {
    let advice = match error.status {
        Some(403) => "Use a NameNode's principal, or a user of dfs.cluster.administrators",
        None if error.message.contains("UnknownIssuer") => "Pass its authority as --hdfs-ca-file",
        _ => return error.into(),
    };
    anyhow!("{}. {advice}", error.message.trim_end_matches('.'))
}

/// Reads a list of objects with a `key` and a `value`.
fn pairs(list: &Value) -> BTreeMap<String, String> {
    let pair =
        |it: &Value| Some((it["key"].as_str()?.to_owned(), it["value"].as_str()?.to_owned()));
    list.as_array().into_iter().flatten().filter_map(pair).collect()
}
