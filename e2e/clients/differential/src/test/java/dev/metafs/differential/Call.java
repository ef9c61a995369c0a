package dev.metafs.differential;

import java.util.List;
import java.util.stream.Stream;

/** One line of a case: a user, a name, and arguments. calls.txt explains them. */
record Call(String line) {
  String user() {
    return line.split(" ")[0];
  }

  String name() {
    return line.split(" ")[1];
  }

  List<String> arguments() {
    return Stream.of(line.split(" ")).skip(2).toList();
  }

  boolean isWeb() {
    return Character.isUpperCase(name().charAt(0));
  }

  Call asSuperuser() {
    return new Call("hdfs" + line.substring(user().length()));
  }

  boolean isDiff() {
    return name().matches("(?i)getSnapshotDiff.*");
  }

  boolean deletesSnapshot() {
    return name().equalsIgnoreCase("deleteSnapshot");
  }

  /** Whether HDFS and metafs count the space of snapshots by other rules after such a call. */
  boolean changesSpaceOfSnapshots() {
    return name().matches("(?i:truncate|setReplication|rename2?|concat)|create|open|reopen");
  }

  boolean changesStoragePolicy() {
    return name().matches("(?i)(un)?setStoragePolicy");
  }

  boolean onlyReads() {
    return name().matches("(?i:get|list|is|check).*|OPEN|read|checksum");
  }
}
