package dev.metafs.suite;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtConstructor;
import javassist.CtField;
import javassist.CtMethod;
import javassist.CtNewMethod;
import javassist.Modifier;
import javassist.NotFoundException;
import javassist.expr.ExprEditor;
import javassist.expr.FieldAccess;
import javassist.expr.MethodCall;

/**
 * Writes the classes that go first on the classpath: Patch DIRECTORY
 *
 * <p>No test class changes. MiniDFSCluster keeps its DataNodes, but the classes of the NameNode
 * become hollow: each method calls {@link StandIn}.
 */
public final class Patch {
  static final String HADOOP = "org.apache.hadoop.";

  private static final String NAMES = "hdfs.server.namenode.";
  private static final String BLOCKS = "hdfs.server.blockmanagement.";
  private static final String OWN = "dev.metafs.suite.";

  /** These lose their constructors and instance methods. A superclass comes first. */
  private static final List<String> HOLLOW = List.of(
      NAMES + "NameNode", NAMES + "NameNodeRpcServer", NAMES + "FSNamesystem",
      NAMES + "FSDirectory", NAMES + "FSImage", NAMES + "FSEditLog", NAMES + "ha.EditLogTailer",
      NAMES + "LeaseManager", NAMES + "LeaseManager$Lease", NAMES + "snapshot.SnapshotManager",
      NAMES + "INode", NAMES + "INodeWithAdditionalFields", NAMES + "INodeDirectory",
      NAMES + "INodeFile", NAMES + "DirectoryWithQuotaFeature", BLOCKS + "BlockManager",
      BLOCKS + "DatanodeManager", BLOCKS + "DatanodeAdminManager", BLOCKS + "DatanodeDescriptor",
      BLOCKS + "DatanodeStorageInfo", BLOCKS + "BlockInfo", BLOCKS + "BlockInfoStriped",
      BLOCKS + "NumberReplicas", NAMES + "ErasureCodingPolicyManager",
      "hdfs.qjournal.MiniJournalCluster", "ipc.RetryCache", "ipc.metrics.RetryCacheMetrics");
  /** Helpers with which tests reach into the NameNode. They lose all their methods. */
  private static final List<String> ADAPTERS =
      List.of(NAMES + "NameNodeAdapter", BLOCKS + "BlockManagerTestUtil");
  /** Helpers that lose only the methods for which the stand-in has an answer. */
  private static final List<String> HELPERS = List.of(
      "hdfs.MiniDFSCluster", "hdfs.DFSTestUtil", "hdfs.qjournal.MiniJournalCluster$Builder",
      NAMES + "snapshot.SnapshotTestHelper");

  private final Set<CtClass> changed = new HashSet<>();

  public static void main(String[] args) throws Exception {
    Patch patch = new Patch();
    patch.replaceNameNode();
    patch.addHooks();
    patch.orderDiskChecks();
    patch.finishMocksFirst();
    patch.stepHeartbeats();
    patch.shortenStarts();
    for (CtClass type : patch.changed) {
      type.writeFile(args[0]);
    }
    stripDescriptions(Path.of(args[0], "core-default.xml"));
    stripDescriptions(Path.of(args[0], "hdfs-default.xml"));
  }

  private CtClass edit(String name) throws NotFoundException {
    CtClass type = ClassPool.getDefault().get(HADOOP + name);
    changed.add(type);
    return type;
  }

  private void replaceNameNode() throws Exception {
    overrideInherited(edit(BLOCKS + "DatanodeDescriptor"));
    for (String name : HOLLOW) {
      CtClass type = edit(name);
      if (!changed.contains(type.getSuperclass())) {
        type.addField(CtField.make("public Object " + Target.FIELD + ";", type));
      }
      for (CtConstructor constructor : type.getDeclaredConstructors()) {
        constructor.insertBefore(OWN + "StandIn.refuse(\"new " + type.getSimpleName() + "\");");
      }
      replaceMethods(type, method -> !Modifier.isStatic(method.getModifiers()));
    }
    for (String name : ADAPTERS) {
      replaceMethods(edit(name), method -> true);
    }
    for (String name : HELPERS) {
      replaceMethods(edit(name), method -> false);
    }
    edit("http.HttpServer2").getDeclaredMethod("setAttribute")
        .insertBefore("if (webAppContext == null) return;");
  }

