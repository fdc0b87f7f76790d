package mesarch.driver.zookeeper;

import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import mesarch.driver.runtime.Backoff;
import mesarch.driver.runtime.Log;
import mesarch.driver.wire.Uuids;
import org.apache.mesos.state.Variable;

/** Stores each variable in one ZooKeeper node, with compare-and-swap. It retries until interrupted, and is not thread-safe. */
public final class VariableStore {
  private interface Operation<T> {
    T run(ZooKeeperClient client) throws IOException;
  }

  /** ZooKeeper closes the connection on a request above 1 MiB, which would be retried forever. */
  private static final int MAX_NODE_BYTES = (1 << 20) - 1024;

  private final ZooKeeperEnsemble ensemble;
  private final String root;
  private ZooKeeperClient session;

  public VariableStore(ZooKeeperEnsemble ensemble, String znode) {
    if (!znode.startsWith("/")) throw new IllegalArgumentException("the ZooKeeper path '" + znode + "' must start with /");
    this.ensemble = ensemble;
    this.root = znode.replaceAll("/+$", "");
  }

  public Variable fetch(String name) throws InterruptedException {
    ZooKeeperClient.Node node = retry(client -> client.get(path(name)));
    return node == null ? new StoredVariable(name, Uuids.random(), new byte[0]) : StoredVariable.decode(name, node.data);
  }

  /** Returns null if the variable has changed since it was fetched. */
  public Variable store(StoredVariable variable) throws InterruptedException {
    StoredVariable next = new StoredVariable(variable.name, Uuids.random(), variable.value());
    String path = path(variable.name);
    byte[] data = next.encode();
    if (data.length + path.length() > MAX_NODE_BYTES) throw new IllegalArgumentException("'" + variable.name + "' exceeds ZooKeeper's limit of 1 MB");
    return retry(client -> {
      while (true) {
        ZooKeeperClient.Node node = client.get(path);
        // An earlier attempt may have been applied although its response was lost.
        if (node != null && isVersion(node, next)) return next;
        if (node != null && !isVersion(node, variable)) return null;
        if (node == null ? client.create(path, data) : client.set(path, data, node.version)) return next;
      }
    });
  }

  /** Returns false if the variable does not exist, or has changed since it was fetched. */
  public boolean expunge(StoredVariable variable) throws InterruptedException {
    String path = path(variable.name);
    boolean[] wasAttempted = {false};
    return retry(client -> {
      ZooKeeperClient.Node node = client.get(path);
      if (node == null) return wasAttempted[0];
      if (!isVersion(node, variable)) return false;
      wasAttempted[0] = true;
      return client.delete(path, node.version);
    });
  }

  public List<String> names() throws InterruptedException {
    return retry(client -> client.children(root.isEmpty() ? "/" : root));
  }

  private String path(String name) {
    return root + "/" + name;
  }

  private static boolean isVersion(ZooKeeperClient.Node node, StoredVariable variable) {
    return Arrays.equals(StoredVariable.decode(variable.name, node.data).uuid, variable.uuid);
  }

  private <T> T retry(Operation<T> operation) throws InterruptedException {
    String reported = "";
    for (Backoff backoff = new Backoff(); ; Thread.sleep(backoff.nextMs())) {
      boolean isNewSession = session == null;
      try {
        if (isNewSession) session = ensemble.connect();
        session.sync("/");
        return operation.run(session);
      } catch (IOException e) {
        if (session != null) session.close();
        session = null;
        // An idle session expires, because the client sends no pings. That is not worth reporting.
        if (!isNewSession || Log.describe(e).equals(reported)) continue;
        reported = Log.describe(e);
        Log.print("ZooKeeper is unavailable, retrying: " + reported);
      }
    }
  }
}
