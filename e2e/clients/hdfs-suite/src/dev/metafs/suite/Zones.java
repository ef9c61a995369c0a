package dev.metafs.suite;

import static dev.metafs.suite.StandIn.answer;

import java.net.URI;
import java.nio.file.Files;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.crypto.key.KeyProviderCryptoExtension;
import org.apache.hadoop.crypto.key.KeyProviderFactory;

/** Encryption zones. The servers speak only to a KMS, so one serves the key store of a test. */
final class Zones {
  private static String servedStore;
  private static Kms kms;

  private Zones() {}

  static void register() {
    answer("FSNamesystem.getProvider", (it, args) -> {
      String uri = keyProvider(it.server().conf());
      return uri.isEmpty() ? null : KeyProviderCryptoExtension.createKeyProviderCryptoExtension(
          KeyProviderFactory.get(URI.create(uri), it.server().conf()));
    });
    answer("FSNamesystem.getNumEncryptionZones",
        (it, args) -> it.client().listEncryptionZones(0).size());
  }

  /** Returns the setting keyProvider for the configuration of a NameNode. */
  static synchronized String keyProvider(Configuration conf) throws Exception {
    String uri = conf.getTrimmed("hadoop.security.key.provider.path", "");
    if (!uri.startsWith("jceks:")) {
      return uri;
    }
    if (!uri.equals(servedStore)) {
      kms = new Kms(Files.createTempDirectory("kms"), uri);
      servedStore = uri;
    }
    return "kms://" + kms.url().toString().replace("://", "@");
  }

  static synchronized void stopKms() {
    if (servedStore != null) {
      servedStore = null;
      kms.stop();
    }
  }
}
