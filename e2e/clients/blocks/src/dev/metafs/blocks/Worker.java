package dev.metafs.blocks;

import dev.metafs.support.Programs;
import java.io.IOException;
import java.net.Proxy;
import java.net.URI;

/** A process of {@code metaserver worker}, on a host of its own in the cluster's network. */
final class Worker {
  final String host;
  private final Processes processes;
  private final String name;
  private Process process;

  Worker(Cluster cluster, int number) {
    processes = cluster.processes;
    name = "worker" + number;
    host = processes.servers.hosts.get(0).replaceFirst("\\d+$", String.valueOf(200 + number));
  }

  /** Starts the worker, and tells it only this server. */
  void start(String server) throws IOException {
    String options = "worker --key-file key --host %s --servers %s:8031".formatted(host, server);
    ProcessBuilder command = Programs.metafs("metaserver", options.split(" "));
    process = processes.startDaemon(name, command);
  }

  /** What the locations of a block have. */
  String address() {
    return host + ":8020";
  }

  void kill() throws InterruptedException {
    processes.kill(name);
  }

  /** Sends SIGTERM. */
  Process terminate() {
    process.destroy();
    return process;
  }

  /** Returns the sum of the series of a worker or a server that start with this text. */
  static long metric(String host, String start) throws IOException {
    var url = URI.create("http://" + host + ":9872/metrics").toURL();
    try (var in = url.openConnection(Proxy.NO_PROXY).getInputStream()) {
      return new String(in.readAllBytes())
          .lines()
          .filter(line -> line.startsWith(start))
          .mapToLong(line -> Long.parseLong(line.substring(line.lastIndexOf(' ') + 1)))
          .sum();
    }
  }
}