  /** Inherited methods would answer from empty fields. */
  private static void overrideInherited(CtClass type) throws Exception {
    for (CtMethod method : type.getMethods()) {
      int kind = method.getModifiers() & (Modifier.PUBLIC | Modifier.STATIC | Modifier.FINAL);
      if (kind == Modifier.PUBLIC && method.getDeclaringClass() != type) {
        type.addMethod(CtNewMethod.delegator(method, type));
      }
    }
  }

  private static void replaceMethods(CtClass type, Predicate<CtMethod> always) throws Exception {
    String owner = type.getSimpleName().replaceFirst("^INode.*", "INode");
    for (CtMethod method : type.getDeclaredMethods()) {
      String key = owner + "." + method.getName();
      int modifiers = method.getModifiers();
      if (!Modifier.isAbstract(modifiers) && (always.test(method) || StandIn.answers(key))) {
        method.setBody("return ($r) %sStandIn.call(\"%s\", %s, $sig, $args, $type);"
            .formatted(OWN, key, Modifier.isStatic(modifiers) ? "null" : "$0"));
      }
    }
  }

  private void addHooks() throws Exception {
    String users = "security.UserGroupInformation";
    hook(users, "createUserForTesting", "user($_.getShortUserName(), $2)");
    hook(users, "createProxyUserForTesting", "user($_.getShortUserName(), $3)");
    hook("hdfs.DFSTestUtil", "updateConfWithFakeGroupMapping", "users($2)");
    hook("net.StaticMapping", "addNodeToRack", "rack($1, $2)");
    hook("hdfs.tools.DFSAdmin", "refreshSuperUserGroupsConfiguration", "refreshedProxyUsers()");
    hook("hdfs.MiniDFSCluster", "initMiniDFSCluster", "started($0)");
    edit("hdfs.MiniDFSCluster").getMethod("waitActive", "()V")
        .insertAfter(OWN + "Hooks.active($0);");
    hook("hdfs.DFSOutputStream", "close", "closedFile()");
    edit("hdfs.server.datanode.erasurecode.StripedBlockReconstructor").getDeclaredMethod("run")
        .insertBefore(OWN + "Hooks.beforeRepair();");
    edit("hdfs.server.balancer.BalancerParameters").getDeclaredMethod("getMaxIdleIteration")
        .insertBefore("if (" + OWN + "Hooks.isMarked(\"patient\")) return 20;");
    // Tests create a key once for each NameNode, but the servers share one KMS.
    for (CtMethod method : edit("hdfs.DFSTestUtil").getDeclaredMethods("createKey")) {
      if (method.getParameterTypes()[2] == CtClass.intType) {
        method.insertBefore("if ($3 > 0) return;");
      }
    }
    // Tests write their configuration of TLS beside their classes, which are in a jar here.
    edit("security.ssl.KeyStoreTestUtil").getDeclaredMethod("getClasspathDir")
        .setBody("return System.getProperty(\"java.io.tmpdir\");");
    edit("hdfs.protocolPB.DatanodeProtocolClientSideTranslatorPB")
        .getDeclaredMethod("createNamenode")
        .insertBefore("$2 = " + OWN + "Hooks.forHeartbeats($2);");
  }

  private void hook(String type, String method, String call) throws Exception {
    edit(type).getDeclaredMethod(method).insertAfter(OWN + "Hooks." + call + ";");
  }

