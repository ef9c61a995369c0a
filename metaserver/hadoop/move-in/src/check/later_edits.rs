//! Finds the edits after an image at which the following would stop.

use std::path::Path;

use metafs_hdfs_storage::edits::{EditsError, last_txid};
use metafs_namespace::follow::Change;

use super::finding::{Finding, Findings, MAX_EXAMPLES};
use crate::edits::{Found, Source};

/// Reads the edits that `directory` has after the transaction `txid`.
pub(super) fn check(
    directory: &Path,
    txid: u64,
    findings: &mut Findings,
    progress: &mut dyn FnMut(String),
) -> Result<(), EditsError> {
    let mut finding = Finding::new(
        "UnsupportedEdit",
        "metafs cannot apply these edits, which are newer than the image",
        "Save a new image and check it, which also shows the paths",
    );
    let mut source = Source::open(directory)?;
    let mut is_complete = last_txid(directory)?.is_some() || txid == 0;
    source.continue_after(txid);
    loop {
        let batch = match source.read(u64::MAX)? {
            Found::Edits(batch) => batch,
            // With HA, the other NameNode has them.
            Found::Gap(first) => {
                is_complete = false;
                source.continue_after(first);
                continue;
            }
            Found::End => break,
        };
        progress(format!("checking edit {}", batch.first_txid));
        for (id, edit) in (batch.first_txid..).zip(&batch.edits).filter(|(id, _)| *id > txid) {
            let (Change::Unsupported(reason), None) = (&edit.change, &edit.coding) else {
                continue;
            };
            finding.count += 1;
            if finding.examples.len() < MAX_EXAMPLES {
                let problem = reason.split(". ").next().unwrap_or(reason);
                finding.examples.push(format!("edit {id}: {problem}"));
            }
        }
    }
    if !is_complete {
        findings.warn(Finding::new(
            "EditsNotChecked",
            "This directory lacks edits that are newer than its image, so they were not checked",
            "Check again after the next checkpoint, or on the host of the active NameNode",
        ));
    }
    if finding.count > 0 {
        findings.stop(finding);
    }
    Ok(())
}
