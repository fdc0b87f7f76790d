package mesarch.driver.wire;

import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The fields of a protobuf message, by number. An absent field reads as zero or empty, except in {@link #bytes}. */
public final class Fields {
  private final Map<Integer, Long> numbers = new HashMap<>();
  private final Map<Integer, List<byte[]>> delimited = new HashMap<>();

  private Fields() {}

  /** Throws IllegalArgumentException if the message is malformed. */
  public static Fields of(byte[] message) {
    Fields fields = new Fields();
    ByteBuffer in = ByteBuffer.wrap(message).order(ByteOrder.LITTLE_ENDIAN);
    try {
      while (in.hasRemaining()) fields.readField(in);
    } catch (BufferUnderflowException e) {
      throw new IllegalArgumentException("truncated protobuf message", e);
    }
    return fields;
  }

  public boolean has(int field) {
    return numbers.containsKey(field) || delimited.containsKey(field);
  }

  public long number(int field) {
    return numbers.getOrDefault(field, 0L);
  }

  public double real(int field) {
    return Double.longBitsToDouble(number(field));
  }

  public List<byte[]> repeated(int field) {
    return delimited.getOrDefault(field, Collections.emptyList());
  }

  /** Returns null if the field is absent. */
  public byte[] bytes(int field) {
    List<byte[]> all = repeated(field);
    return all.isEmpty() ? null : all.get(all.size() - 1);
  }

  public byte[] bytesOrEmpty(int field) {
    return delimited.containsKey(field) ? bytes(field) : new byte[0];
  }

  public String string(int field) {
    return new String(bytesOrEmpty(field), StandardCharsets.UTF_8);
  }

  public Fields message(int field) {
    return of(bytesOrEmpty(field));
  }

  /** Reads a Mesos id, which is a message with one string. */
  public String id(int field) {
    return message(field).string(1);
  }

  private void readField(ByteBuffer in) {
    long tag = varint(in);
    int field = (int) (tag >>> 3);
    switch ((int) tag & 7) {
      case 0:
        numbers.put(field, varint(in));
        break;
      case 1:
        numbers.put(field, in.getLong());
        break;
      case 2:
        long length = varint(in);
        if (length < 0 || length > in.remaining()) throw new BufferUnderflowException();
        byte[] value = new byte[(int) length];
        in.get(value);
        delimited.computeIfAbsent(field, unused -> new ArrayList<>()).add(value);
        break;
      case 5:
        numbers.put(field, (long) in.getInt());
        break;
      default:
        throw new IllegalArgumentException("unsupported protobuf wire type " + (tag & 7));
    }
  }

  private static long varint(ByteBuffer in) {
    long value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      byte next = in.get();
      value |= (long) (next & 0x7f) << shift;
      if (next >= 0) return value;
    }
    throw new IllegalArgumentException("protobuf varint is too long");
  }
}
