package dev.metafs.blocks;

import static org.junit.Assert.assertTrue;

import dev.metafs.support.Programs;
import dev.metafs.support.Servers;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.HdfsConfiguration;

/** The child processes of one cluster. Their errors go to NAME.log in its directory. */
final class Processes {
  static {
    Runtime.getRuntime().addShutdownHook(new Thread(() -> killChildren(ProcessHandle.current())));
  }

  final File directory;
  final Servers servers;
  /** The same configuration as the processes have. */
  final Configuration conf = new HdfsConfiguration();

  final int basePort;
  final AtomicInteger datanodeCount = new AtomicInteger();
  private final Process starter;
  private final Map<String, Process> running = new ConcurrentHashMap<>();

  /** Starts the servers with these options of {@code metafs-cluster up}. */
  Processes(File directory, List<String> options) throws IOException {
    this.directory = directory;
    directory.mkdirs();
    ProcessBuilder command = Programs.starter(directory, "up", "--hadoop-defaults");
    command.command().addAll(options);
    starter = command.redirectError(log("starter")).start();
    String ready = starter.inputReader().readLine();
    if (ready == null) throw new IOException(Files.readString(log("starter").file().toPath()));
    servers = new Servers(directory, List.of(ready.split(" ")[0].split(",")));
    basePort = Integer.parseInt(ready.split(" ")[1]);
    Configuration site = new Configuration(false);
    site.addResource(new File(directory, "hdfs-site.xml").toURI().toURL());
    site.forEach(entry -> conf.set(entry.getKey(), entry.getValue()));
  }

  /** Returns the command for a JVM that reads Hadoop's configuration from the directory. */
  ProcessBuilder java(Class<?> main, String... arguments) {
    ProcessBuilder command =
        new ProcessBuilder(
            "java",
            "-Xmx1g",
            "-Xms32m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData",
            "-Djava.net.preferIPv4Stack=true",
            "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir"),
            main.getName());
    command.environment().put("CLASSPATH", directory + ":" + System.getProperty("java.class.path"));
    command.command().addAll(List.of(arguments));
    return command;
  }

  /** Starts a process whose output the caller reads. */
  Process start(String name, ProcessBuilder command) throws IOException {
    Process process = command.directory(directory).redirectError(log(name)).start();
    running.put(name, process);
    return process;
  }

  Process startDaemon(String name, ProcessBuilder command) throws IOException {
    return start(name, command.redirectOutput(log(name)));
  }

  /** Runs a command that must succeed, and returns all that it prints. */
  String run(ProcessBuilder command) throws Exception {
    return Programs.run(command.directory(directory));
  }

  /** Sends SIGKILL, and waits until the process has ended. Fails if it has ended by itself. */
  void kill(String name) throws InterruptedException {
    Process process = running.remove(name);
    assertTrue(name + " has ended by itself", process.isAlive());
    process.destroyForcibly().waitFor();
  }

  void killAll() throws InterruptedException, IOException {
    for (Process process : running.values()) {
      killChildren(process.toHandle());
      process.destroyForcibly().waitFor();
    }
    starter.getOutputStream().close();
    starter.waitFor();
  }

  /** Writes a file in the directory. */
  void write(String name, String content) throws IOException {
    File file = new File(directory, name);
    file.getParentFile().mkdirs();
    Files.writeString(file.toPath(), content);
  }

  /** Writes a configuration file of Hadoop in the directory. */
  void write(String name, Configuration conf) throws IOException {
    try (OutputStream out = Files.newOutputStream(new File(directory, name).toPath())) {
      conf.writeXml(out);
    }
  }

  private Redirect log(String name) {
    return Redirect.appendTo(new File(directory, name + ".log"));
  }

  private static void killChildren(ProcessHandle process) {
    process.descendants().toList().forEach(ProcessHandle::destroyForcibly);
  }
}
