//! Runs `metactl recovery cut-lost`.

use anyhow::ensure;
use metafs_admin_api::{Client, GivenUp, LostEnds};
use serde_json::json;

use crate::output::Output;
use crate::progress::Progress;
use crate::render::{counted, table, visible};

/// Lists the restored files whose last bytes are lost. With `cuts`, closes them.
pub async fn run(leader: &Client, cuts: bool, output: Output) -> anyhow::Result<String> {
    let mut ends = leader.lost_ends(cuts).await?;
    if cuts {
        let rest = cut_rest(&mut ends, async || Ok(leader.lost_ends(true).await?));
        if let Err(error) = Progress::new("cutting files").during(rest).await {
            // No later call lists the files that are cut already.
            print!("{}", show(&ends, cuts, output)?);
            return Err(error.context("not all files were cut; run the command again"));
        }
    }
    show(&ends, cuts, output)
}

async fn cut_rest(
    all: &mut LostEnds,
    mut cut: impl AsyncFnMut() -> anyhow::Result<LostEnds>,
) -> anyhow::Result<()> {
    while all.remaining > 0 {
        let LostEnds { files, remaining } = cut().await?;
        ensure!(!files.is_empty() || remaining < all.remaining, "the leader makes no progress");
        all.files.extend(files);
        all.remaining = remaining;
    }
    Ok(())
}

fn show(ends: &LostEnds, are_cut: bool, output: Output) -> anyhow::Result<String> {
    let (mut files, mut rows) = (Vec::new(), Vec::new());
    for (path, GivenUp { block, lost_bytes, kept_bytes }) in &ends.files {
        files.push(
            json!({"path": path, "block": block, "lostBytes": lost_bytes, "keptBytes": kept_bytes}),
        );
        let path = path.as_deref().map_or("(deleted)".to_owned(), visible);
        rows.push(vec![kept_bytes.to_string(), lost_bytes.to_string(), block.clone(), path]);
    }
    let list = table(&["KEPT BYTES", "LOST AT LEAST", "BLOCK", "PATH"], &rows);
    let listed = rows.len() as u64;
    let text = match listed + ends.remaining {
        0 => "No restored file has a lost end that can be cut.\n".to_owned(),
        _ if are_cut => format!("{list}Cut and closed {}.\n", counted(listed, "file")),
        all => format!(
            "{list}Listed {listed} of {}. Nothing was changed. If the DataNodes of these blocks \
             are gone for good, pass --yes to close the files without the lost bytes. This \
             cannot be undone: replicas that return later may be deleted.\n",
            counted(all, "file")
        ),
    };
    output.show(&json!({"cut": are_cut, "files": files, "remaining": ends.remaining}), text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(files: usize, remaining: u64) -> LostEnds {
        let lost = GivenUp { block: "blk_1_2".into(), lost_bytes: 3, kept_bytes: 4 };
        LostEnds { files: vec![(Some("/a\nb".into()), lost); files], remaining }
    }

    #[tokio::test]
    async fn cutting_continues_while_files_remain_and_the_leader_makes_progress() {
        let (mut all, mut pages) = (page(2, 3), vec![page(2, 1), page(1, 0)]);
        cut_rest(&mut all, async || Ok(pages.remove(0))).await.unwrap();
        assert_eq!(all, page(5, 0));
        cut_rest(&mut page(2, 3), async || Ok(page(0, 3))).await.unwrap_err();
    }

    #[test]
    fn the_list_escapes_paths_and_counts_the_files_that_it_leaves_out() {
        let text = show(&page(1, 2), false, Output::Table).unwrap();
        assert!(text.contains("/a\\nb\nListed 1 of 3 files. Nothing was changed."), "{text}");
    }
}
