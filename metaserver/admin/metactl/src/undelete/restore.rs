//! `metactl undelete restore`.

use anyhow::{anyhow, bail, ensure};
use clap::Args;
use metafs_admin_api::{
    Client, ClientError, DeletedTree, DeletionSearch, ErrorCode, UndeleteRequest,
};
use serde_json::json;

use super::search::{Search, absolute, set_path};
use super::text::{self, counted, visible};
use crate::losses;
use crate::output::Output;
use crate::progress::Progress;

#[derive(Args, Debug)]
pub(super) struct Options {
    /// A path, for its latest deletion. Or an id from the list; `--path` then chooses a part.
    #[arg(value_name = "PATH|ID")]
    what: Option<String>,
    /// Bring it back under this path instead, which must not exist.
    #[arg(long, value_name = "PATH", conflicts_with = "all")]
    to: Option<String>,
    /// Create the missing directories above it. Those that were not deleted with it get mode 700.
    #[arg(short, long)]
    parents: bool,
    /// Bring back all deletions that match, as after `rm -r /data/*`. This needs `--since`.
    #[arg(long)]
    all: bool,
}

impl Options {
    pub async fn run(
        self,
        leader: &Client,
        mut wanted: DeletionSearch,
        progress: &Progress,
        output: Output,
    ) -> anyhow::Result<String> {
        let Self { what, to, parents: create_parents, all } = self;
        let to = to.map(absolute).transpose()?;
        let id = what.as_deref().and_then(|what| what.parse().ok());
        set_path(&mut wanted, what.filter(|_| id.is_none()))?;
        if all {
            ensure!(id.is_none(), "--all takes a path, not an id");
            ensure!(wanted.since_ms.is_some(), "--all needs --since, such as --since '1h ago'");
            return restore_all(leader, wanted, create_parents, progress, output).await;
        }
        ensure!(
            id.is_none()
                || (wanted.user.is_none() && wanted.since_ms.or(wanted.until_ms).is_none()),
            "an id names one deletion; --user, --since and --until need a path"
        );
        let request = match (id, wanted.path.clone()) {
            (Some(id), path) => UndeleteRequest { id, path, target: to, create_parents },
            (None, Some(given)) => {
                let DeletedTree { id, path, .. } = latest(leader, wanted, &given).await?;
                UndeleteRequest { id, path: Some(path), target: to.or(Some(given)), create_parents }
            }
            (None, None) => bail!("name a path or an id; `metactl undelete list` shows them"),
        };
        let tree = leader.undelete(&request).await.map_err(|error| match conflict(&error) {
            Some(why) => {
                anyhow!("{why}\n--to chooses another path, and --parents creates parents.")
            }
            None => error.into(),
        })?;
        let warning = losses::warning(leader, Some(tree.target.clone())).await.unwrap_or_default();
        output.show(&tree, text::restored(&tree) + &warning + parents_note(create_parents))
    }
}

fn parents_note(create_parents: bool) -> &'static str {
    if create_parents {
        "Check the owners and modes of new parents: they may be private.\n"
    } else {
        ""
    }
}

/// Why the namespace has refused this one tree.
fn conflict(error: &ClientError) -> Option<String> {
    let error = error.api_error().filter(|error| error.code == ErrorCode::Conflict)?;
    Some(visible(&error.message))
}

async fn latest(
    leader: &Client,
    wanted: DeletionSearch,
    path: &str,
) -> anyhow::Result<DeletedTree> {
    let (mut search, mut below) = (Search::new(leader, wanted), 0);
    while let Some(tree) = search.next().await? {
        if tree.path == path || tree.target == path {
            if tree.path != path && tree.directories > 0 {
                check_only_in_trash(search, &tree).await?;
            }
            return Ok(tree);
        }
        below += 1;
    }
    ensure!(below > 0, "no kept deletion of {path} matches");
    let below = counted(below, "deletion");
    bail!("{path} itself is not kept, but {below} below it; add --all --since TIME for these")
}

/// A trash also has a directory for each parent of a file in it. Such a one must not hide the
/// deletion of the real directory.
async fn check_only_in_trash(mut older: Search<'_>, trashed: &DeletedTree) -> anyhow::Result<()> {
    while let Some(tree) = older.next().await? {
        ensure!(
            tree.path != trashed.target,
            "{} was deleted, and was also in a trash. Choose with `restore ID --path PATH`:\n{}",
            visible(&trashed.target),
            text::list(&[trashed.clone(), tree]).trim_end()
        );
    }
    Ok(())
}

/// The newest comes first. So a directory is back before what was deleted from it earlier.
async fn restore_all(
    leader: &Client,
    wanted: DeletionSearch,
    create_parents: bool,
    progress: &Progress,
    output: Output,
) -> anyhow::Result<String> {
    let (top, mut search) = (wanted.path.clone(), Search::new(leader, wanted));
    let (mut deletions, mut files, mut refused) = (0, 0, 0);
    while let Some(DeletedTree { id, path, .. }) = search.next().await? {
        let request = UndeleteRequest { id, path: Some(path), target: None, create_parents };
        match leader.undelete(&request).await {
            Ok(tree) => (deletions, files) = (deletions + 1, files + tree.files),
            Err(error) => {
                let Some(why) = conflict(&error) else {
                    bail!("{error}\n{deletions} are back. The same command brings the rest back.");
                };
                eprintln!("Deletion {id} stays kept: {why}");
                refused += 1;
            }
        }
        progress.set(format!("brought {} back", counted(deletions, "deletion")));
    }
    let done = format!("{} with {}", counted(deletions, "deletion"), counted(files, "file"));
    ensure!(refused == 0, "brought back {done}, but not {refused} more");
    ensure!(deletions > 0, "no kept deletion matches");
    let warning = losses::warning(leader, top).await.unwrap_or_default();
    let text = format!("Brought back {done}.\n{warning}{}", parents_note(create_parents));
    output.show(&json!({"deletions": deletions, "files": files}), text)
}
