package mesarch.driver.discovery;

import mesarch.driver.http.Address;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;

/** One leadership: the leader's address and its epoch. */
public final class Leader {
  public final Address address;
  final boolean isFirstHand;
  private final long generation;
  private final long revision;

  Leader(Address address, Fields epoch, boolean isFirstHand) {
    this.address = address;
    this.isFirstHand = isFirstHand;
    this.generation = epoch.number(1);
    this.revision = epoch.number(2);
  }

  public boolean isNewerThan(Leader other) {
    return generation != other.generation ? generation > other.generation : revision > other.revision;
  }

  /** Returns the epoch as an EpochId message. */
  public Encoder epoch() {
    return new Encoder().number(1, generation).number(2, revision);
  }
}
