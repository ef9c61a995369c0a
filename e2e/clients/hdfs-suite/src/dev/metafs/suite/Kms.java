package dev.metafs.suite;

import static org.apache.commons.lang3.reflect.MethodUtils.invokeMethod;
import static org.apache.commons.lang3.reflect.MethodUtils.invokeStaticMethod;

import java.io.File;
import java.io.IOException;
import java.io.Writer;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;

/**
 * Hadoop's KMS in this JVM. It was built for another Hadoop, so it has a class loader of its own.
 * Its state is static, so a start stops the former one.
 */
public final class Kms {
  private static final String PACKAGE = "org.apache.hadoop.crypto.key.kms.server.";
  private static ClassLoader loader;
  private static Kms running;

  private final Object server;
  private final URL url;

  /** Uses the configuration in the directory. Without one, everybody may use {@code keyStore}. */
  public Kms(Path directory, String keyStore) throws Exception {
    if (running != null) {
      running.stop();
    }
    Files.createDirectories(directory);
    writeMissing(directory.resolve("core-site.xml"), Map.of());
    writeMissing(directory.resolve("kms-site.xml"),
        Map.of("hadoop.kms.key.provider.uri", keyStore));
    writeMissing(directory.resolve("kms-acls.xml"), Map.of(
        "default.key.acl.MANAGEMENT", "*", "default.key.acl.READ", "*",
        "default.key.acl.GENERATE_EEK", "*", "default.key.acl.DECRYPT_EEK", "*"));
    System.setProperty("kms.config.dir", directory.toString());
    ClassLoader usual = Thread.currentThread().getContextClassLoader();
    Thread.currentThread().setContextClassLoader(loader());
    try {
      server = start(directory);
    } finally {
      Thread.currentThread().setContextClassLoader(usual);
    }
    url = (URL) invokeMethod(server, "getKMSUrl");
    running = this;
  }

  private static Object start(Path directory) throws ReflectiveOperationException {
    Object conf = invokeStaticMethod(loader.loadClass(PACKAGE + "KMSConfiguration"), "getKMSConf");
    invokeMethod(conf, "set", "hadoop.kms.http.host", "localhost");
    invokeMethod(conf, "set", "hadoop.kms.http.port", "0");
    // Jetty unpacks the KMS there, and empties it. The default is the same for all JVMs.
    invokeMethod(conf, "set", "hadoop.http.temp.dir", directory.resolve("jetty").toString());
    var constructor = loader.loadClass(PACKAGE + "KMSWebServer")
        .getDeclaredConstructor(conf.getClass(), conf.getClass());
    constructor.setAccessible(true);
    Object started = constructor.newInstance(conf, null);
    invokeMethod(started, "start");
    return started;
  }

  private static ClassLoader loader() throws IOException {
    if (loader == null) {
      List<URL> urls = new ArrayList<>();
      urls.add(new URL(ClassLoader.getSystemResource("log4j.properties"), "."));
      for (File jar : new File(System.getProperty("suite.kms")).listFiles()) {
        urls.add(jar.toURI().toURL());
      }
      loader = new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader());
    }
    return loader;
  }

  private static void writeMissing(Path file, Map<String, String> properties) throws IOException {
    if (!Files.exists(file)) {
      Configuration conf = new Configuration(false);
      properties.forEach(conf::set);
      try (Writer out = Files.newBufferedWriter(file)) {
        conf.writeXml(out);
      }
    }
  }

  /** Tests rely on the proxy users that a NameNode sets for its whole JVM. */
  static void shareProxyUsers(Configuration from) throws ReflectiveOperationException {
    if (running != null) {
      Object conf = loader.loadClass(Configuration.class.getName())
          .getConstructor(boolean.class).newInstance(false);
      invokeMethod(conf, "setClassLoader", loader);
      for (var property : from.getValByRegex("^hadoop[.]proxyuser[.]").entrySet()) {
        invokeMethod(conf, "set", property.getKey(), property.getValue());
      }
      invokeStaticMethod(loader.loadClass(Patch.HADOOP + "security.authorize.ProxyUsers"),
          "refreshSuperUserGroupsConfiguration", conf);
    }
  }

  public URL url() {
    return url;
  }

  public void stop() {
    if (running == this) {
      running = null;
      try {
        invokeMethod(server, "stop");
      } catch (ReflectiveOperationException error) {
        throw new IllegalStateException("the KMS does not stop", error);
      }
    }
  }
}
