package mesarch.driver.discovery;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import mesarch.driver.http.Address;
import mesarch.driver.zookeeper.ZooKeeperClient;
import mesarch.driver.zookeeper.ZooKeeperEnsemble;

/** Reads the addresses that masters publish in ZooKeeper. The masters themselves then report which one leads. */
final class ZooKeeperMasters {
  private static final Pattern HOSTNAME = Pattern.compile("\"hostname\"\\s*:\\s*\"([^\"]+)\"");
  private static final Pattern IP = Pattern.compile("\"ip\"\\s*:\\s*\"([^\"]+)\"");
  private static final Pattern PORT = Pattern.compile("\"port\"\\s*:\\s*(\\d+)");

  private ZooKeeperMasters() {}

  static List<Address> read(ZooKeeperEnsemble ensemble, String path) throws IOException {
    List<Address> masters = new ArrayList<>();
    try (ZooKeeperClient client = ensemble.connect()) {
      for (String child : client.children(path)) {
        ZooKeeperClient.Node node = child.startsWith("json.info_") ? client.get(path + "/" + child) : null;
        if (node != null) masters.addAll(addressesIn(new String(node.data, StandardCharsets.UTF_8)));
      }
    }
    return masters;
  }

  /** Returns both the IP address and the host name in a MasterInfo, because only one of them may be reachable. */
  private static List<Address> addressesIn(String json) {
    List<Address> addresses = new ArrayList<>();
    Matcher port = PORT.matcher(json);
    if (!port.find()) return addresses;
    for (Matcher host : Arrays.asList(IP.matcher(json), HOSTNAME.matcher(json))) {
      if (!host.find()) continue;
      String name = host.group(1).contains(":") ? "[" + host.group(1) + "]" : host.group(1);
      Address address = Address.tryParse(name + ":" + port.group(1), MasterSpec.MASTER_PORT);
      if (address != null) addresses.add(address);
    }
    return addresses;
  }
}
