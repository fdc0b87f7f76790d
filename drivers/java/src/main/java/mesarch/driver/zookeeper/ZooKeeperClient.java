package mesarch.driver.zookeeper;

import java.io.BufferedInputStream;
import java.io.ByteArrayInputStream;
import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.Proxy;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import mesarch.driver.http.Address;

/**
 * A blocking ZooKeeper session without watches. The driver cannot rely on a client library, whose version and package depend on the
 * framework. An IOException means that the session is unusable; an IllegalStateException, that ZooKeeper refused the request.
 */
public final class ZooKeeperClient implements Closeable {
  /** The content of a node. */
  public static final class Node {
    public final byte[] data;
    final int version;

    Node(byte[] data, int version) {
      this.data = data;
      this.version = version;
    }
  }

  private static final int CREATE = 1, DELETE = 2, GET_DATA = 4, SET_DATA = 5, GET_CHILDREN = 8, SYNC = 9, AUTH = 100, CLOSE = -11;
  private static final int CONNECTION_LOSS = -4, TIMEOUT = -7, NO_NODE = -101, NO_AUTH = -102, BAD_VERSION = -103, NODE_EXISTS = -110;
  private static final int SESSION_EXPIRED = -112, AUTH_FAILED = -115, SESSION_MOVED = -118;
  private static final int AUTH_XID = -4;
  private static final int READ = 1, ALL = 31;
  private static final int MAX_RESPONSE_BYTES = 16 << 20;
  /** The two transaction ids and two times that precede the version in a node's Stat. */
  private static final int STAT_VERSION_OFFSET = 32;

  private final Socket socket = new Socket(Proxy.NO_PROXY);
  private final boolean isAuthenticated;
  private final DataInputStream in;
  private int xid;

  ZooKeeperClient(Address server, int timeoutMs, String scheme, byte[] credentials) throws IOException {
    isAuthenticated = credentials != null;
    try {
      socket.connect(new InetSocketAddress(server.host, server.port), Math.min(timeoutMs, 3_000));
      socket.setSoTimeout(timeoutMs);
      socket.setTcpNoDelay(true);
      in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
      DataInputStream session = exchange(new Jute().int32(0).int64(0).int32(timeoutMs).int64(0).buffer(new byte[16]).bool(false));
      session.readInt();
      if (session.readInt() <= 0) throw new IOException("the server refused the session");
      if (isAuthenticated) request(AUTH, "the session", new Jute().int32(0).string(scheme).buffer(credentials));
    } catch (IOException | RuntimeException e) {
      socket.close();
      throw e;
    }
  }

  /** Makes the server catch up with the ensemble's leader, so that the next read sees every completed write. */
  void sync(String path) throws IOException {
    request(SYNC, path, new Jute().string(path));
  }

  /** Returns null if the node does not exist. */
  public Node get(String path) throws IOException {
    DataInputStream response = request(GET_DATA, path, new Jute().string(path).bool(false));
    if (response == null) return null;
    byte[] data = Jute.readBuffer(response, MAX_RESPONSE_BYTES);
    response.skipBytes(STAT_VERSION_OFFSET);
    return new Node(data, response.readInt());
  }

  /** Returns an empty list if the node does not exist. */
  public List<String> children(String path) throws IOException {
    DataInputStream response = request(GET_CHILDREN, path, new Jute().string(path).bool(false));
    List<String> names = new ArrayList<>();
    for (int left = response == null ? 0 : response.readInt(); left > 0; left--) {
      names.add(new String(Jute.readBuffer(response, MAX_RESPONSE_BYTES), StandardCharsets.UTF_8));
    }
    return names;
  }

  /** Creates a node and its missing parents. Returns false if it exists. With credentials, only the creator may change it. */
  boolean create(String path, byte[] data) throws IOException {
    String parent = path.substring(0, path.lastIndexOf('/'));
    if (!parent.isEmpty() && get(parent) == null) create(parent, new byte[0]);
    Jute create = new Jute().string(path).buffer(data);
    if (isAuthenticated) create.int32(2).int32(READ).string("world").string("anyone").int32(ALL).string("auth").string("");
    else create.int32(1).int32(ALL).string("world").string("anyone");
    return request(CREATE, path, create.int32(0)) != null;
  }

  /** Returns false if the node is gone or has another version. */
  boolean set(String path, byte[] data, int version) throws IOException {
    return request(SET_DATA, path, new Jute().string(path).buffer(data).int32(version)) != null;
  }

  /** Returns false if the node is gone or has another version. */
  boolean delete(String path, int version) throws IOException {
    return request(DELETE, path, new Jute().string(path).int32(version)) != null;
  }

  @Override
  public void close() {
    try (Socket closing = socket) {
      closing.getOutputStream().write(new Jute().buffer(new Jute().int32(++xid).int32(CLOSE).toBytes()).toBytes());
    } catch (IOException e) {
      // The session expires on its own, and owns no nodes.
    }
  }

  /** Returns null if the request lost to another writer or the node does not exist. */
  private DataInputStream request(int operation, String subject, Jute arguments) throws IOException {
    int id = operation == AUTH ? AUTH_XID : ++xid;
    DataInputStream response = exchange(new Jute().int32(id).int32(operation).raw(arguments.toBytes()));
    if (response.readInt() != id) throw new ProtocolException("ZooKeeper responded to another request");
    response.readLong();
    int code = response.readInt();
    if (code == 0) return response;
    if (code == NO_NODE || code == BAD_VERSION || code == NODE_EXISTS) return null;
    if (code == CONNECTION_LOSS || code == TIMEOUT || code == SESSION_EXPIRED || code == SESSION_MOVED) {
      throw new IOException("the ZooKeeper session was lost (error " + code + ")");
    }
    String advice = code == NO_AUTH || code == AUTH_FAILED ? "; check the credentials" : "";
    throw new IllegalStateException("ZooKeeper refused a request for " + subject + " with error " + code + advice);
  }

  private DataInputStream exchange(Jute request) throws IOException {
    socket.getOutputStream().write(new Jute().buffer(request.toBytes()).toBytes());
    return new DataInputStream(new ByteArrayInputStream(Jute.readBuffer(in, MAX_RESPONSE_BYTES)));
  }
}
