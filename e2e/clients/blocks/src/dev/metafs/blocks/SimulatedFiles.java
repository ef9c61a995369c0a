package dev.metafs.blocks;

import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.apache.hadoop.crypto.CryptoProtocolVersion;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.protocol.ClientProtocol;
import org.apache.hadoop.hdfs.protocol.DatanodeInfo;
import org.apache.hadoop.hdfs.protocol.ExtendedBlock;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.server.namenode.NotReplicatedYetException;
import org.apache.hadoop.io.EnumSetWritable;
import org.apache.hadoop.ipc.RemoteException;

/** Writes files to simulated DataNodes: the servers get all the usual calls, but no data flows. */
final class SimulatedFiles {
  private static final int CLIENTS = 64;
  private static final int BLOCK_SIZE = 512;
  private static final int RETRY_MS = 10;

  private final ClientProtocol server;
  private final Map<Integer, SimulatedNode> nodesByPort = new HashMap<>();

  SimulatedFiles(Client client, List<SimulatedNode> nodes) {
    server = client.fs.getClient().getNamenode();
    for (SimulatedNode node : nodes) nodesByPort.put(node.port, node);
  }

  /** Writes files with up to three replicas, and returns all their blocks. */
  List<ExtendedBlock> write(String directory, long files, int blocksPerFile) throws Exception {
    AtomicLong next = new AtomicLong();
    Callable<List<ExtendedBlock>> client =
        () -> {
          String name = Thread.currentThread().getName();
          List<ExtendedBlock> blocks = new ArrayList<>();
          for (long file = next.getAndIncrement(); file < files; file = next.getAndIncrement()) {
            blocks.addAll(writeFile(name, directory + "/" + file, blocksPerFile));
          }
          return blocks;
        };
    List<ExtendedBlock> all = new ArrayList<>();
    var clients = Stream.generate(() -> Campaign.inBackground(client)).limit(CLIENTS).toList();
    for (var running : clients) all.addAll(running.get());
    return all;
  }

  private List<ExtendedBlock> writeFile(String client, String path, int count) throws Exception {
    var flags = new EnumSetWritable<>(EnumSet.of(CreateFlag.CREATE));
    var mode = FsPermission.getFileDefault();
    var versions = CryptoProtocolVersion.supported();
    short replicas = (short) Math.min(3, nodesByPort.size());
    var file =
        server.create(path, mode, client, flags, true, replicas, BLOCK_SIZE, versions, null, null);
    List<ExtendedBlock> blocks = new ArrayList<>();
    ExtendedBlock last = null;
    while (blocks.size() < count) {
      try {
        last = store(server.addBlock(path, client, last, null, file.getFileId(), null, null));
        blocks.add(last);
      } catch (RemoteException error) {
        if (!error.getClassName().equals(NotReplicatedYetException.class.getName())) throw error;
        Thread.sleep(RETRY_MS);
      }
    }
    while (!server.complete(path, client, last, file.getFileId())) Thread.sleep(RETRY_MS);
    return blocks;
  }

  private ExtendedBlock store(LocatedBlock located) throws IOException {
    ExtendedBlock block = located.getBlock();
    block.setNumBytes(BLOCK_SIZE);
    DatanodeInfo[] targets = located.getLocations();
    for (int i = 0; i < targets.length; i++) {
      nodesByPort.get(targets[i].getXferPort()).receive(block, located.getStorageIDs()[i]);
    }
    return block;
  }
}
