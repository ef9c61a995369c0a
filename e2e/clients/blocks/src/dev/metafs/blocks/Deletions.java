package dev.metafs.blocks;

import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.fs.Path;

/** Counts the files that appear under a pattern, and disappear again. */
final class Deletions {
  private final FileSystem fs;
  private final Path pattern;
  private final Set<Path> older;
  private final Set<Path> seen = new HashSet<>();

  Deletions(FileSystem fs, String pattern) throws IOException {
    this.fs = fs;
    this.pattern = new Path(pattern);
    older = list();
  }

  /** Misses the files that exist only between two calls. */
  long count() throws IOException {
    Set<Path> present = list();
    seen.addAll(present);
    return seen.stream().filter(file -> !present.contains(file) && !older.contains(file)).count();
  }

  private Set<Path> list() throws IOException {
    return Set.copyOf(List.of(FileUtil.stat2Paths(fs.globStatus(pattern))));
  }
}
