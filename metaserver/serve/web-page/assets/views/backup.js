// The cards of the overview about the backup, a restore, and undelete.

import { h } from "../lib/dom.js";
import { bytes, count, counted, duration, time, zonedTime } from "../lib/format.js";
import { badge, card, facts, note, progress } from "../lib/widgets.js";
import { contentsDoubt, contentsFacts, contentsNotes } from "./block-backup.js";

/** @import { BackupStatus, BackupVerification, Progress, RecoveryStatus } from "../lib/types.js" */

/** @type {Record<string, string>} */
const PHASES = {
  WaitingForOwner: "Waiting for its owner",
  TakingOver: "Taking over",
  Backfill: "Writing the base backup",
  Tailing: "Behind",
  BackupExists: "Another backup exists",
};

/** @param {string} label @param {Progress} state */
function rows(label, { percent, rowsDone, rowsTotal, etaSeconds }) {
  return note(
    progress(label, percent, 100),
    `${count(rowsDone)} of ${counted(rowsTotal, "row")}`,
    etaSeconds !== undefined && percent < 100 && `, ${duration(etaSeconds)} left`,
  );
}

/** @param {BackupStatus} backup @returns {([string, string] | false)[]} */
const place = ({ location, window }) => [
  // A leader of version 0.1.0 has only this store.
  ["Store", location || "Tablestore"],
  !!window && ["Restorable from", zonedTime(Math.min(window.earliestMs + 999, window.latestMs))],
  !!window && ["Restorable until", zonedTime(window.latestMs)],
];

/** @param {BackupVerification} verification */
function verified({ lastSuccessMs, intervalMs }) {
  const schedule = intervalMs ? `every ${duration(intervalMs / 1000)}` : "no schedule";
  return `${lastSuccessMs ? time(lastSuccessMs) : "never"} · ${schedule}`;
}

/** @param {BackupVerification} verification */
const verificationNotes = ({ runningPercent: percent, damage, problem }) => [
  percent !== undefined && note(progress("Verification", percent, 100), `Verifying: ${percent}%`),
  damage && note(`Damage was found at ${time(damage.foundMs)}: ${damage.message}`),
  problem && note(`The verification waits: ${problem.message}`),
];

/** @param {BackupStatus | null} backup @param {boolean} hasDatanodes */
export function backupCard(backup, hasDatanodes) {
  const blocks = backup?.blocks;
  if (!backup?.upload) {
    const [state, why] =
      backup?.mode === "AsyncUpload"
        ? ["Unknown", "The leader has not reported on it."]
        : ["Off", "Changes are not backed up."];
    const known = backup && facts(...place(backup), ...contentsFacts(blocks));
    return card("Backup", badge("plain", state), known, note(why), contentsNotes(blocks));
  }
  const { phase, synced, lagMs, lagEntries, checkpointTimeMs, backfill, problem } = backup.upload;
  const { verification } = backup;
  const doubt = synced ? (problem ? "Failing" : contentsDoubt(blocks)) : (PHASES[phase] ?? phase);
  const lacksObjects =
    blocks?.damagedBlocks || blocks?.checkingDamage || blocks?.historyDamagedUntilMs;
  const isDamaged = !!(verification?.damage || lacksObjects);
  const state = doubt ? badge("warning", doubt) : badge("good", "Up to date");
  return card(
    "Backup",
    isDamaged ? badge("critical", "Damaged") : state,
    facts(
      ...place(backup),
      !backup.window && checkpointTimeMs > 0 && ["Last change", time(checkpointTimeMs)],
      ["Lag", `${counted(lagEntries, "entry", "entries")}, ${duration(lagMs / 1000)}`],
      !!verification && ["Verified", verified(verification)],
      ...contentsFacts(blocks, isDamaged),
    ),
    backfill && rows("Base backup", backfill),
    problem && note(problem.message),
    verification && verificationNotes(verification),
    hasDatanodes &&
      !blocks?.enabled &&
      note("The contents of files on DataNodes are not backed up: the block backup is off."),
    contentsNotes(blocks),
  );
}

/** @param {RecoveryStatus} restore @param {boolean} isReadOnly */
export function restoreCard(restore, isReadOnly) {
  const { state, source, targetTimeMs, recoveredTimeMs, blocks, problem } = restore;
  const level = state === "Failed" ? "critical" : state === "Finished" ? "good" : "notice";
  const next = blocks
    ? "Check the files before you open the cluster with another mode."
    : "Lost blocks are counted when the DataNodes have reported.";
  return card(
    "Restore",
    badge(level, state),
    facts(
      !!source && ["Source", source.name],
      !!targetTimeMs && ["Target time", zonedTime(targetTimeMs)],
      !!recoveredTimeMs && ["State of", zonedTime(recoveredTimeMs)],
      !!blocks && ["Files with lost blocks", count(blocks.filesWithLostBlocks)],
      !!blocks && ["Files that will lose appends", count(blocks.filesToCutBack)],
      !!blocks?.suspectFiles && ["Files that may have wrong bytes", count(blocks.suspectFiles)],
      !!blocks?.openFiles && ["Files that were being written", count(blocks.openFiles)],
      !!blocks && ["Newer blocks without a file", count(blocks.orphanedBlocks)],
      !!blocks && ["DataNodes that reported", count(blocks.reportedDatanodes)],
    ),
    (state !== "Waiting" || !problem) && rows("Restore", restore.progress),
    problem && note(problem.message),
    state === "Finished" && isReadOnly && note(next),
  );
}

/** @param {import("../lib/types.js").UndeleteStatus | null} kept */
export function undeleteCard(kept) {
  if (!kept) return card("Undelete", badge("plain", "Off"), note("Deleted files are not kept."));
  return card(
    "Undelete",
    h("a", { href: "#/deleted/" }, counted(kept.deletions, "deletion")),
    facts(
      ["Retention", kept.retentionMs > 0 ? duration(kept.retentionMs / 1000) : "off"],
      ["Kept files", count(kept.files)],
      ["Kept data", bytes(kept.bytes)],
      ["With replicas", bytes(kept.spaceBytes)],
      !!kept.oldestMs && ["Oldest deletion", time(kept.oldestMs)],
    ),
  );
}
