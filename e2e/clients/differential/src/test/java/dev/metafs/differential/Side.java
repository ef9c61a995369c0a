package dev.metafs.differential;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.URI;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.security.PrivilegedExceptionAction;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.SafeModeAction;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.inotify.Event;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.protocol.ReplicatedBlockStats;
import org.apache.hadoop.hdfs.protocol.SnapshotStatus;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.test.LambdaTestUtils;

/** One of the two clusters, with a client for each user. */
final class Side {
  private static final Pattern INODE = Pattern.compile("id\\((.*?)\\)");

  final Configuration conf = new HdfsConfiguration();
  private final Map<String, DistributedFileSystem> clients = new HashMap<>();
  private final NavigableMap<Long, String> calls = new TreeMap<>();
  private final Streams streams = new Streams();
  private final WebClient web;
  private final boolean isNameNode;
  /** What a NameNode showed in each snapshot right after its creation, by the snapshot's id. */
  private final Map<Integer, Answer> captured = new HashMap<>();

  /** The inodes of the live tree at that moment. */
  final Map<Integer, Version> versions = new HashMap<>();

  private LocatedBlock lastBlock;
  private Events events;

  /** Takes the directory of {@code metafs-cluster up}. */
  Side(File directory, boolean isNameNode) {
    this.isNameNode = isNameNode;
    conf.addResource(new Path(directory + "/hdfs-site.xml"));
    web = new WebClient(addresses("http"));
  }

  List<String> addresses(String kind) {
    return List.copyOf(conf.getPropsWithPrefix("dfs.namenode." + kind + "-address.").values());
  }

  DistributedFileSystem client(String user) throws IOException, InterruptedException {
    if (!clients.containsKey(user)) {
      String[] names = user.split(">");
      UserGroupInformation identity = UserGroupInformation.createRemoteUser(names[0]);
      if (names.length > 1) {
        identity = UserGroupInformation.createProxyUser(names[1], identity);
      }
      PrivilegedExceptionAction<FileSystem> open = () -> FileSystem.newInstance(conf);
      clients.put(user, (DistributedFileSystem) identity.doAs(open));
    }
    return clients.get(user);
  }

  /** Deletes all that earlier calls have left. */
  void clear() throws Exception {
    clients.values().forEach(fs -> fs.getClient().closeAllFilesBeingWritten(true));
    streams.forget();
    client("hdfs").setSafeMode(SafeModeAction.LEAVE);
    deleteSnapshots();
    for (var entry : client("hdfs").listStatus(new Path("/"))) {
      client("hdfs").delete(entry.getPath(), true);
    }
    calls.clear();
    calls.put(1_000_000_000_000L, "earlier");
  }

  private void deleteSnapshots() throws Exception {
    DistributedFileSystem fs = client("hdfs");
    var roots = fs.getSnapshottableDirListing();
    for (int i = 0; roots != null && i < roots.length; i++) {
      Path root = roots[i].getFullPath();
      for (var snapshot : fs.listStatus(new Path(root, ".snapshot"))) {
        fs.deleteSnapshot(root, snapshot.getPath().getName());
      }
      fs.disallowSnapshot(root);
    }
    captured.clear();
    versions.clear();
  }

  /** metafs gives back the space of a deleted snapshot in the background. */
  void awaitMerges() throws Exception {
    for (String address : addresses("http")) {
      URL metrics = URI.create("http://" + address.split(":")[0] + ":9872/metrics").toURL();
      LambdaTestUtils.await(
          120_000,
          20,
          () -> {
            try (InputStream in = metrics.openStream()) {
              String text = new String(in.readAllBytes(), StandardCharsets.UTF_8);
              return text.contains("\nmetafs_namespace_snapshots_merging 0\n");
            }
          });
    }
  }

  void skipEvents() throws Exception {
    events = new Events(client("hdfs").getClient().getNamenode());
  }

  /** Returns the events that are new. */
  Answer events() throws Exception {
    Answer answer = new Answer(calls);
    List<Event> all = events.next();
    answer.add("events", all.stream().map(Event::getEventType).toList().toString());
    for (int i = 0; i < all.size(); i++) {
      answer.add("events." + i + "." + all.get(i).getEventType(), all.get(i));
    }
    return answer;
  }

  Answer send(Call written) throws Exception {
    Call call = withInodeIds(written);
    long start = System.currentTimeMillis() + 1;
    while (System.currentTimeMillis() < start) {
      Thread.onSpinWait();
    }
    calls.put(start, "call" + calls.size());
    return ask(call);
  }

