package dev.metafs.router;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;

/** Carries one RPC connection, and breaks when the answer to a method arrives. */
final class LossyLink implements AutoCloseable {
  private static final int CONNECTION_HEADER = 7;
  private final ServerSocket listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
  private volatile boolean hasLost;

  LossyLink(InetSocketAddress target, String method) throws IOException {
    Thread thread = new Thread(() -> carry(target, method));
    thread.setDaemon(true);
    thread.start();
  }

  int port() {
    return listener.getLocalPort();
  }

  boolean hasLostAnAnswer() {
    return hasLost;
  }

  private void carry(InetSocketAddress target, String method) {
    try (Socket client = listener.accept();
        Socket server = new Socket(target.getAddress(), target.getPort())) {
      listener.close();
      server.getOutputStream().write(client.getInputStream().readNBytes(CONNECTION_HEADER));
      // The context of the connection gets no answer.
      send(server, receive(client));
      while (!hasLost) {
        byte[] request = receive(client);
        send(server, request);
        byte[] answer = receive(server);
        hasLost = new String(request, StandardCharsets.ISO_8859_1).contains(method);
        if (!hasLost) {
          send(client, answer);
        }
      }
    } catch (IOException e) {
      e.printStackTrace();
    }
  }

  private static byte[] receive(Socket from) throws IOException {
    DataInputStream in = new DataInputStream(from.getInputStream());
    return in.readNBytes(in.readInt());
  }

  private static void send(Socket to, byte[] frame) throws IOException {
    DataOutputStream out = new DataOutputStream(to.getOutputStream());
    out.writeInt(frame.length);
    out.write(frame);
  }

  @Override
  public void close() throws IOException {
    listener.close();
  }
}
