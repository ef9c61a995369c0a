package dev.metafs.differential;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.hadoop.fs.XAttr;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.SnapshotDiffReport;
import org.apache.hadoop.ipc.RemoteException;

/** All fields of a result, by their paths, in a form that is equal for two clusters. */
final class Answer {
  /** Two clusters of HDFS would differ in these too. So only their presence counts. */
  private static final Pattern OWN =
      Pattern.compile(
          "fileId|blockId|generationStamp|(blockP|p)oolId|storageIDs?|locations|names|hosts"
              + "|topologyPaths|storageReports|capacity|used|remaining|startAfter|hashCode"
              + "|blockToken|snapshotID");

  /** The name of a snapshot for which the client gave none. */
  private static final Pattern TIME_AS_NAME = Pattern.compile("s\\d{8}-\\d{6}[.]\\d{3}");

  private static final Pattern UNREADABLE =
      Pattern.compile("access=READ, inode=\\W*?(/[^\"\\\\]*)");

  private final Map<String, String> fields = new TreeMap<>();
  private final NavigableMap<Long, String> calls;
  private boolean metStickyBit;
  private String unreadable;

  /** A time is shown as the call in which it falls. This map has them by their start. */
  Answer(NavigableMap<Long, String> calls) {
    this.calls = calls;
  }

  boolean hasFailed() {
    return fields.containsKey("outcome");
  }

  boolean hasExceededQuota() {
    return fields.getOrDefault("outcome", "").contains("Quota");
  }

  /** Says why HDFS has denied a diff that metafs has answered, if the cause is a known one. */
  String noteOnDenial(String top, Answer diff) {
    if (metStickyBit) {
      return " (sticky in HDFS)";
    }
    return deniesUnchanged(top, diff) ? " (closed but unchanged)" : "";
  }

  /** Whether this denies a directory below the top, of which the other diff shows nothing. */
  private boolean deniesUnchanged(String top, Answer diff) {
    if (unreadable == null || top.equals(unreadable)) {
      return false;
    }
    String relative = unreadable.replaceFirst("^" + Pattern.quote(top + "/"), "./");
    Pattern shown = Pattern.compile(" " + Pattern.quote(relative) + "[/ \\]]");
    return diff.fields.keySet().stream().noneMatch(shown.asPredicate());
  }

  /** Whether a count of this tree is above its quota, and higher than in the other tree. */
  boolean hasGrownPastQuota(Answer before) {
    var quotas = Map.of("fileAndDirectoryCount", "quota", "spaceConsumed", "spaceQuota");
    for (String name : fields.keySet()) {
      int start = name.lastIndexOf('.') + 1;
      String kind = quotas.get(name.substring(start));
      long quota = kind == null ? 0 : number(name.substring(0, start) + kind);
      if (quota > 0 && number(name) > Math.max(quota, before.number(name))) {
        return true;
      }
    }
    return false;
  }

  /** Whether counts of names differ only by exactly what snapshots keep below a directory. */
  boolean addsKeptBelow(String directory, Answer other) {
    long files = number(directory + ".summary.snapshotFileCount");
    long directories = number(directory + ".summary.snapshotDirectoryCount");
    for (String name : fields.keySet()) {
      if (name.matches(".*[.]summary[.]\\w+Count")) {
        String kind = name.substring(name.lastIndexOf('.'));
        long kept = kind.matches("(?i).*file.*") ? files : 0;
        kept += kind.matches("(?i).*directory.*") ? directories : 0;
        long excess = number(name) - other.number(name);
        if (excess != 0 && excess != kept) {
          return false;
        }
      }
    }
    return files + directories > 0;
  }

  private long number(String name) {
    return Long.parseLong(fields.getOrDefault(name, "0"));
  }

  void fail(Throwable error) {
    Matcher denial = UNREADABLE.matcher(String.valueOf(error.getMessage()));
    unreadable = denial.find() ? denial.group(1).replaceFirst("/[.]snapshot/[^/]+", "") : null;
    metStickyBit = String.valueOf(error.getMessage()).contains("by sticky bit");
    String name =
        error instanceof RemoteException remote
            ? remote.getClassName()
            : error.getClass().getName();
    // Only the message says which rule of a proxy user is not met.
    String reason = name.contains("AuthorizationException") ? ": " + error.getMessage() : "";
    fields.put("outcome", name.replaceFirst("([a-z]+[.])+", "") + reason);
  }

