package mesarch.driver.zookeeper;

import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;
import org.apache.mesos.state.Variable;

/** An immutable snapshot of a variable. Its encoding is that of libmesos, so existing state stays readable. */
public final class StoredVariable extends Variable {
  final String name;
  /** Identifies the stored version from which this snapshot derives. */
  final byte[] uuid;
  private final byte[] value;

  StoredVariable(String name, byte[] uuid, byte[] value) {
    this.name = name;
    this.uuid = uuid;
    this.value = value;
  }

  static StoredVariable decode(String name, byte[] data) {
    Fields entry = Fields.of(data);
    return new StoredVariable(name, entry.bytesOrEmpty(2), entry.bytesOrEmpty(3));
  }

  byte[] encode() {
    return new Encoder().string(1, name).bytes(2, uuid).bytes(3, value).toBytes();
  }

  @Override
  public byte[] value() {
    return value.clone();
  }

  @Override
  public Variable mutate(byte[] newValue) {
    return new StoredVariable(name, uuid, newValue.clone());
  }

  /** The inherited method is native. */
  @Override
  @SuppressWarnings("deprecation")
  protected void finalize() {}
}
