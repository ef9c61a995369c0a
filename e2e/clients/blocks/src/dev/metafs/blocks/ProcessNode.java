package dev.metafs.blocks;

import java.io.IOException;
import org.apache.hadoop.hdfs.server.datanode.DataNode;

/** A DataNode in a process of its own, which is stopped with SIGKILL. */
final class ProcessNode extends Node {
  private final Processes processes;
  private boolean isRunning;

  ProcessNode(Processes processes) {
    super(processes);
    this.processes = processes;
  }

  @Override
  void start() throws IOException {
    ProcessBuilder command = processes.java(DataNode.class);
    settings().forEach((name, value) -> command.command().add("-D" + name + "=" + value));
    processes.startDaemon(toString(), command);
    isRunning = true;
  }

  @Override
  void stop() throws InterruptedException {
    isRunning = false;
    processes.kill(toString());
  }

  @Override
  boolean isRunning() {
    return isRunning;
  }
}
