package dev.metafs.differential;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.hadoop.fs.XAttr;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.SnapshotDiffReport;
import org.apache.hadoop.ipc.RemoteException;

/** All fields of a result, by their paths, in a form that is equal for two clusters. */
final class Answer {
  /** Two clusters of HDFS would differ in these too. So only their presence counts. */
  private static final Set<String> OWN =
      Set.of(
          ("fileId blockId generationStamp blockPoolId poolId storageID storageIDs locations names"
                  + " hosts topologyPaths storageReports capacity used remaining startAfter"
                  + " hashCode blockToken snapshotID")
              .split(" "));

  /** The name of a snapshot for which the client gave none. */
  private static final Pattern TIME_AS_NAME = Pattern.compile("s\\d{8}-\\d{6}[.]\\d{3}");

  private static final Map<Class<?>, List<Field>> FIELDS_OF_CLASS = new HashMap<>();

  private final Map<String, String> fields = new HashMap<>();
  /** What the test has found out about fields. It ends the line of a difference. */
  private final Map<String, String> notes = new HashMap<>();

  private final NavigableMap<Long, String> calls;
  private String message = "";

  /** A time is shown as the call in which it falls. This map has them by their start. */
  Answer(NavigableMap<Long, String> calls) {
    this.calls = calls;
  }

  boolean has(String field) {
    return fields.containsKey(field);
  }

  boolean hasFailed() {
    return fields.containsKey("outcome");
  }

  boolean hasExceededQuota() {
    return fields.getOrDefault("outcome", "").contains("Quota");
  }

  boolean isDenied() {
    return fields.getOrDefault("outcome", "").startsWith("AccessControlException");
  }

  /** The message of the error, which is not compared. */
  String message() {
    return message;
  }

  void note(String field, String text) {
    notes.put(field, " (" + text + ")");
  }

  /** The entries of a diff. */
  Set<String> entries() {
    return fields.keySet().stream()
        .filter(name -> name.startsWith("result["))
        .map(name -> name.substring("result[".length(), name.length() - 1))
        .collect(Collectors.toSet());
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

  /** Notes it if a field has the count that the NameNode's trees give. */
  void confirm(String field, long count) {
    if (String.valueOf(count).equals(fields.get(field))) {
      note(field, "as the trees show");
    }
  }

  private long number(String name) {
    return Long.parseLong(fields.getOrDefault(name, "0"));
  }

  void fail(Throwable error) {
    message = String.valueOf(error.getMessage());
    if (message.contains("by sticky bit")) {
      note("outcome", "sticky bit");
    }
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
    if (OWN.contains(name) || value instanceof DatanodeInfo) {
      fields.put(path, "present");
    } else if (value instanceof Long time && isTime(name) && time >= calls.firstKey()) {
      fields.put(path, calls.floorEntry(time).getValue());
    } else if (value instanceof Number || value instanceof Boolean) {
      fields.put(path, value.toString());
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
    for (Field field : FIELDS_OF_CLASS.computeIfAbsent(value.getClass(), Answer::fieldsOf)) {
      add(path + "." + field.getName(), field.get(value));
    }
  }

  private static List<Field> fieldsOf(Class<?> lowest) {
    List<Field> all = new ArrayList<>();
    for (Class<?> type = lowest; type != Object.class; type = type.getSuperclass()) {
      all.addAll(List.of(type.getDeclaredFields()));
    }
    all.removeIf(field -> Modifier.isStatic(field.getModifiers()));
    all.forEach(field -> field.setAccessible(true));
    return all;
  }

  /** Returns a line for each field that differs. If a call has failed, only that is compared. */
  static List<String> differences(Answer hdfs, Answer metafs) {
    if (hdfs.fields.equals(metafs.fields)) {
      return List.of();
    }
    boolean failed = hdfs.hasFailed() || metafs.hasFailed();
    var names = new TreeSet<>(hdfs.fields.keySet());
    names.addAll(metafs.fields.keySet());
    List<String> lines = new ArrayList<>();
    for (String name : failed ? List.of("outcome") : names) {
      String expected = hdfs.fields.getOrDefault(name, failed ? "ok" : "absent");
      String actual = metafs.fields.getOrDefault(name, failed ? "ok" : "absent");
      if (!Objects.equals(expected, actual)) {
        String cause = metafs.notes.getOrDefault(name, "");
        lines.add("%s: hdfs=%.100s metafs=%.100s%s".formatted(name, expected, actual, cause));
      }
    }
    return lines;
  }
}
