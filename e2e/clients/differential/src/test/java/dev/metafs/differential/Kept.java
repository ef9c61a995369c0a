package dev.metafs.differential;

import dev.metafs.differential.Version.Inode;
import java.util.ArrayList;
import java.util.List;

/** What snapshots count for a directory, by the rule of the manual. */
final class Kept {
  private Kept() {}

  /** Takes the versions of one root, from the oldest snapshot to the present tree. */
  static List<Inode> below(long directory, long root, List<Version> versions) {
    List<Inode> kept = new ArrayList<>();
    for (int i = 0; i + 1 < versions.size(); i++) {
      Version old = versions.get(i);
      long top = old.below(directory).get(root) == null ? directory : root;
      if (old.below(root).get(top) != null) {
        addLost(kept, top, old, versions.get(i + 1));
      }
    }
    return kept;
  }

  /** An entry that has left its place counts with all that was below it. */
  private static void addLost(List<Inode> kept, long directory, Version old, Version next) {
    for (var entry : old.get(directory).entries().entrySet()) {
      if (next.get(directory).entries().entrySet().contains(entry)) {
        addLost(kept, entry.getValue(), old, next);
      } else {
        kept.addAll(old.below(entry.getValue()).inodes().values());
      }
    }
  }
}
