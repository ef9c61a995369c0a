package dev.metafs.ranger;

import static org.apache.hadoop.fs.CreateFlag.APPEND;

import java.io.IOException;
import java.util.EnumSet;
import java.util.List;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.XAttrSetFlag;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsAction;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.DFSClient;
import org.apache.hadoop.ipc.RemoteException;

/** A call of a user on live paths. Each kind uses only some of the arguments. */
record Call(String user, Kind kind, String path, String other, FsPermission mode, FsAction action) {
  /** Snapshots and counts are left out, because metafs differs there on purpose. */
  enum Kind {
    STATUS, LIST, READ, ACCESS, GET_ACL, GET_XATTRS, LIST_XATTRS, GET_STORAGE_POLICY,
    MKDIRS, CREATE, OVERWRITE, APPEND, TRUNCATE, RECOVER_LEASE,
    DELETE, DELETE_TREE, RENAME, RENAME_OVER,
    CHMOD, CHGRP, SET_ACL, SET_XATTR, SET_TIMES, SET_REPLICATION, SET_STORAGE_POLICY,
    GET_EC_POLICY, SET_EC_POLICY, UNSET_EC_POLICY
  }

  static final String DENIED = "AccessControlException";

  /** Returns the result, or the class of the exception. */
  String answer(DFSClient client) {
    try {
      return String.valueOf(send(client));
    } catch (IOException error) {
      String name =
          error instanceof RemoteException sent ? sent.getClassName() : error.getClass().getName();
      // The plugin has a subclass of its own.
      return name.endsWith(DENIED) ? DENIED : name;
    }
  }

  @SuppressWarnings("deprecation")
  private Object send(DFSClient client) throws IOException {
    return switch (kind) {
      case STATUS -> client.exists(path);
      case LIST -> client.listPaths(path, new byte[0]) != null;
      case READ -> client.getLocatedBlocks(path, 0).getFileLength();
      case ACCESS -> done(() -> client.checkAccess(path, action));
      case GET_ACL -> client.getAclStatus(path);
      case GET_XATTRS -> client.getXAttrs(path).keySet();
      case LIST_XATTRS -> client.listXAttrs(path);
      case GET_STORAGE_POLICY -> client.getStoragePolicy(path).getName();
      case MKDIRS -> client.mkdirs(path, mode, true);
      case CREATE, OVERWRITE -> done(client.create(path, kind == Kind.OVERWRITE)::close);
      case APPEND -> done(client.append(path, 512, EnumSet.of(APPEND), null, null)::close);
      case TRUNCATE -> client.truncate(path, 0);
      case RECOVER_LEASE -> client.getNamenode().recoverLease(path, client.getClientName());
      case DELETE, DELETE_TREE -> client.delete(path, kind == Kind.DELETE_TREE);
      case RENAME -> client.rename(path, other);
      case RENAME_OVER -> done(() -> client.rename(path, other, Rename.OVERWRITE));
      case CHMOD -> done(() -> client.setPermission(path, mode));
      case CHGRP -> done(() -> client.setOwner(path, null, "staff"));
      case SET_ACL -> done(() -> client.modifyAclEntries(path, acl()));
      case SET_XATTR ->
          done(() -> client.setXAttr(path, "user.a", null, EnumSet.allOf(XAttrSetFlag.class)));
      case SET_TIMES -> done(() -> client.setTimes(path, 1000, -1));
      case SET_REPLICATION -> client.setReplication(path, (short) 2);
      case SET_STORAGE_POLICY -> done(() -> client.setStoragePolicy(path, "HOT"));
      case GET_EC_POLICY -> client.getErasureCodingPolicy(path);
      case SET_EC_POLICY -> done(() -> client.setErasureCodingPolicy(path, "replication"));
      case UNSET_EC_POLICY -> done(() -> client.unsetErasureCodingPolicy(path));
    };
  }

  private List<AclEntry> acl() {
    return AclEntry.parseAclSpec("user:eve:" + action.SYMBOL, true);
  }

  private interface Step {
    void run() throws IOException;
  }

  private static String done(Step step) throws IOException {
    step.run();
    return "done";
  }
}
