//! Runs `metactl move-in check`, which needs no cluster.

use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use metafs_hdfs_storage::configuration::{Configuration, Environment};
use metafs_move_in::check::{self, DataNodes, File, Hdfs, KeyResult, Report, Survey, Target};

use super::hdfs_access::HdfsAccess;
use super::running::NameNode;
use crate::output::Output;
use crate::progress::Progress;
use crate::render::{self, counted};

/// Limit of a saved answer of `/jmx`, and of `krb5.conf`, bytes.
const MAX_TEXT: u64 = 64 << 20;

#[derive(clap::Args, Debug)]
pub struct Args {
    /// The web address of a running NameNode: http://HOST:9870 or https://HOST:9871. For a check
    /// that contacts no host, a directory of dfs.namenode.name.dir, or one fsimage file.
    source: PathBuf,
    #[command(flatten)]
    access: HdfsAccess,
    /// The directory with the NameNodes' core-site.xml and hdfs-site.xml, or a saved answer of a
    /// NameNode's /conf. A check of files needs it, and that of a running NameNode reads only
    /// the proxy users and Ranger's files there.
    #[arg(long, value_name = "DIR", env = "HADOOP_CONF_DIR", hide_env_values = true)]
    conf: Option<PathBuf>,
    /// The NameNode's hadoop-policy.xml, which its /conf omits. A check of files finds it in --conf.
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// The directory with the NameNode's ranger-hdfs-security.xml. The default is --conf. On another
    /// host, also copy the files of the plugin's policy cache there.
    #[arg(long, value_name = "DIR")]
    ranger_conf: Option<PathBuf>,
    /// The nameservice that moves, if the configuration has several.
    #[arg(long, value_name = "ID")]
    nameservice: Option<String>,
    /// A saved answer of the active NameNode's /jmx, for the versions and racks of the DataNodes.
    #[arg(long, value_name = "FILE")]
    datanodes: Option<PathBuf>,
    /// The user who runs the NameNodes. The default is the owner of the root directory.
    #[arg(long, value_name = "USER")]
    superuser: Option<String>,
    /// Check for servers on Kubernetes, and not for standalone servers.
    #[arg(long)]
    kubernetes: bool,
    /// The krb5.conf that a MetadataCluster with Kerberos gets.
    #[arg(long, value_name = "FILE", requires = "kubernetes")]
    krb5_conf: Option<PathBuf>,
    /// Write the files for the new cluster into this directory. No file is overwritten.
    #[arg(long, value_name = "DIR")]
    write: Option<PathBuf>,
    /// Accept the obstacle with this name, if it only changes who has access. Can be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    accept: Vec<String>,
    /// Also list what becomes of each key of the configuration.
    #[arg(long)]
    keys: bool,
}

/// The error of a check that has run to its end.
#[derive(Debug, thiserror::Error)]
#[error("the move is not possible yet")]
pub struct NotPossible {
    /// The output of the command.
    pub report: String,
}

pub async fn run(args: Args, output: Output) -> anyhow::Result<String> {
    let progress = Progress::new("asking the NameNode");
    let namenode = match args.source.to_str().filter(|text| text.contains("://")) {
        Some(address) => {
            Some(progress.during(NameNode::ask(args.access.client()?, address)).await?)
        }
        None => None,
    };
    // The small files come first, so that a mistake in them shows before the image is read.
    let configuration = match (&namenode, &args.conf) {
        (Some(namenode), _) => {
            progress.during(namenode.configuration(args.nameservice.as_deref())).await?
        }
        (None, Some(conf)) => Configuration::read(conf, &Environment::of_process())?,
        (None, None) => anyhow::bail!(
            "a check of files needs --conf or HADOOP_CONF_DIR. To check a running NameNode, pass \
             http://HOST:PORT or https://HOST:PORT"
        ),
    };
    let configuration = match &args.policy {
        Some(file) => configuration.with_policy_file(file),
        None => configuration,
    };
    let nameservice = configuration.nameservice(args.nameservice.as_deref())?;
    let datanodes = args.datanodes.as_deref().map(read_datanodes).transpose()?;
    let target = match args.kubernetes {
        true => Target::Kubernetes { krb5_conf: args.krb5_conf.as_deref().map(read).transpose()? },
        false => Target::Standalone,
    };
    let hdfs = |survey| Hdfs {
        survey,
        configuration: &configuration,
        nameservice: &nameservice,
        datanodes: datanodes.as_ref().or(namenode.as_ref().map(|it| &it.datanodes)),
        superuser: args.superuser.as_deref(),
        ranger: args.ranger_conf.as_deref().or(args.conf.as_deref()),
    };
    let empty = Survey::default();
    check::check(&hdfs(&empty), &target)?;

    progress.set("opening the image".into());
    let (path, shown) = (args.source.clone(), progress.clone());
    let survey = match &namenode {
        Some(namenode) => progress.during(namenode.survey(shown)).await?,
        None => {
            anyhow::ensure!(
                path.try_exists().unwrap_or(true),
                "{} does not exist. To check a running NameNode, pass http://HOST:PORT",
                path.display()
            );
            let read = move || Survey::at(&path, &mut |text| shown.set(text));
            progress.during(tokio::task::spawn_blocking(read)).await??
        }
    };
    let mut report = check::check(&hdfs(&survey), &target)?;
    if namenode.is_some() {
        // Files that cannot be read confirm nothing.
        let read = |conf: &Path| Configuration::read(conf, &Environment::of_process()).ok();
        report.compare_with_files(&configuration, args.conf.as_deref().and_then(read).as_ref());
    }
    report.accept(&args.accept);

    let written = match &args.write {
        Some(directory) if report.possible => write(directory, &report.files)?,
        _ => Vec::new(),
    };
    let mut json = serde_json::to_value(&report)?;
    json["files"] = written.iter().map(|path| path.display().to_string()).collect();
    let text = output.show(&json, text(&report, &written, args.keys))?;
    if report.possible { Ok(text) } else { Err(NotPossible { report: text }.into()) }
}

