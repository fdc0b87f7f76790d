package mesarch.driver.discovery;

import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import mesarch.driver.http.Address;
import mesarch.driver.http.Security;
import mesarch.driver.runtime.Log;
import mesarch.driver.runtime.Threads;
import mesarch.driver.wire.Fields;

/** Watches every known master. A hung leader is detected because another master announces a newer epoch. */
public final class LeaderTracker implements Closeable {
  /** Its methods are called on the tracker's threads, without the tracker's lock. */
  public interface Listener {
    /** May be called repeatedly for the same leader. */
    void onLeader(Leader leader);

    /** All configured masters reject the client's credentials, or the client rejects their certificates. */
    void onRefused(String reason);
  }

  private static final int MAX_MASTERS = 64;
  private static final long ZOOKEEPER_POLL_MS = 1_000;

  private final MasterSpec spec;
  private final Security security;
  private final Listener listener;
  private final LeaderViews views = new LeaderViews();
  private final Map<Address, MasterWatch> watches = new HashMap<>();
  private final Map<String, String> states = new LinkedHashMap<>();
  private final Set<Address> refusing = new LinkedHashSet<>();
  private List<Address> configured = Collections.emptyList();
  private boolean isSearching = true;
  private boolean isClosed;

  public LeaderTracker(MasterSpec spec, Security security, Listener listener) {
    this.spec = spec;
    this.security = security;
    this.listener = listener;
  }

  public void start() {
    if (spec.ensemble == null) configure(spec.masters);
    else Threads.start("zookeeper", this::pollZooKeeper);
  }

  /** Waits until the leader differs from `previous`, or the time is up. Returns the current leader, or null if none is known. */
  public synchronized Leader await(Leader previous, long timeoutMs) {
    Threads.await(this, timeoutMs, () -> isClosed || views.leader() != previous);
    return views.leader();
  }

  /** ZooKeeper is only read while the client is searching for a leader. */
  public synchronized void setSearching(boolean searching) {
    isSearching = searching;
    notifyAll();
  }

  /** Returns the last result from each master. */
  public synchronized String describe() {
    List<String> parts = new ArrayList<>();
    states.forEach((source, state) -> parts.add(source + ": " + state));
    return String.join("; ", parts);
  }

  @Override
  public synchronized void close() {
    isClosed = true;
    watches.values().forEach(MasterWatch::close);
    notifyAll();
  }

  void onView(Address from, Fields view) {
    Leader leader;
    synchronized (this) {
      refusing.remove(from);
      if (views.isOtherCluster(view)) {
        states.put(from.toString(), "belongs to another cluster");
        return;
      }
      states.put(from.toString(), views.apply(from, view));
      LeaderViews.mastersIn(view).forEach(this::watch);
      leader = views.leader();
      notifyAll();
    }
    if (leader != null) listener.onLeader(leader);
  }

  void onFailure(Address from, String reason, boolean isRefusal) {
    synchronized (this) {
      states.put(from.toString(), reason);
      if (isRefusal) refusing.add(from);
      else refusing.remove(from);
      if (!isRefusal || !refusing.containsAll(configured)) return;
    }
    listener.onRefused(describe());
  }

  private synchronized void configure(List<Address> masters) {
    configured = masters;
    masters.forEach(this::watch);
  }

  private void watch(Address address) {
    if (isClosed || watches.containsKey(address) || watches.size() >= MAX_MASTERS) return;
    states.put(address.toString(), "no response yet");
    watches.put(address, new MasterWatch(address, security, this));
  }

  private void pollZooKeeper() throws InterruptedException {
    while (awaitSearch()) {
      String state;
      try {
        List<Address> masters = ZooKeeperMasters.read(spec.ensemble, spec.path);
        if (!masters.isEmpty()) configure(masters);
        state = masters.isEmpty() ? "no master is listed in " + spec.path + "; masters need --zk" : "lists " + masters;
      } catch (IOException | IllegalStateException e) {
        state = Log.describe(e);
      }
      synchronized (this) {
        states.put("ZooKeeper", state);
      }
      Thread.sleep(ZOOKEEPER_POLL_MS);
    }
  }

  private synchronized boolean awaitSearch() throws InterruptedException {
    while (!isSearching && !isClosed) wait();
    return !isClosed;
  }
}
