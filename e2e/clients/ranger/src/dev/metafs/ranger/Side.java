package dev.metafs.ranger;

import java.io.IOException;
import java.net.URI;
import java.security.PrivilegedExceptionAction;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.permission.FsAction;
import org.apache.hadoop.hdfs.DFSClient;
import org.apache.hadoop.security.UserGroupInformation;

/** The clients of the NameNode, or those of metafs. */
final class Side {
  final DFSClient superuser;
  private final Map<String, DFSClient> clients = new HashMap<>();

  Side(String address, Configuration conf) throws Exception {
    PrivilegedExceptionAction<DFSClient> open = () -> new DFSClient(URI.create(address), conf);
    superuser = open.run();
    for (String user : Policies.USERS) {
      clients.put(user, UserGroupInformation.createRemoteUser(user).doAs(open));
    }
  }

  String answer(Call call) {
    return call.answer(clients.get(call.user()));
  }

  /** Whether Ranger's plugin denies a right. A denial by the mode does not count. */
  boolean isDeniedByPolicy(String user, String path, FsAction right) {
    try {
      clients.get(user).checkAccess(path, right);
      return false;
    } catch (IOException error) {
      // The NameNode wraps the plugin's exception, so only the message has its class.
      return String.valueOf(error.getMessage()).contains("RangerAccessControlException");
    }
  }

  /** Returns type, mode, owner and group of each path below a directory, which ends with "/". */
  Map<String, String> tree(String directory) throws IOException {
    Map<String, String> tree = new TreeMap<>();
    for (var entry : superuser.listPaths(directory, new byte[0]).getPartialListing()) {
      String path = directory + entry.getLocalName();
      String mode = (entry.isDirectory() ? "d" : "-") + entry.getPermission();
      tree.put(path, String.join(" ", mode, entry.getOwner(), entry.getGroup()));
      if (entry.isDirectory()) {
        tree.putAll(tree(path + "/"));
      }
    }
    return tree;
  }
}
