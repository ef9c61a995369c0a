//! The program `metafs-operator`.

use clap::{CommandFactory as _, FromArgMatches as _};
use metafs_operator::config::Options;

fn main() -> std::process::ExitCode {
    let matches = Options::command().version(metafs_version::long!()).get_matches();
    let options = Options::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    metafs_operator::process::start(options)
}
