package dev.metafs.blocks;

import java.io.IOException;

/** A client that writes one file at a time, and can end without closing it. */
interface Writer {
  /** Starts the client unless it runs. */
  void start() throws IOException;

  /** Runs create PATH REPLICATION, append[-block] PATH, write SEED LENGTH, hflush or close. */
  void call(String command) throws IOException;

  void kill() throws Exception;
}
