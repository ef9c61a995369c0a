package dev.metafs.blocks;

import static org.junit.Assert.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;

/** The CPU time and the memory of some processes that this JVM has started. */
record Usage(List<ProcessHandle> processes) {
  /** Finds one process for each of these arguments, such as the hosts of servers. */
  static Usage of(List<String> arguments) {
    var found = ProcessHandle.current().descendants().filter(one -> has(one, arguments)).toList();
    assertEquals("processes with " + arguments, arguments.size(), found.size());
    return new Usage(found);
  }

  private static boolean has(ProcessHandle process, List<String> arguments) {
    String[] own = process.info().arguments().orElse(new String[0]);
    return !Collections.disjoint(List.of(own), arguments);
  }

  /** Returns the sum over the processes. */
  double cpuSeconds() {
    return processes.stream()
        .mapToDouble(process -> process.info().totalCpuDuration().orElseThrow().toNanos() / 1e9)
        .sum();
  }

  /** Returns the most resident memory that one of the processes has ever had. */
  double peakMib() throws IOException {
    double peak = 0;
    for (ProcessHandle process : processes) {
      String status = Files.readString(Path.of("/proc/" + process.pid() + "/status"));
      peak = Math.max(peak, Double.parseDouble(status.split("VmHWM:")[1].split("kB")[0]) / 1024);
    }
    return peak;
  }
}