  /**
   * A DataNode records the time of a disk check before it acts on the result. Tests take that time
   * for the end of the check, so here it is recorded last.
   */
  private void orderDiskChecks() throws Exception {
    CtMethod callback = Stream.of(edit("hdfs.server.datanode.DataNode").getDeclaredMethods())
        .filter(method -> method.getName().startsWith("lambda$checkDiskErrorAsync"))
        .findFirst()
        .orElseThrow();
    callback.instrument(new ExprEditor() {
      @Override
      public void edit(FieldAccess access) throws CannotCompileException {
        if (access.isWriter() && access.getFieldName().equals("lastDiskErrorCheck")) {
          access.replace("{}");
        }
      }
    });
    callback.insertAfter("lastDiskErrorCheck = " + HADOOP + "util.Time.monotonicNow();", true);
  }

  /** A heartbeat that calls a mock during its stubbing kills the DataNode's thread. */
  private void finishMocksFirst() throws Exception {
    CtClass type = edit("hdfs.server.datanode.InternalDataNodeTestUtils");
    type.addField(CtField.make(
        "static " + HADOOP + "hdfs.server.datanode.fsdataset.FsDatasetSpi unfinished;", type));
    CtMethod method = type.getDeclaredMethod("mockDatanodeBlkPinning");
    method.instrument(new ExprEditor() {
      @Override
      public void edit(FieldAccess access) throws CannotCompileException {
        if (access.getFieldName().equals("data")) {
          access.replace(access.isWriter() ? "unfinished = $1;" : "$_ = unfinished;");
        }
      }
    });
    method.insertBefore("unfinished = $1.data;");
    method.insertAfter("$1.data = unfinished;");
  }

  /** For the mark "stepped". Hadoop's trigger waits only for the start of its heartbeat. */
  private void stepHeartbeats() throws Exception {
    CtClass actor = edit("hdfs.server.datanode.BPServiceActor");
    actor.addField(CtField.make("private volatile boolean isSending;", actor));
    actor.getDeclaredMethod("sendHeartBeat").insertBefore("isSending = true;");
    actor.getDeclaredMethod("sendHeartBeat").insertAfter("isSending = false;", true);
    actor.getDeclaredMethod("triggerHeartbeatForTests").insertAfter("""
        if (%sHooks.isMarked("stepped")) {
          scheduler.nextHeartbeatTime = scheduler.monotonicNow() + 3600000L;
          while (isSending) Thread.sleep(1L);
        }""".formatted(OWN));
  }

  private void shortenStarts() throws Exception {
    // The Jetty of a DataNode serves only its web page, and is slow to start.
    edit("http.HttpServer2").getDeclaredMethod("openListeners").setModifiers(Modifier.PUBLIC);
    replaceCalls("hdfs.server.datanode.web.DatanodeHttpServer", "HttpServer2.start",
        "$0.openListeners();");
    // This restart only moves the edit log to the JournalNodes.
    replaceCalls("hdfs.qjournal.MiniQJMHACluster", "(shutdown|restart)NameNodes", ";");
    replaceCalls("hdfs.qjournal.MiniQJMHACluster", "initializeSharedEdits", "$_ = false;");
  }

  private void replaceCalls(String caller, String pattern, String code) throws Exception {
    edit(caller).instrument(new ExprEditor() {
      @Override
      public void edit(MethodCall call) throws CannotCompileException {
        if ((call.getClassName() + "." + call.getMethodName()).matches(".*\\." + pattern)) {
          call.replace("{" + code + "}");
        }
      }
    });
  }

  /** Each new Configuration parses the defaults, most of whose bytes are descriptions. */
  private static void stripDescriptions(Path copy) throws IOException {
    try (InputStream in = ClassLoader.getSystemResourceAsStream(copy.getFileName().toString())) {
      Files.writeString(copy, new String(in.readAllBytes(), StandardCharsets.UTF_8)
          .replaceAll("(?s)<!--.*?-->|<description>.*?</description>", "")
          .replaceAll(">\\s+<(?!/value)", "><"));
    }
  }
}
