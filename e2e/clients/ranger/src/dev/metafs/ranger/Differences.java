package dev.metafs.ranger;

import dev.metafs.ranger.Call.Kind;
import java.io.IOException;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsAction;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;

/**
 * The faults of the plugin, and where metafs is stricter on purpose. Only the state of the
 * NameNode decides whether a case holds.
 */
final class Differences {
  private Differences() {}

  /** False if the NameNode is no oracle for the call. */
  static boolean isComparable(Side namenode, Call call) throws IOException {
    if (isBelowFile(namenode, call.path())) {
      return false;
    }
    // The rules below need the parent of what is removed.
    boolean isRoot = call.path().equals("/");
    return switch (call.kind()) {
      case RENAME, RENAME_OVER -> !isRoot && !isBelowFile(namenode, call.other());
      case DELETE, DELETE_TREE -> !isRoot;
      default -> true;
    };
  }

  /** Returns what metafs must answer. Sends the call, unless metafs must deny it in any case. */
  static String expected(Side namenode, Call call) throws IOException {
    boolean isStricter =
        switch (call.kind()) {
          // HDFS checks no traversal before it opens a file.
          case READ -> denies(namenode, call.user(), Kind.STATUS, call.path());
          case ACCESS -> deniesOneOf(namenode, call.user(), call.path(), call.action());
          case LIST ->
              isDirectory(namenode, call.path())
                  && deniesOneOf(namenode, call.user(), call.path(), FsAction.READ_EXECUTE);
          // HDFS ignores the sticky bit for the entry that is replaced.
          case RENAME_OVER -> isProtectedByStickyBit(namenode, call.user(), call.other());
          case DELETE, DELETE_TREE -> hasProtectedEntry(namenode, call.user(), call.path());
          default -> false;
        };
    return isStricter ? Call.DENIED : namenode.answer(call);
  }

  /** The plugin can skip the denies and the sticky bits inside of a tree. */
  private static boolean hasProtectedEntry(Side namenode, String user, String top)
      throws IOException {
    for (String path : below(namenode, top)) {
      String parent = new Path(path).getParent().toString();
      if (isProtectedByStickyBit(namenode, user, path)
          || denies(namenode, user, Kind.ACCESS, parent)
          || deniesOneOf(namenode, user, parent, FsAction.ALL)) {
        return true;
      }
    }
    return false;
  }

  private static boolean denies(Side namenode, String user, Kind kind, String path) {
    var call = new Call(user, kind, path, null, null, FsAction.ALL);
    return namenode.answer(call).equals(Call.DENIED);
  }

  /** The plugin can miss the deny of one right if a higher priority allows another one. */
  private static boolean deniesOneOf(Side namenode, String user, String path, FsAction rights) {
    return Stream.of(FsAction.READ, FsAction.WRITE, FsAction.EXECUTE)
        .filter(rights::implies)
        .anyMatch(right -> namenode.isDeniedByPolicy(user, path, right));
  }

  private static boolean isDirectory(Side namenode, String path) throws IOException {
    HdfsFileStatus status = namenode.superuser.getFileInfo(path);
    return status != null && status.isDirectory();
  }

  private static Set<String> below(Side namenode, String path) throws IOException {
    return isDirectory(namenode, path) ? namenode.tree(path + "/").keySet() : Set.of();
  }

  /** The plugin skips the check that ancestors are directories, so the errors differ. */
  private static boolean isBelowFile(Side namenode, String path) throws IOException {
    for (int end = path.indexOf('/', 1); end > 0; end = path.indexOf('/', end + 1)) {
      HdfsFileStatus ancestor = namenode.superuser.getFileInfo(path.substring(0, end));
      if (ancestor == null || ancestor.isFile()) {
        return ancestor != null;
      }
    }
    return false;
  }

  private static boolean isProtectedByStickyBit(Side namenode, String user, String path)
      throws IOException {
    HdfsFileStatus entry = namenode.superuser.getFileInfo(path);
    HdfsFileStatus parent = namenode.superuser.getFileInfo(new Path(path).getParent().toString());
    return entry != null
        && parent.getPermission().getStickyBit()
        && !user.equals(entry.getOwner())
        && !user.equals(parent.getOwner());
  }
}
