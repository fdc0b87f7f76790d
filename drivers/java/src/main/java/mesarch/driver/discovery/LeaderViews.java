package mesarch.driver.discovery;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import mesarch.driver.http.Address;
import mesarch.driver.wire.Fields;

/** Decides which master leads, from the LeaderView messages of all masters. It does no I/O and is not thread-safe. */
final class LeaderViews {
  private String clusterId = "";
  private Leader leader;

  /** Returns the newest known leader, which may have failed since, or null. */
  Leader leader() {
    return leader;
  }

  /** The first master that responds determines the cluster. */
  boolean isOtherCluster(Fields view) {
    if (clusterId.isEmpty()) clusterId = view.string(1);
    return !view.string(1).isEmpty() && !view.string(1).equals(clusterId);
  }

  /** Returns a description of the view, for the log. */
  String apply(Address from, Fields view) {
    boolean isLeading = view.number(3) != 0;
    Address address = isLeading ? from : Address.tryParse(view.string(5), MasterSpec.MASTER_PORT);
    if (view.string(4).isEmpty() || address == null) return view.has(7) ? view.string(7) : "knows no leader";
    Leader named = new Leader(address, view.message(6), isLeading);
    // Within an epoch, prefer an address at which the leader has responded: the advertised one may be unreachable from here.
    boolean isConfirmation = leader != null && isLeading && !leader.isFirstHand && !leader.isNewerThan(named);
    if (leader == null || named.isNewerThan(leader) || isConfirmation) leader = named;
    return isLeading ? "leads" : "names " + address + " as the leader";
  }

  static List<Address> mastersIn(Fields view) {
    List<Address> masters = new ArrayList<>();
    for (byte[] master : view.repeated(8)) masters.add(Address.tryParse(Fields.of(master).string(2), MasterSpec.MASTER_PORT));
    masters.add(Address.tryParse(view.string(5), MasterSpec.MASTER_PORT));
    masters.removeIf(Objects::isNull);
    return masters;
  }
}
