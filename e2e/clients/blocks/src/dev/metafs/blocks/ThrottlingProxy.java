package dev.metafs.blocks;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.BufferedInputStream;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Forwards requests to an S3 on the loopback address, and can answer each tenth one with SlowDown.
 * Like S3, it needs a Content-Length for each body.
 */
final class ThrottlingProxy implements Closeable {
  private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
  private static final Pattern LENGTH = Pattern.compile("(?im)^content-length: *(\\d+)");
  private static final String ERROR = "<Error><Code>SlowDown</Code></Error>";
  private static final String REFUSAL =
      "HTTP/1.1 503 Slow Down\r\nContent-Length: " + ERROR.length() + "\r\n\r\n";

  /** Of all requests, with their headers. A request is received whole before it is refused. */
  final AtomicLong receivedBytes = new AtomicLong();

  final AtomicLong refusedBytes = new AtomicLong();
  volatile boolean isThrottling;

  private final AtomicLong requests = new AtomicLong();
  private final ServerSocket listener = new ServerSocket(0, 256, LOOPBACK);
  private final int targetPort;

  ThrottlingProxy(int targetPort) throws IOException {
    this.targetPort = targetPort;
    Campaign.inBackground(this::accept);
  }

  String endpoint() {
    return "http://" + LOOPBACK.getHostAddress() + ":" + listener.getLocalPort();
  }

  @Override
  public void close() throws IOException {
    listener.close();
  }

  private Void accept() throws IOException {
    while (true) {
      Socket client = listener.accept();
      Campaign.inBackground(() -> serve(client));
    }
  }

  /** Ends with an exception when either side closes its connection. */
  private Void serve(Socket client) throws IOException {
    try (client;
        Socket server = new Socket(LOOPBACK, targetPort)) {
      client.setTcpNoDelay(true);
      server.setTcpNoDelay(true);
      Campaign.inBackground(
          () -> {
            try (client) {
              return server.getInputStream().transferTo(client.getOutputStream());
            }
          });
      InputStream in = new BufferedInputStream(client.getInputStream());
      while (true) {
        forwardOrRefuse(in, client, server);
      }
    }
  }

  private void forwardOrRefuse(InputStream in, Socket client, Socket server) throws IOException {
    String head = readHead(in);
    Matcher length = LENGTH.matcher(head);
    byte[] body = in.readNBytes(length.find() ? Integer.parseInt(length.group(1)) : 0);
    receivedBytes.addAndGet(head.length() + body.length);
    if (isThrottling && requests.incrementAndGet() % 10 == 0) {
      refusedBytes.addAndGet(head.length() + body.length);
      String answer = head.startsWith("HEAD ") ? REFUSAL : REFUSAL + ERROR;
      client.getOutputStream().write(answer.getBytes(ISO_8859_1));
    } else {
      server.getOutputStream().write(head.getBytes(ISO_8859_1));
      server.getOutputStream().write(body);
    }
  }

  private static String readHead(InputStream in) throws IOException {
    StringBuilder head = new StringBuilder();
    while (head.indexOf("\r\n\r\n", head.length() - 4) < 0) {
      int next = in.read();
      if (next < 0) {
        throw new EOFException();
      }
      head.append((char) next);
    }
    return head.toString();
  }
}
