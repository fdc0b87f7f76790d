package mesarch.driver.http;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import mesarch.driver.runtime.Log;

/**
 * One HTTP/1.1 connection, opened by its first request. Java 8's HttpURLConnection cannot pipeline requests, repeats a POST on its
 * own, and cannot be closed while another thread reads from it.
 */
public final class Connection implements Closeable {
  private static final int CONNECT_TIMEOUT_MS = 3_000;

  private final Socket socket = new Socket(Proxy.NO_PROXY);
  private final Address address;
  private final Security security;
  private final int readTimeoutMs;
  private InputStream in;
  private OutputStream out;

  public Connection(Address address, Security security, int readTimeoutMs) {
    this.address = address;
    this.security = security;
    this.readTimeoutMs = readTimeoutMs;
  }

  /** Does nothing if the connection is open. A failure means that no request was sent. */
  public void open() throws IOException {
    if (out != null) return;
    socket.connect(new InetSocketAddress(address.host, address.port), CONNECT_TIMEOUT_MS);
    socket.setTcpNoDelay(true);
    socket.setKeepAlive(true);
    socket.setSoTimeout(readTimeoutMs);
    Socket secured = security.secure(socket, address);
    in = new BufferedInputStream(secured.getInputStream());
    out = new BufferedOutputStream(secured.getOutputStream());
  }

  /** Sends a POST, or a GET if the body is null, without waiting for the response. Each header has the form `Name: value`. */
  public void send(String path, byte[] body, List<String> headers) throws IOException {
    open();
    StringBuilder head = new StringBuilder(body == null ? "GET " : "POST ").append(path).append(" HTTP/1.1\r\n");
    head.append("Host: ").append(address).append("\r\nAccept: application/x-protobuf\r\n");
    if (body != null) head.append("Content-Type: application/x-protobuf\r\nContent-Length: ").append(body.length).append("\r\n");
    String authorization = security.authorization();
    if (authorization != null) head.append("Authorization: ").append(authorization).append("\r\n");
    for (String header : headers) head.append(header).append("\r\n");
    out.write(head.append("\r\n").toString().getBytes(StandardCharsets.ISO_8859_1));
    if (body != null) out.write(body);
    out.flush();
  }

  public Response receive() throws IOException {
    return new Response(in);
  }

  public Response request(String path, byte[] body, String... headers) throws IOException {
    send(path, body, Arrays.asList(headers));
    return receive();
  }

  /** 0 disables the timeout. */
  public void setReadTimeout(int timeoutMs) throws IOException {
    socket.setSoTimeout(timeoutMs);
  }

  /** May be called from any thread, and fails the operation in progress. */
  @Override
  public void close() {
    try {
      socket.close();
    } catch (IOException e) {
      Log.print("cannot close the connection to " + address + ": " + Log.describe(e));
    }
  }
}
