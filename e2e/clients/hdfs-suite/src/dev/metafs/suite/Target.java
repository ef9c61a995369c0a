package dev.metafs.suite;

import java.io.IOException;
import java.lang.reflect.Field;
import org.apache.commons.lang3.reflect.FieldUtils;
import org.apache.hadoop.hdfs.MiniDFSCluster;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;
import org.apache.hadoop.hdfs.server.namenode.FSDirectory;
import org.apache.hadoop.hdfs.server.namenode.FSNamesystem;
import org.apache.hadoop.hdfs.server.namenode.INodeDirectory;
import org.apache.hadoop.hdfs.server.namenode.LeaseManager;
import org.apache.hadoop.hdfs.server.namenode.NameNode;
import org.objenesis.ObjenesisHelper;

/** What a hollow object stands for: a server, and the path of an inode or a DataNode's UUID. */
record Target(Server server, String id) {
  /** The field that {@link Patch} adds to hollow classes. */
  static final String FIELD = "standsFor";

  /** Returns null for an object that is not hollow. */
  static Target of(Object object) throws IllegalAccessException {
    if (object instanceof MiniDFSCluster cluster) {
      return of(cluster.getNameNode(0));
    }
    Field field = object == null ? null : FieldUtils.getField(object.getClass(), FIELD, true);
    return field == null ? null : (Target) field.get(object);
  }

  Target at(String other) {
    return new Target(server, other);
  }

  /** Returns a hollow object, with the fields that tests read directly. */
  <T> T as(Class<T> type) throws ReflectiveOperationException {
    T object = ObjenesisHelper.newInstance(type);
    FieldUtils.writeField(object, FIELD, this, true);
    if (type == NameNode.class) {
      FieldUtils.writeField(object, "namesystem", as(FSNamesystem.class), true);
    } else if (type == FSNamesystem.class) {
      FieldUtils.writeField(object, "dir", as(FSDirectory.class), true);
      FieldUtils.writeField(object, "leaseManager", as(LeaseManager.class), true);
    } else if (type == FSDirectory.class) {
      FieldUtils.writeField(object, "rootDir", as(INodeDirectory.class), true);
    }
    return object;
  }

  ClientProtocol client() throws IOException {
    return server.client();
  }

  HdfsFileStatus status() throws IOException {
    return client().getFileInfo(id);
  }
}
