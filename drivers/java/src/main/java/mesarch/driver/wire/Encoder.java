package mesarch.driver.wire;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Collection;

/** Writes a protobuf message. The driver has its own codec because frameworks relocate the protobuf library. */
public final class Encoder {
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();

  /** Copies the fields of an encoded message. A scalar field that is written afterwards overrides the copy. */
  public Encoder merge(byte[] message) {
    out.write(message, 0, message.length);
    return this;
  }

  /** Writes nothing if the value is null. */
  public Encoder bytes(int field, byte[] value) {
    if (value == null) return this;
    varint(field << 3 | 2);
    varint(value.length);
    return merge(value);
  }

  public Encoder message(int field, Encoder value) {
    return bytes(field, value.toBytes());
  }

  public Encoder string(int field, String value) {
    return bytes(field, value.getBytes(StandardCharsets.UTF_8));
  }

  public Encoder strings(int field, Collection<String> values) {
    for (String value : values) string(field, value);
    return this;
  }

  /** Writes a Mesos id, which is a message with one string. */
  public Encoder id(int field, String value) {
    return message(field, new Encoder().string(1, value));
  }

  public Encoder number(int field, long value) {
    varint(field << 3);
    varint(value);
    return this;
  }

  public Encoder real(int field, double value) {
    varint(field << 3 | 1);
    return merge(ByteBuffer.allocate(8).order(ByteOrder.LITTLE_ENDIAN).putDouble(value).array());
  }

  public byte[] toBytes() {
    return out.toByteArray();
  }

  private void varint(long value) {
    for (; (value & ~0x7fL) != 0; value >>>= 7) out.write((int) (value & 0x7f) | 0x80);
    out.write((int) value);
  }
}
