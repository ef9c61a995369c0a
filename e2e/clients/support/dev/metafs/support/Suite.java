package dev.metafs.support;

import java.io.File;
import java.util.List;

/** What start_servers of suite.sh has started for all tests of a suite. */
public final class Suite {
  public static final Servers SERVERS =
      new Servers(
          new File(System.getenv("METAFS_CLUSTER")),
          List.of(System.getProperty("metafs.servers").split(",")));

  private Suite() {}
}