  /** Sends a call that gets no number, since the other side may not get it. */
  Answer ask(Call call) throws Exception {
    Answer answer = new Answer(calls);
    Object result;
    try {
      result = dispatch(call);
    } catch (IOException | RuntimeException | InvocationTargetException error) {
      answer.fail(error instanceof InvocationTargetException ? error.getCause() : error);
      return answer;
    }
    result = Diffs.asReport(result);
    if (result instanceof ReplicatedBlockStats) {
      result = LambdaTestUtils.eventually(120_000, 20, () -> statsAfterDeletions(call));
    }
    // Their numbers count bytes on disks, and entries of the log.
    boolean isOwn = call.name().matches("getStats|rollEdits|\\w+Txid");
    answer.add(isOwn ? "result.used" : "result", isOwn ? "present" : result);
    boolean recovers = call.name().matches("truncate|TRUNCATE|recoverLease");
    if (recovers && result.toString().contains("false")) {
      Path path = new Path(call.arguments().get(0));
      LambdaTestUtils.await(120_000, 20, () -> client("hdfs").isFileClosed(path));
    }
    return answer;
  }

  /** Each cluster deletes the blocks of earlier cases at its own pace. */
  private ReplicatedBlockStats statsAfterDeletions(Call call) throws Exception {
    ReplicatedBlockStats stats = (ReplicatedBlockStats) dispatch(call);
    if (stats.getPendingDeletionBlocks() != 0) {
      throw new IOException("blocks are still being deleted: " + stats);
    }
    return stats;
  }

  private Call withInodeIds(Call call) throws Exception {
    Matcher found = INODE.matcher(call.line());
    if (!found.find()) {
      return call;
    }
    HdfsFileStatus status = client("hdfs").getClient().getFileInfo(found.group(1));
    long id = status == null ? Integer.MAX_VALUE : status.getFileId();
    return withInodeIds(new Call(found.replaceFirst(String.valueOf(id))));
  }

  private Object dispatch(Call call) throws Exception {
    if (call.isWeb()) {
      return web.send(call);
    }
    if (Streams.NAMES.contains(call.name())) {
      return streams.send(client(call.user()), call);
    }
    Object[] values = new Object[call.arguments().size()];
    Method method =
        Stream.of(ClientProtocol.class.getMethods())
            .filter(one -> one.getName().equals(call.name()))
            .filter(one -> one.getParameterCount() == values.length)
            .findAny()
            .orElseThrow(() -> new AssertionError("no method fits " + call));
    try {
      var types = method.getGenericParameterTypes();
      Arrays.setAll(values, i -> new Arguments(lastBlock).parse(types[i], call.arguments().get(i)));
    } catch (RuntimeException error) {
      throw new AssertionError("a wrong argument in " + call, error);
    }
    Object result = method.invoke(client(call.user()).getClient().getNamenode(), values);
    if (result instanceof LocatedBlock block && block.getLocations().length > 0) {
      lastBlock = block;
    }
    return result;
  }

  /** Returns all that the superuser can learn about the tree. */
  Answer tree(boolean withContents) throws Exception {
    Answer tree = new Answer(calls);
    addEntries(tree, "", "/", withContents);
    var roots = client("hdfs").getSnapshottableDirListing();
    for (int i = 0; roots != null && i < roots.length; i++) {
      addSnapshots(tree, roots[i].getFullPath(), withContents);
    }
    return tree;
  }

  /** A NameNode lets some changes into its snapshots. metafs must keep what it showed at first. */
  private void addSnapshots(Answer tree, Path root, boolean withContents) throws Exception {
    SnapshotStatus[] all = client("hdfs").getSnapshotListing(root);
    for (int i = 0; all != null && i < all.length; i++) {
      String path = all[i].getFullPath().toString();
      Answer content = captured.get(all[i].getSnapshotID());
      if (content == null) {
        content = new Answer(calls);
        content.add(".exists", true);
        addEntries(content, path, path, withContents || isNameNode);
        if (isNameNode) {
          captured.put(all[i].getSnapshotID(), content);
          versions.put(all[i].getSnapshotID(), Version.read(client("hdfs").getClient()));
        }
      }
      tree.addAll(path, withContents ? content : content.withoutContents());
    }
  }

  /** The names of the fields are the paths below {@code top}. */
  private void addEntries(Answer tree, String top, String directory, boolean withContents)
      throws Exception {
    DistributedFileSystem fs = client("hdfs");
    ClientProtocol server = fs.getClient().getNamenode();
    for (var entry : server.getListing(directory, new byte[0], false).getPartialListing()) {
      String path = entry.getFullName(directory);
      String name = path.substring(top.length());
      tree.add(name, entry);
      tree.add(name + ".attributes", fs.getClient().getXAttrs(path));
      if (((org.apache.hadoop.fs.FileStatus) entry).hasAcl()) {
        tree.add(name + ".acl", server.getAclStatus(path).getEntries().toString());
      }
      if (entry.isDirectory()) {
        tree.add(name + ".summary", server.getContentSummary(path));
        addEntries(tree, top, path, withContents);
      } else {
        boolean closed = !top.isEmpty() || server.isFileClosed(path);
        tree.add(name + ".closed", closed);
        if (closed && withContents) {
          tree.add(name + ".content", streams.send(fs, new Call("hdfs read " + path)));
        }
      }
    }
  }
}
