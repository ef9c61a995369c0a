package dev.metafs.blocks;

import static dev.metafs.support.Conditions.eventually;
import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.hadoop.fs.FileUtil;

/** The directory with the objects of the blocks, and its outages. */
record StoreDirectory(File root) {
  /** Lists the complete objects of blocks. */
  List<Path> objects() throws IOException {
    return files(root.toPath()).stream()
        .filter(file -> file.getFileName().toString().matches("\\d+-\\d+-\\d+"))
        .toList();
  }

  /** Makes all requests fail for so long. Unless the store is emptied, it loses no object. */
  void remove(int seconds, boolean isEmptied) throws Exception {
    File away = new File(root + ".away");
    assertTrue(root.renameTo(away));
    eventually(
        () -> {
          moveLateWrites(away);
          assertTrue(root.createNewFile());
        });
    TimeUnit.SECONDS.sleep(seconds);
    if (isEmptied) {
      FileUtil.fullyDeleteContents(away);
    }
    assertTrue(root.delete());
    eventually(
        () -> {
          moveLateWrites(away);
          assertTrue(away.renameTo(root));
        });
  }

  /** A write that was under way may have created the directory again. */
  private void moveLateWrites(File away) throws IOException {
    Path late = Path.of(root + ".late");
    if (!root.renameTo(late.toFile())) {
      return;
    }
    for (Path file : files(late)) {
      Path target = away.toPath().resolve(late.relativize(file));
      Files.createDirectories(target.getParent());
      Files.move(file, target, REPLACE_EXISTING);
    }
    FileUtil.fullyDelete(late.toFile());
  }

  private static List<Path> files(Path directory) throws IOException {
    try (var all = Files.walk(directory)) {
      return all.filter(Files::isRegularFile).toList();
    } catch (UncheckedIOException deleted) {
      throw deleted.getCause();
    }
  }
}
