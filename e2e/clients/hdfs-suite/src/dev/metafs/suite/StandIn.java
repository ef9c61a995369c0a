package dev.metafs.suite;

import java.util.HashMap;
import java.util.Map;
import org.apache.hadoop.hdfs.server.blockmanagement.DatanodeDescriptor;
import org.apache.hadoop.hdfs.server.namenode.NameNodeRpcServer;

/**
 * Answers the calls of the hollow NameNode.
 *
 * <p>Each value that a test can assert comes from a server: over RPC or HTTP. A method
 * without an answer fails the test. {@link Ignored} lists those that do nothing.
 */
public final class StandIn {
  /** The first thing that the present test has needed in vain. */
  static volatile String refused;

  private static final Map<String, Answer> ANSWERS = new HashMap<>();

  static {
    Ignored.register();
    NameNodeAnswers.register();
    NamespaceAnswers.register();
    BlockAnswers.register();
    StripeAnswers.register();
    DataNodeAnswers.register();
    BeanAnswers.register();
    Zones.register();
  }

  interface Answer {
    Object to(Target it, Object[] args) throws Exception;
  }

  interface Action {
    void to(Target it, Object[] args) throws Exception;
  }

  private StandIn() {}

  /** {@code keys} has one or more CLASS.METHOD, with spaces between them. */
  static void answer(String keys, Answer answer) {
    for (String key : keys.split(" ")) {
      ANSWERS.put(key, answer);
    }
  }

  static void perform(String keys, Action action) {
    answer(keys, (it, args) -> {
      action.to(it, args);
      return null;
    });
  }

  /** These methods return another hollow object for the same target. */
  static void leadTo(Class<?> type, String keys) {
    answer(keys, (it, args) -> it.as(type));
  }

  static boolean answers(String key) {
    return ANSWERS.containsKey(key);
  }

  /** The target of a static method is its first argument. */
  public static Object call(String key, Object self, Class<?>[] types, Object[] args,
      Class<?> resultType) throws Throwable {
    Target it = Target.of(self != null || args.length == 0 ? self : args[0]);
    String method = key.substring(key.indexOf('.') + 1);
    if (answers(key)) {
      Object result = ANSWERS.get(key).to(it, args);
      return resultType == long.class ? Long.valueOf(((Number) result).longValue()) : result;
    } else if (self instanceof NameNodeRpcServer) {
      return it.server().rpc.forward(method, types, args);
    } else if (self instanceof DatanodeDescriptor) {
      return DataNodeAnswers.fromReport(it, method, types, args);
    }
    return refuse(key);
  }

  public static Object refuse(String what) {
    String message = "the stand-in lacks " + what;
    if (refused == null) {
      refused = message;
    }
    throw new AssertionError(message);
  }
}
