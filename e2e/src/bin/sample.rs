//! Writes a stored sample; see [`metafs_e2e::sample`].

use std::path::PathBuf;

use clap::Parser;
use metafs_e2e::binaries::Programs;

/// Lets the programs of a release write a volume, an export and a backup in their newest format,
/// and records what they answer about them.
#[derive(Parser)]
#[command(name = "metafs-sample")]
struct Cli {
    /// Directory with metaserver and metactl, such as the one that e2e/release prints.
    programs: PathBuf,
    /// Directory in which format-N is created. An existing sample is never replaced.
    #[arg(long, default_value = "e2e/samples")]
    samples: PathBuf,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let Cli { programs, samples } = Cli::parse();
    let sample = metafs_e2e::sample::write(Programs::In(programs), &samples).await?;
    println!("{}", sample.dir.display());
    Ok(())
}