fn read(path: &Path) -> anyhow::Result<String> {
    let mut text = String::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_TEXT).read_to_string(&mut text))
        .with_context(|| format!("cannot read {}", path.display()))?;
    Ok(text)
}

fn read_datanodes(path: &Path) -> anyhow::Result<DataNodes> {
    let mut datanodes = DataNodes::parse(&read(path)?)
        .map_err(|problem| anyhow::anyhow!("{}: {problem}", path.display()))?;
    datanodes.listed_at = path.metadata()?.modified()?;
    Ok(datanodes)
}

fn without_time(text: &str) -> Vec<&str> {
    text.lines().filter(|line| !line.starts_with(DataNodes::LIST_COMMAND)).collect()
}

/// Writes all files or none. One that exists with the same text is no error, so a check can repeat.
fn write(directory: &Path, files: &[File]) -> anyhow::Result<Vec<PathBuf>> {
    let paths: Vec<_> = files.iter().map(|file| directory.join(file.name)).collect();
    let (present, missing): (Vec<_>, Vec<_>) =
        paths.iter().zip(files).partition(|(path, _)| path.exists());
    for (path, file) in present {
        anyhow::ensure!(
            without_time(&read(path)?) == without_time(&file.text),
            "{} exists with other contents: remove it, or pass another directory to --write",
            path.display()
        );
    }
    for (path, file) in missing {
        std::fs::create_dir_all(directory)
            .and_then(|()| std::fs::File::create_new(path)?.write_all(file.text.as_bytes()))
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(paths)
}

fn text(report: &Report, written: &[PathBuf], lists_keys: bool) -> String {
    let Report { namespace, sizes, findings, keys, .. } = report;
    let count = |result| keys.iter().filter(|key| key.result == result).count();
    let mut text = format!(
        "Image:  transaction {}, with {}, {} ({} open), {} and {}\n\
         Keys:   {} carried over, {} not needed, {} reported below\n\
         Server: {} GiB of memory and a volume of {} GiB, for each one\n",
        namespace.txid,
        counted(namespace.directories, "directory").replace("ys", "ies"),
        counted(namespace.files, "file"),
        namespace.open_files,
        counted(namespace.blocks, "block"),
        counted(namespace.snapshots, "snapshot"),
        count(KeyResult::CarriedOver),
        count(KeyResult::NotNeeded),
        count(KeyResult::Reported),
        sizes.memory_gib,
        sizes.volume_gib,
    );
    if lists_keys {
        let row = |key: &check::Key| {
            let result = match key.result {
                KeyResult::CarriedOver => "carried over",
                KeyResult::NotNeeded => "not needed",
                KeyResult::Reported => "reported",
            };
            vec![key.key.clone(), result.to_owned(), key.note.clone()]
        };
        let rows: Vec<_> = keys.iter().map(row).collect();
        text = text + "\n" + &render::table(&["KEY", "RESULT", "NOTE"], &rows);
    }
    // The obstacles come last, where a terminal still shows them.
    for (label, list) in [("Warning", &findings.warnings), ("Accepted", &findings.accepted)] {
        for finding in list {
            let _ = writeln!(text, "\n{label} {finding}");
        }
    }
    for finding in &findings.obstacles {
        let _ = writeln!(text, "\nOBSTACLE {finding}");
        if finding.acceptable {
            let _ =
                writeln!(text, "  To go on with this obstacle, pass --accept {}.", finding.code);
        }
    }
    text.push('\n');
    for path in written {
        let _ = writeln!(text, "Wrote {}", path.display());
    }
    let (obstacles, warnings) = (findings.obstacles.len(), findings.warnings.len());
    let verdict = if report.possible { "possible" } else { "not possible yet" };
    text + &format!("The move is {verdict}. Obstacles: {obstacles}. Warnings: {warnings}.\n")
}
