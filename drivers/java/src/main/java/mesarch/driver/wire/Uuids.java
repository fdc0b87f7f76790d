package mesarch.driver.wire;

import java.nio.ByteBuffer;
import java.util.UUID;

/** Generates the 16-byte ids of status updates and of stored variables. */
public final class Uuids {
  private Uuids() {}

  public static byte[] random() {
    UUID uuid = UUID.randomUUID();
    return ByteBuffer.allocate(16).putLong(uuid.getMostSignificantBits()).putLong(uuid.getLeastSignificantBits()).array();
  }
}