  void add(String path, Object value) throws IllegalAccessException {
    String name = path.substring(path.lastIndexOf('.') + 1);
    if (value == null) {
      return;
    }
    if (OWN.matcher(name).matches() || value instanceof DatanodeInfo) {
      fields.put(path, "present");
    } else if (value instanceof Long time && isTime(name) && time >= calls.firstKey()) {
      fields.put(path, calls.floorEntry(time).getValue());
    } else if (value instanceof byte[] bytes) {
      add(path, new String(bytes, StandardCharsets.UTF_8));
    } else if (value instanceof SnapshotDiffReport report) {
      addDiff(path, report);
    } else if (value instanceof List<?> all && !all.isEmpty() && all.get(0) instanceof XAttr) {
      addAttributes(path, all.stream().map(XAttr.class::cast).toList());
    } else if (name.equals("XAttrNames")) {
      fields.put(path + ".order", value.toString());
      add(path + ".sorted", new TreeSet<>(List.of(value.toString().split("[\\[,\\]]"))));
    } else if (value instanceof Collection<?> all) {
      add(path, all.toArray());
    } else if (value.getClass().isArray()) {
      fields.put(path + ".count", String.valueOf(Array.getLength(value)));
      for (int index = 0; index < Array.getLength(value); index++) {
        add(path + "." + index, Array.get(value, index));
      }
    } else if (value instanceof Map<?, ?> map) {
      for (var entry : map.entrySet()) {
        add(path + "." + entry.getKey(), entry.getValue());
      }
    } else if (value instanceof RemoteException error) {
      fields.put(path, error.getClassName());
    } else if (isPlain(value)) {
      fields.put(path, TIME_AS_NAME.matcher(value.toString()).replaceAll("sTIME"));
    } else {
      addFields(path, value);
    }
  }

  /** Their order is a field of its own, so that it hides no other difference. */
  private void addAttributes(String path, List<XAttr> all) throws IllegalAccessException {
    fields.put(path + ".order", all.stream().map(XAttr::getName).toList().toString());
    add(path, all.stream().sorted(Comparator.comparing(XAttr::toString)).toArray());
  }

  /** Each entry is a field, such as "result[R ./a -> ./b]", and so is their order. */
  private void addDiff(String path, SnapshotDiffReport report) {
    List<String> entries =
        report.getDiffList().stream().map(entry -> entry.toString().replace('\t', ' ')).toList();
    entries.forEach(entry -> fields.merge(path + "[" + entry + "]", "listed", String::concat));
    fields.put(path + ".order", entries.toString());
    fields.put(path + ".root", report.getSnapshotRoot());
    fields.put(path + ".from", report.getFromSnapshot());
    fields.put(path + ".to", report.getLaterSnapshotName());
  }

  /** Adds the fields of a snapshot's tree below its path. */
  void addAll(String path, Answer part) {
    String top = TIME_AS_NAME.matcher(path).replaceAll("sTIME");
    part.fields.forEach((name, value) -> fields.put(top + name, value));
  }

  Answer withoutContents() {
    Answer rest = new Answer(calls);
    rest.fields.putAll(fields);
    rest.fields.keySet().removeIf(name -> name.endsWith(".content"));
    return rest;
  }

  private static boolean isTime(String name) {
    return name.endsWith("ime") || name.equals("timestamp");
  }

  private static boolean isPlain(Object value) {
    return value instanceof Enum
        || value instanceof FsPermission
        || value instanceof AclEntry
        || value.getClass().getName().startsWith("java.");
  }

  private void addFields(String path, Object value) throws IllegalAccessException {
    for (Class<?> type = value.getClass(); type != Object.class; type = type.getSuperclass()) {
      for (Field field : type.getDeclaredFields()) {
        if (!Modifier.isStatic(field.getModifiers())) {
          field.setAccessible(true);
          add(path + "." + field.getName(), field.get(value));
        }
      }
    }
  }

  /** Returns a line for each field that differs. If a call has failed, only that is compared. */
  static List<String> differences(Answer hdfs, Answer metafs) {
    boolean failed = hdfs.hasFailed() || metafs.hasFailed();
    var names = new TreeSet<>(hdfs.fields.keySet());
    names.addAll(metafs.fields.keySet());
    List<String> lines = new ArrayList<>();
    for (String name : failed ? List.of("outcome") : names) {
      String expected = hdfs.fields.getOrDefault(name, failed ? "ok" : "absent");
      String actual = metafs.fields.getOrDefault(name, failed ? "ok" : "absent");
      if (!Objects.equals(expected, actual)) {
        String cause = metafs.metStickyBit ? " (sticky bit)" : "";
        lines.add("%s: hdfs=%.100s metafs=%.100s%s".formatted(name, expected, actual, cause));
      }
    }
    return lines;
  }
}
