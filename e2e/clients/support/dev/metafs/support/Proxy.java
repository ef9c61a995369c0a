package dev.metafs.support;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/** Forwards TCP connections to a server. Tests use it to delay or drop traffic. */
public final class Proxy implements Closeable {
  private static final int BUFFER_BYTES = 256 << 10;
  private static final int CONNECT_TIMEOUT_MS = 2000;

  private final ServerSocketChannel listener = ServerSocketChannel.open();
  private final Set<SocketChannel> open = ConcurrentHashMap.newKeySet();
  private final AtomicLong bytes = new AtomicLong();
  private volatile InetSocketAddress target;
  private volatile long delayMs;
  /** The encoded name of the method whose response is dropped. */
  private volatile String methodField;
  private volatile boolean swallowing;
  private volatile boolean closesAtAnswer;
  private boolean held;

  /** Listens on a free port of 127.0.0.1. */
  public Proxy(InetSocketAddress target) throws IOException {
    this(new InetSocketAddress("127.0.0.1", 0), target);
  }

  /** Listens on {@code host:port}, and forwards to the same port of {@code target}. */
  public Proxy(String host, int port, String target) throws IOException {
    this(new InetSocketAddress(host, port), new InetSocketAddress(target, port));
  }

  private Proxy(InetSocketAddress address, InetSocketAddress target) throws IOException {
    this.target = target;
    listener.setOption(StandardSocketOptions.SO_REUSEADDR, true).bind(address);
    inBackground(this::accept);
  }

  public int port() {
    return listener.socket().getLocalPort();
  }

  /** Returns how many bytes have passed in both directions. */
  public long bytes() {
    return bytes.get();
  }

  /** Sets the target of new connections, and closes the present ones. */
  public void retarget(String host) throws IOException {
    target = new InetSocketAddress(host, target.getPort());
    closeConnections();
  }

  /** Delays each part of a request. Responses pass at full speed. */
  public void delayRequests(long milliseconds) {
    delayMs = milliseconds;
  }

  /** Delays requests until {@link #release}. */
  public synchronized void hold() {
    held = true;
  }

  public synchronized void release() {
    held = false;
    notifyAll();
  }

  /** Drops all responses, from the next call of this RPC method on. */
  public void swallowAnswersFrom(String method) {
    swallowing = false;
    // The tag, the length and the value of RequestHeaderProto.methodName.
    methodField = "\n" + (char) method.length() + method;
  }

  /** Closes the proxy instead of forwarding the response to the next call of this RPC method. */
  public void closeAtAnswerTo(String method) {
    closesAtAnswer = true;
    swallowAnswersFrom(method);
  }

  /** Returns whether that call has reached the server. */
  public boolean swallowing() {
    return swallowing;
  }

  /** Lets responses pass again. */
  public void pass() {
    methodField = null;
    swallowing = false;
  }

  public boolean isClosed() {
    return !listener.isOpen();
  }

  @Override
  public void close() throws IOException {
    release();
    listener.close();
    closeConnections();
  }

  private void closeConnections() throws IOException {
    for (SocketChannel channel : open) {
      channel.close();
    }
  }

  private void accept() throws IOException {
    while (true) {
      SocketChannel client = listener.accept();
      open.add(client);
      inBackground(() -> serve(client));
    }
  }

  private void serve(SocketChannel client) throws IOException, InterruptedException {
    try (client;
        SocketChannel server = SocketChannel.open()) {
      server.socket().connect(target, CONNECT_TIMEOUT_MS);
      inBackground(() -> copy(server, client, this::filterAnswer));
      copy(client, server, this::filterRequest);
    } finally {
      open.remove(client);
    }
  }

  private void copy(SocketChannel from, SocketChannel to, Filter filter)
      throws IOException, InterruptedException {
    try (from; to) {
      to.socket().setTcpNoDelay(true);
      ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES);
      while (from.read(buffer.clear()) >= 0) {
        filter.apply(buffer.flip());
        while (buffer.hasRemaining()) {
          bytes.addAndGet(to.write(buffer));
        }
      }
    }
  }

  private void filterRequest(ByteBuffer part) throws InterruptedException {
    synchronized (this) {
      while (held) {
        wait();
      }
    }
    if (delayMs > 0) {
      Thread.sleep(delayMs);
    }
    String wanted = methodField;
    if (wanted != null && ISO_8859_1.decode(part.duplicate()).toString().contains(wanted)) {
      swallowing = true;
    }
  }

  private void filterAnswer(ByteBuffer part) throws IOException {
    if (swallowing) {
      part.limit(0);
      if (closesAtAnswer) {
        close();
      }
    }
  }

  /** Leaves in the buffer what may pass. */
  private interface Filter {
    void apply(ByteBuffer part) throws IOException, InterruptedException;
  }

  private interface Work {
    void run() throws IOException, InterruptedException;
  }

  private static void inBackground(Work work) {
    Runnable untilClosed =
        () -> {
          try {
            work.run();
          } catch (IOException | InterruptedException endOfConnection) {
            // Either side may end a connection at any time.
          }
        };
    Thread thread = new Thread(untilClosed, "proxy");
    thread.setDaemon(true);
    thread.start();
  }
}
