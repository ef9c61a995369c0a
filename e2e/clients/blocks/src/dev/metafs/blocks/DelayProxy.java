package dev.metafs.blocks;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.concurrent.atomic.AtomicLong;

/** Delays HTTP requests without a body. Responses pass at full speed. It ends with the JVM. */
final class DelayProxy {
  final String url;
  final AtomicLong bytes = new AtomicLong();

  /** Starts a proxy for this port of 127.0.0.1. */
  DelayProxy(int port, long delayMs) throws IOException {
    var listener = ServerSocketChannel.open().bind(new InetSocketAddress("127.0.0.1", 0));
    Campaign.inBackground(
        () -> {
          while (true) {
            SocketChannel client = listener.accept();
            SocketChannel server = SocketChannel.open(new InetSocketAddress("127.0.0.1", port));
            Campaign.inBackground(() -> copy(client, server, delayMs));
            Campaign.inBackground(() -> copy(server, client, 0));
          }
        });
    url = "http://127.0.0.1:" + listener.socket().getLocalPort();
  }

  private Void copy(SocketChannel from, SocketChannel to, long delayMs) throws Exception {
    try (from; to) {
      to.socket().setTcpNoDelay(true);
      ByteBuffer buffer = ByteBuffer.allocateDirect(256 << 10);
      while (from.read(buffer.clear()) >= 0) {
        if (delayMs > 0) {
          Thread.sleep(delayMs);
        }
        for (buffer.flip(); buffer.hasRemaining(); ) {
          bytes.addAndGet(to.write(buffer));
        }
      }
    }
    return null;
  }
}
