package mesarch.driver.zookeeper;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/** Writes and reads ZooKeeper's wire format. */
final class Jute {
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();

  Jute int32(int value) {
    return raw(ByteBuffer.allocate(4).putInt(value).array());
  }

  Jute int64(long value) {
    return raw(ByteBuffer.allocate(8).putLong(value).array());
  }

  Jute bool(boolean value) {
    out.write(value ? 1 : 0);
    return this;
  }

  Jute buffer(byte[] value) {
    return int32(value.length).raw(value);
  }

  Jute string(String value) {
    return buffer(value.getBytes(StandardCharsets.UTF_8));
  }

  Jute raw(byte[] value) {
    out.write(value, 0, value.length);
    return this;
  }

  byte[] toBytes() {
    return out.toByteArray();
  }

  static byte[] readBuffer(DataInputStream in, int maxBytes) throws IOException {
    int length = in.readInt();
    if (length > maxBytes) throw new ProtocolException("the response is too long (is this a ZooKeeper server?)");
    byte[] value = new byte[Math.max(length, 0)];
    in.readFully(value);
    return value;
  }
}
