package dev.metafs.rpc;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import dev.metafs.support.Tools;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.hdfs.tools.DFSAdmin;
import org.apache.hadoop.hdfs.tools.snapshot.LsSnapshot;
import org.apache.hadoop.hdfs.tools.snapshot.LsSnapshottableDir;
import org.apache.hadoop.hdfs.tools.snapshot.SnapshotDiff;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TestName;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** Runs Hadoop's commands for snapshots, with reads at the leader and at the observer. */
@RunWith(Parameterized.class)
public class SnapshotShellTest {
  @Parameterized.Parameters(name = "{0}")
  public static List<Clients.Provider> providers() {
    return List.of(Clients.Provider.CONFIGURED, Clients.Provider.OBSERVER);
  }

  @Rule public final TestName test = new TestName();

  private final Configuration conf;
  private String top;

  public SnapshotShellTest(Clients.Provider provider) {
    conf = Clients.conf(provider);
  }

  @BeforeClass
  public static void servers() throws Exception {
    Roles.awaitHealthy();
  }

  @Before
  public void makeSnapshottableDirectory() throws Exception {
    // The cache of file systems ignores the provider.
    FileSystem.closeAll();
    top = "/snapshots/" + test.getMethodName().replaceAll("\\W", "_");
    hadoop("-mkdir -p @/one @/two").succeeds();
    dfsadmin("-allowSnapshot @").mentions("succeeded");
  }

  @Test
  public void allowsSnapshotsOnlyOnDirectoriesThatDoNotNest() throws Exception {
    dfsadmin("-allowSnapshot @").mentions("succeeded");
    dfsadmin("-allowSnapshot @/none").refuses(top + "/none");
    dfsadmin("-allowSnapshot @/one").refuses(top);
    hadoop("-createSnapshot @/one a").refuses(top + "/one");
    Tools.run(conf, "", LsSnapshottableDir::new).mentions(" 0 65536 " + top + "\n");
  }

  @Test
  public void eachSnapshotListsTheEntriesOfItsMoment() throws Exception {
    hadoop("-createSnapshot @ first").mentions(top + "/.snapshot/first");
    hadoop("-createSnapshot @ first").refuses("first");
    hadoop("-rm -r -skipTrash @/two").succeeds();
    hadoop("-mkdir @/three").succeeds();
    hadoop("-createSnapshot @ second").mentions(top + "/.snapshot/second");
    lists("@", "one", "three");
    lists("@/.snapshot", "first", "second");
    lists("@/.snapshot/first", "one", "two");
    lists("@/.snapshot/second", "one", "three");
    Tools.run(conf, "", LsSnapshot::new, top).mentions(top + "/.snapshot/second");
    String created = hadoop("-createSnapshot @").succeeds().out().strip();
    assertTrue(created, created.matches(".*/[.]snapshot/s\\d{8}-\\d{6}[.]\\d{3}"));
  }

  @Test
  public void theNameOfTheDirectoryOfSnapshotsIsReserved() throws Exception {
    hadoop("-mkdir @/.snapshot").refuses("File exists");
    hadoop("-mkdir -p @/.snapshot").succeeds();
    hadoop("-mkdir -p @/one/.snapshot").refuses("reserved");
  }

  @Test
  public void filesCanBeCopiedOutOfASnapshotButNotChangedThere() throws Exception {
    hadoop("-touchz @/one/file").succeeds();
    hadoop("-createSnapshot @ a").succeeds();
    hadoop("-rm -skipTrash @/one/file").succeeds();
    counts("@", 3, 1);
    counts("-x @", 3, 0);
    counts("@/.snapshot/a", 3, 1);
    for (String change : List.of("-rm -skipTrash", "-chmod 600", "-touch", "-setrep 2")) {
      hadoop(change + " @/.snapshot/a/one/file").refuses("snapshot");
    }
    hadoop("-cp -ptopax @/.snapshot/a/one/file @/one").succeeds();
    lists("@/one", "file");
  }

  @Test
  public void renamesASnapshotOnlyToAFreeName() throws Exception {
    hadoop("-createSnapshot @ former").succeeds();
    hadoop("-createSnapshot @ taken").succeeds();
    hadoop("-renameSnapshot @ former renamed").succeeds();
    lists("@/.snapshot", "renamed", "taken");
    lists("@/.snapshot/renamed", "one", "two");
    hadoop("-renameSnapshot @ former other").refuses("former");
    hadoop("-renameSnapshot @ former former").refuses("former");
    hadoop("-renameSnapshot @ renamed taken").refuses("taken");
  }

  @Test
  public void aDirectoryStaysUntilItsLastSnapshotIsDeleted() throws Exception {
    hadoop("-createSnapshot @ last").succeeds();
    hadoop("-rm -r -skipTrash @").refuses("has snapshots");
    dfsadmin("-disallowSnapshot @").refuses(top);
    hadoop("-deleteSnapshot @ last").succeeds();
    hadoop("-deleteSnapshot @ last").refuses("last");
    dfsadmin("-disallowSnapshot @").mentions("succeeded");
    dfsadmin("-disallowSnapshot @").mentions("succeeded");
    hadoop("-rm -r -skipTrash @").succeeds();
  }

  @Test
  public void printsTheDiffAlsoForAUriOfAnotherFileSystemThanTheDefault() throws Exception {
    conf.set("fs.defaultFS", "file:///");
    top = Clients.NAMESPACE + top;
    hadoop("-createSnapshot @ a").succeeds();
    hadoop("-touchz @/one/file").succeeds();
    hadoop("-mv @/two @/moved").succeeds();
    hadoop("-createSnapshot @ b").succeeds();
    hadoop("-renameSnapshot @ b c").succeeds();
    hadoop("-rm -skipTrash @/one/file").succeeds();
    assertEquals(Set.of("M .", "R ./two -> ./moved", "M ./one", "+ ./one/file"), diff("a", "c"));
    assertEquals(Set.of("M ./one", "- ./one/file"), diff(".snapshot/c", "."));
  }

  private Set<String> diff(String from, String to) throws Exception {
    String out = Tools.run(conf, "", () -> new SnapshotDiff(conf), top, from, to).succeeds().out();
    return new TreeSet<>(out.strip().replace('\t', ' ').lines().skip(1).toList());
  }

  private void lists(String directory, String... names) throws Exception {
    String start = directory.replace("@", top) + "/";
    hadoop("-ls -C " + directory).prints(start + String.join("\n" + start, names));
  }

  private void counts(String arguments, int directories, int files) throws Exception {
    String[] words = hadoop("-count " + arguments).succeeds().out().strip().split("\\s+");
    assertEquals(arguments, directories + " " + files, words[0] + " " + words[1]);
  }

  /** Spaces separate the arguments, and "@" is the snapshottable directory. */
  private Tools.Result hadoop(String arguments) throws Exception {
    return Tools.run(conf, "", FsShell::new, arguments.replace("@", top).split(" "));
  }

  private Tools.Result dfsadmin(String arguments) throws Exception {
    return Tools.run(conf, "", DFSAdmin::new, arguments.replace("@", top).split(" "));
  }
}
