package mesarch.driver.discovery;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.Collections;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import mesarch.driver.http.Address;
import mesarch.driver.zookeeper.ZooKeeperEnsemble;

/** The `master` argument of a scheduler driver: addresses of masters, or a path in ZooKeeper. */
public final class MasterSpec {
  static final int MASTER_PORT = 5050;
  private static final Pattern ZOOKEEPER = Pattern.compile("zk://(?:(.*)@)?([^/@]+)(/[^@]*)?");

  /** Empty if the masters are listed in ZooKeeper. */
  final List<Address> masters;
  /** Null unless the masters are listed in ZooKeeper. */
  final ZooKeeperEnsemble ensemble;
  final String path;

  private MasterSpec(List<Address> masters, ZooKeeperEnsemble ensemble, String path) {
    this.masters = masters;
    this.ensemble = ensemble;
    this.path = path;
  }

  /** Throws IllegalArgumentException if the argument is invalid. */
  public static MasterSpec resolve(String master) throws IOException {
    if (!master.startsWith("file://")) return parse(master.trim());
    try {
      return parse(new String(Files.readAllBytes(Paths.get(master.substring("file://".length()))), StandardCharsets.UTF_8).trim());
    } catch (IOException e) {
      throw new IOException("cannot read " + master + " (" + e.getClass().getSimpleName() + ")", e);
    }
  }

  private static MasterSpec parse(String text) {
    if (!text.startsWith("zk://")) return new MasterSpec(Address.parseList(text.replace("master@", ""), MASTER_PORT), null, null);
    Matcher url = ZOOKEEPER.matcher(text);
    String path = url.matches() && url.group(3) != null ? url.group(3).replaceAll("/+$", "") : "";
    if (path.isEmpty()) throw new IllegalArgumentException("a ZooKeeper URL must have the form zk://host:port,host:port/path");
    byte[] credentials = url.group(1) == null ? null : url.group(1).getBytes(StandardCharsets.UTF_8);
    return new MasterSpec(Collections.emptyList(), new ZooKeeperEnsemble(url.group(2), 10_000, "digest", credentials), path);
  }
}
