package mesarch.driver.discovery;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import mesarch.driver.http.Security;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;

/** Checks of leader discovery, against listening sockets that never respond. */
public final class DiscoveryChecks implements LeaderTracker.Listener {
  /** Returns true if the newest and the configured master are watched, and the oldest learned one is not. */
  public static boolean manyAddresses() throws IOException {
    List<ServerSocket> servers = new ArrayList<>();
    List<String> addresses = new ArrayList<>();
    for (int i = 0; i < 70; i++) {
      servers.add(new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1")));
      addresses.add("127.0.0.1:" + servers.get(i).getLocalPort());
    }
    MasterSpec spec = MasterSpec.resolve(addresses.get(0));
    try (LeaderTracker tracker = new LeaderTracker(spec, Security.forScheduler(Collections.emptyMap(), null), new DiscoveryChecks())) {
      tracker.start();
      for (String address : addresses.subList(1, 70)) {
        tracker.onView(spec.masters.get(0), Fields.of(new Encoder().message(8, new Encoder().string(2, address)).toBytes()));
      }
      String watched = tracker.describe();
      return watched.contains(addresses.get(69) + ":") && watched.contains(addresses.get(0) + ":") && !watched.contains(addresses.get(1) + ":");
    } finally {
      for (ServerSocket server : servers) server.close();
    }
  }

  @Override
  public void onLeader(Leader leader) {}

  @Override
  public void onRefused(String reason) {}
}
