package dev.metafs.ranger;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import org.apache.hadoop.fs.permission.FsAction;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.HdfsConfiguration;

/**
 * Sends the same calls to a NameNode with Ranger's plugin and to metafs. Each round has new
 * policies and a new tree. Arguments: a seed, how many calls, and the address of the NameNode.
 */
public final class Calls {
  private static final int CALLS_IN_ROUND = 250;
  private static final List<String> DIRECTORIES = List.of("a", "ab", "ann");
  private static final List<String> PATTERNS =
      List.of("a", "a", "ab", "ann", "f", "*", "a*", "a?", "*f", "{USER}");
  private static final List<Integer> MODES = List.of(0, 0700, 0750, 0755, 0711, 0774, 0777, 01777);
  private static final Path POLICIES = Path.of("ranger/policies.json");
  private static final Path ROLES = Path.of("ranger/roles.json");
  private static final String CACHE = "ranger/cache/hdfs_test_hdfs";

  private final Side namenode;
  private final Side metafs;
  private final PrintStream log = new PrintStream("calls.log");
  private long denied;

  private Calls(String address) throws Exception {
    var conf = new HdfsConfiguration();
    conf.addResource(Path.of("hdfs-site.xml").toUri().toURL());
    namenode = new Side(address, conf);
    metafs = new Side("hdfs://test", conf);
  }

  public static void main(String[] arguments) throws Exception {
    long seed = Long.parseLong(arguments[0]);
    long total = Long.parseLong(arguments[1]);
    Calls calls = new Calls(arguments[2]);
    int failed = 0;
    for (long done = 0; done < total && failed < 10; done += CALLS_IN_ROUND, seed++) {
      try {
        calls.round(seed);
      } catch (AssertionError difference) {
        System.err.println("seed " + seed + ": " + difference.getMessage());
        Files.copy(POLICIES, Path.of("policies-" + seed + ".json"));
        failed++;
      }
    }
    System.err.println("calls that both denied: " + calls.denied);
    boolean isOneSided = total >= 1000 && Math.min(calls.denied, total - calls.denied) < total / 10;
    System.exit(failed > 0 || isOneSided ? 1 : 0);
  }

  private void round(long seed) throws Exception {
    Dice dice = new Dice(seed);
    List<String> paths = plantTree(dice);
    log.println("seed " + seed + ": " + namenode.tree("/"));
    publish(new Policies(dice, () -> dice.path(PATTERNS, 0, 3)), seed + 1);
    for (int done = 0; done < CALLS_IN_ROUND; done++) {
      Call call = call(dice, paths);
      while (!Differences.isComparable(namenode, call)) {
        call = call(dice, paths);
      }
      String expected = Differences.expected(namenode, call);
      log.println(call + ": " + expected);
      compare(call, expected, metafs.answer(call));
      denied += expected.equals(Call.DENIED) ? 1 : 0;
    }
    compare("the tree", namenode.tree("/"), metafs.tree("/"));
  }

  private static Call call(Dice dice, List<String> paths) {
    return new Call(
        dice.one(Policies.USERS),
        dice.one(List.of(Call.Kind.values())),
        dice.oneIn(5) ? path(dice) : dice.one(paths),
        path(dice),
        mode(dice),
        dice.one(List.of(FsAction.values())));
  }

  private static void compare(Object what, Object expected, Object found) {
    if (!expected.equals(found)) {
      throw new AssertionError("%s: Ranger %s, metafs %s".formatted(what, expected, found));
    }
  }

  private static String path(Dice dice) {
    return dice.path(DIRECTORIES, 1, 3) + (dice.oneIn(2) ? "/f" : "");
  }

  private static FsPermission mode(Dice dice) {
    return new FsPermission(dice.one(MODES).shortValue());
  }

  /** Replaces both trees with the same random one, and returns its paths. */
  private List<String> plantTree(Dice dice) throws IOException {
    var clients = List.of(namenode.superuser, metafs.superuser);
    var leaves = new TreeSet<>(dice.many(12, 12, () -> path(dice)));
    for (var client : clients) {
      for (var entry : client.listPaths("/", new byte[0]).getPartialListing()) {
        client.delete("/" + entry.getLocalName(), true);
      }
      // So no round depends on the calls of an earlier one.
      client.setErasureCodingPolicy("/", "replication");
      for (String leaf : leaves) {
        if (leaf.endsWith("/f")) {
          client.create(leaf, false).close();
        } else {
          client.mkdirs(leaf, null, true);
        }
      }
    }
    List<String> paths = new ArrayList<>(namenode.tree("/").keySet());
    for (String path : paths) {
      String owner = dice.one(Policies.USERS);
      String group = dice.one(Policies.GROUPS);
      FsPermission mode = mode(dice);
      for (var client : clients) {
        client.setOwner(path, owner, group);
        client.setPermission(path, mode);
      }
    }
    paths.add("/");
    return paths;
  }

  /** Returns when both sides enforce the policies. */
  private void publish(Policies policies, long version) throws Exception {
    var roles = new TreeMap<>(policies.roles());
    roles.put("roleVersion", version);
    serve(ROLES, roles);
    serve(
        POLICIES,
        Map.of(
            "policyVersion", version,
            "serviceDef", Policies.definition(),
            "policies", policies.list(4, 12)));
    awaitPlugin("lastKnownRoleVersion=" + version + " ");
    awaitPlugin("lastKnownVersion=" + version + " ");
    // The plugin's cache is what an administrator has at hand.
    var load =
        new ProcessBuilder(
            "metactl", "ranger", "load", CACHE + ".json", "--roles", CACHE + "_roles.json");
    if (load.inheritIO().redirectOutput(ProcessBuilder.Redirect.DISCARD).start().waitFor() != 0) {
      throw new IOException("metactl did not load the policies");
    }
  }

  private static void serve(Path file, Object download) throws IOException {
    Path next = Files.write(Path.of("next.json"), new ObjectMapper().writeValueAsBytes(download));
    Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
  }

  /** The plugin names the version in force when it next asks the stub. */
  private static void awaitPlugin(String request) throws Exception {
    Instant limit = Instant.now().plusSeconds(60);
    while (!Files.readString(Path.of("ranger-admin.log")).contains(request)) {
      if (Instant.now().isAfter(limit)) {
        throw new IOException("the plugin sent no request with " + request);
      }
      Thread.sleep(20);
    }
  }
}
