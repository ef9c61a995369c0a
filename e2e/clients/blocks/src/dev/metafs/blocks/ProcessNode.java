package dev.metafs.blocks;

/** A DataNode in a process of its own, which is stopped with SIGKILL. */
final class ProcessNode extends Node {
  private final Processes processes;
  private boolean isRunning;

  ProcessNode(Processes processes) {
    super(processes);
    this.processes = processes;
  }

  @Override
  void start() throws Exception {
    processes.servers.control("start-datanode", String.valueOf(number));
    isRunning = true;
  }

  @Override
  void stop() throws Exception {
    isRunning = false;
    processes.servers.control("kill-datanode", String.valueOf(number));
  }

  @Override
  boolean isRunning() {
    return isRunning;
  }
}
