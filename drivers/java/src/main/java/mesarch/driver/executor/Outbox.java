package mesarch.driver.executor;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.Map;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;

/** An executor's unsent calls, and the tasks and updates that its agent has not acknowledged. It does no I/O and is not thread-safe. */
final class Outbox {
  /** An encoded call. The uuid is null for a message. */
  static final class Entry {
    final ByteBuffer uuid;
    final byte[] call;

    Entry(ByteBuffer uuid, byte[] call) {
      this.uuid = uuid;
      this.call = call;
    }
  }

  private static final long MAX_BYTES = 64 << 20;
  private static final int OVERHEAD_BYTES = 256;
  private static final int SOURCE_EXECUTOR = 2;

  private final ExecutorSettings settings;
  private final Map<String, byte[]> tasks = new LinkedHashMap<>();
  private final Map<ByteBuffer, Entry> updates = new LinkedHashMap<>();
  private final Deque<Entry> unsent = new ArrayDeque<>();
  private long bytes;

  Outbox(ExecutorSettings settings) {
    this.settings = settings;
  }

  boolean isFull() {
    return bytes >= MAX_BYTES;
  }

  boolean isEmpty() {
    return bytes == 0;
  }

  boolean hasUnsent() {
    return !unsent.isEmpty();
  }

  void addTask(byte[] task) {
    tasks.put(Fields.of(task).id(2), task);
  }

  /** Adds the fields that v0 executors leave to the driver. `agentId` is null before the first subscription. */
  void addUpdate(byte[] status, byte[] agentId, byte[] uuid, double nowSeconds) {
    Encoder complete = new Encoder().merge(status).bytes(5, agentId).real(6, nowSeconds).id(7, settings.executorId);
    complete.number(9, SOURCE_EXECUTOR).bytes(11, uuid);
    Entry entry = add(ByteBuffer.wrap(uuid), call(2, 5, new Encoder().message(1, complete)));
    updates.put(entry.uuid, entry);
  }

  void addMessage(byte[] data) {
    add(null, call(3, 6, new Encoder().bytes(2, data)));
  }

  Entry takeUnsent() {
    return unsent.remove();
  }

  /** A message is attempted once. An update is kept until it is acknowledged, unless the agent rejected it. */
  void attempted(Entry entry, boolean isRejected) {
    if (entry.uuid == null) release(entry);
    else if (isRejected) release(updates.remove(entry.uuid));
  }

  void acknowledge(String taskId, byte[] uuid) {
    tasks.remove(taskId);
    release(updates.remove(ByteBuffer.wrap(uuid)));
  }

  /** Returns a SUBSCRIBE call. It carries all unacknowledged updates, so they are no longer sent on their own. */
  byte[] subscribe() {
    unsent.removeIf(entry -> entry.uuid != null);
    Encoder subscribe = new Encoder();
    for (byte[] task : tasks.values()) subscribe.bytes(1, task);
    for (Entry update : updates.values()) subscribe.bytes(2, Fields.of(update.call).bytes(5));
    return call(1, 4, subscribe);
  }

  private Entry add(ByteBuffer uuid, byte[] call) {
    Entry entry = new Entry(uuid, call);
    unsent.add(entry);
    bytes += call.length + OVERHEAD_BYTES;
    return entry;
  }

  private void release(Entry entry) {
    if (entry != null) bytes -= entry.call.length + OVERHEAD_BYTES;
  }

  private byte[] call(int type, int field, Encoder arguments) {
    return new Encoder().id(1, settings.executorId).id(2, settings.frameworkId).number(3, type).message(field, arguments).toBytes();
  }
}
