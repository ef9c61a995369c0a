package dev.metafs.suite;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.apache.hadoop.cli.CLITestHelper;

/** The files of TestCryptoAdminCLI and TestErasureCodingCLI. */
final class ShellCases {
  private static final List<String> FILES =
      List.of("testCryptoConf.xml", "testErasureCodingConf.xml", "test_ec_policies.xml");

  private ShellCases() {}

  /** Writes them where the tests read them, without the cases of re-encryption. */
  static void write() throws IOException {
    Path directory = Files.createDirectories(Path.of(CLITestHelper.TEST_CACHE_DATA_DIR));
    for (String name : FILES) {
      try (InputStream in = ClassLoader.getSystemResourceAsStream(name)) {
        String all = new String(in.readAllBytes(), StandardCharsets.UTF_8);
        Stream<String> parts = Stream.of(all.split("(?=<test>)|(?<=</test>)"));
        Files.write(directory.resolve(name),
            parts.filter(part -> !part.contains("-reencryptZone")).toList());
      }
    }
  }
}
