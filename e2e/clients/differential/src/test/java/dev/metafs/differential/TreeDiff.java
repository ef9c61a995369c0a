package dev.metafs.differential;

import dev.metafs.differential.Version.Inode;
import java.util.Set;
import java.util.TreeSet;
import org.apache.hadoop.fs.Path;

/** The diff that follows from two trees of the NameNode. It decides where the answers differ. */
final class TreeDiff {
  /** A version, the path at which clients read its root, and its place in time. */
  record End(Version version, String root, int order) {}

  /** Such as "R ./a -> ./b". */
  final Set<String> entries = new TreeSet<>();

  /** The paths, in both versions, of the directories of which the entries reveal something. */
  final Set<String> revealed = new TreeSet<>();

  private final long root;
  private final long top;
  private final boolean isForward;
  private final End earlier;
  private final End later;

  TreeDiff(long root, long top, End from, End to) {
    this.root = root;
    this.top = top;
    isForward = from.order < to.order;
    earlier = belowTop(isForward ? from : to);
    later = belowTop(isForward ? to : from);
    if (hasStayed(top)) {
      compare(top);
    }
  }

  private End belowTop(End end) {
    return new End(end.version.below(root).below(top), end.root, end.order);
  }

  /** Whether both versions have an inode, and all directories that were above it. */
  boolean hasStayed(long id) {
    return earlier.version.get(id) != null
        && later.version.get(id) != null
        && (id == top || hasStayed(earlier.version.get(id).parent().id()));
  }

  private void compare(long id) {
    Inode old = earlier.version.get(id);
    Inode now = later.version.get(id);
    if (old.differsFrom(now)) {
      entries.add("M " + reveal(earlier, id));
      reveal(later, id);
    }
    for (var entry : now.entries().entrySet()) {
      if (!hasStayed(entry.getValue())) {
        entries.add((isForward ? "+ " : "- ") + reveal(earlier, id) + "/" + entry.getKey());
      }
    }
    for (var entry : old.entries().entrySet()) {
      long child = entry.getValue();
      if (!hasStayed(child)) {
        entries.add((isForward ? "- " : "+ ") + reveal(earlier, child));
        continue;
      }
      if (!now.entries().entrySet().contains(entry)) {
        String format = isForward ? "R %s -> %s" : "R %2$s -> %1$s";
        entries.add(format.formatted(reveal(earlier, child), reveal(later, child)));
      }
      compare(child);
    }
  }

  private Path pathIn(End end, Inode inode) {
    return inode.id() == root
        ? new Path(end.root)
        : new Path(pathIn(end, inode.parent()), inode.status().getLocalName());
  }

  /** Returns the path of an inode as a diff has it. */
  private String reveal(End end, long id) {
    Inode inode = end.version.get(id);
    if (inode.status().isDirectory()) {
      revealed.add(pathIn(end, inode).toString());
    }
    return id == top ? "." : reveal(end, inode.parent().id()) + "/" + inode.status().getLocalName();
  }
}
