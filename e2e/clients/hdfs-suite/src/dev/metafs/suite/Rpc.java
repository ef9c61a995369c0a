package dev.metafs.suite;

import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.commons.lang3.reflect.MethodUtils;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.crypto.CryptoProtocolVersion;
import org.apache.hadoop.ha.HAServiceProtocol;
import org.apache.hadoop.ha.protocolPB.HAServiceProtocolClientSideTranslatorPB;
import org.apache.hadoop.hdfs.NameNodeProxies;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.hdfs.protocolPB.DatanodeProtocolClientSideTranslatorPB;
import org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol;
import org.apache.hadoop.hdfs.server.protocol.NamenodeProtocol;
import org.apache.hadoop.ipc.Client;
import org.apache.hadoop.ipc.RPC;
import org.apache.hadoop.ipc.RemoteException;
import org.apache.hadoop.security.UserGroupInformation;

/** Sends the calls that a test makes on a NameNode's object to a server. */
final class Rpc {
  private static final List<Class<?>> PROTOCOLS = List.of(ClientProtocol.class,
      NamenodeProtocol.class, DatanodeProtocol.class, HAServiceProtocol.class);
  /** Keeps the ids that tests choose apart from those that Hadoop's client counts up. */
  private static final int FIRST_CHOSEN_CALL_ID = 1 << 30;

  private final Server server;
  private final Map<List<Object>, Object> proxies = new HashMap<>();

  Rpc(Server server) {
    this.server = server;
  }

  synchronized <T> T proxy(Class<T> protocol, UserGroupInformation user) throws IOException {
    List<Object> key = List.of(protocol, user);
    if (!proxies.containsKey(key)) {
      proxies.put(key, connect(protocol, user));
    }
    return protocol.cast(proxies.get(key));
  }

  private Object connect(Class<?> protocol, UserGroupInformation user) throws IOException {
    Configuration conf = new Configuration(server.conf());
    InetSocketAddress address = server.address();
    if (protocol == DatanodeProtocol.class) {
      return new DatanodeProtocolClientSideTranslatorPB(address, conf);
    }
    if (protocol == HAServiceProtocol.class) {
      conf.set("hadoop.security.service.user.name.key", conf.get(Kerberos.PRINCIPAL, ""));
      return new HAServiceProtocolClientSideTranslatorPB(address, conf);
    }
    return NameNodeProxies.createNonHAProxy(conf, address, protocol, user, false).getProxy();
  }

  synchronized void close() {
    proxies.values().forEach(RPC::stopProxy);
    proxies.clear();
  }

  Object forward(String name, Class<?>[] types, Object[] args) throws Throwable {
    for (Class<?> protocol : PROTOCOLS) {
      Method method = MethodUtils.getAccessibleMethod(protocol, name, types);
      if (method == null) {
        continue;
      }
      if (name.startsWith("transitionTo")) {
        // The test may just have killed the leader.
        server.service.active();
      }
      Object proxy = proxy(protocol, UserGroupInformation.getCurrentUser());
      replaceNulls(types, args);
      useChosenCallId();
      try {
        return method.invoke(proxy, args);
      } catch (InvocationTargetException error) {
        throw error.getCause() instanceof RemoteException remote ? local(remote) : error.getCause();
      }
    }
    return StandIn.refuse("NameNodeRpcServer." + name);
  }

  /** RPC cannot carry these nulls. */
  private static void replaceNulls(Class<?>[] types, Object[] args) {
    for (int i = 0; i < args.length; i++) {
      if (args[i] == null && types[i] == CryptoProtocolVersion[].class) {
        args[i] = CryptoProtocolVersion.supported();
      } else if (args[i] == null && types[i] == String[].class) {
        args[i] = new String[0];
      }
    }
  }

  /** Tests of the retry cache pose as a thread of the RPC server, to repeat a call with its id. */
  private static void useChosenCallId() {
    int id = org.apache.hadoop.ipc.Server.getCallId();
    if (id >= 0) {
      int retries = org.apache.hadoop.ipc.Server.getCallRetryCount();
      Client.setCallIdAndRetryCount(FIRST_CHOSEN_CALL_ID + id, retries, null);
    }
  }

  /** Unlike Hadoop's own unwrapping, this also knows unchecked exceptions. */
  private static Throwable local(RemoteException remote) {
    try {
      return Class.forName(remote.getClassName()).asSubclass(Throwable.class)
          .getConstructor(String.class).newInstance(remote.getMessage());
    } catch (ReflectiveOperationException unknown) {
      return remote;
    }
  }
}
