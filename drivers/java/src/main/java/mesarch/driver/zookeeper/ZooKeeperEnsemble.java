package mesarch.driver.zookeeper;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import mesarch.driver.http.Address;
import mesarch.driver.runtime.Log;

/** The servers of a ZooKeeper ensemble, and the credentials for them. It is not thread-safe. */
public final class ZooKeeperEnsemble {
  private final List<Address> servers;
  private final int timeoutMs;
  private final String scheme;
  private final byte[] credentials;
  private int next;

  /** `credentials` may be null. Throws IllegalArgumentException if `servers` is not a list of addresses. */
  public ZooKeeperEnsemble(String servers, long timeoutMs, String scheme, byte[] credentials) {
    this.servers = Address.parseList(servers, 2181);
    this.timeoutMs = (int) Math.max(1_000, Math.min(timeoutMs, Integer.MAX_VALUE));
    this.scheme = scheme;
    this.credentials = credentials == null ? null : credentials.clone();
  }

  /** Opens a new session, trying each server once. */
  public ZooKeeperClient connect() throws IOException {
    List<String> failures = new ArrayList<>();
    while (failures.size() < servers.size()) {
      Address server = servers.get(next);
      next = (next + 1) % servers.size();
      try {
        return new ZooKeeperClient(server, timeoutMs, scheme, credentials);
      } catch (IOException e) {
        failures.add(server + ": " + Log.describe(e));
      }
    }
    throw new IOException(String.join(", ", failures));
  }
}
