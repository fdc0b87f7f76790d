package mesarch.driver.scheduler;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;
import org.apache.mesos.Protos.ExecutorID;
import org.apache.mesos.Protos.Filters;
import org.apache.mesos.Protos.Offer;
import org.apache.mesos.Protos.OfferID;
import org.apache.mesos.Protos.Request;
import org.apache.mesos.Protos.SlaveID;
import org.apache.mesos.Protos.TaskID;
import org.apache.mesos.Protos.TaskInfo;
import org.apache.mesos.Protos.TaskStatus;

/** A call of the v1 scheduler API, without the framework's id. The messages of v0 and v1 have the same encoding. */
public final class Call {
  /** The values of Call.Type, and the fields of Call that hold their arguments. */
  enum Type {
    SUBSCRIBE(1, 3), TEARDOWN(2, 0), ACCEPT(3, 4), DECLINE(4, 5), REVIVE(5, 15), KILL(6, 6), ACKNOWLEDGE(8, 8), RECONCILE(9, 9),
    MESSAGE(10, 10), REQUEST(11, 11), SUPPRESS(12, 16), ACKNOWLEDGE_OPERATION_STATUS(15, 17), UPDATE_FRAMEWORK(17, 19);

    final int number;
    final int field;

    Type(int number, int field) {
      this.number = number;
      this.field = field;
    }
  }

  final Type type;
  final byte[] arguments;
  /** True if an earlier attempt had an unknown outcome. */
  boolean mayBeApplied;
  /** True if the call neither waits for other calls nor delays them (10.8). The queue sets it. */
  boolean isIndependent;

  Call(Type type, Encoder arguments) {
    this.type = type;
    this.arguments = arguments.toBytes();
  }

  byte[] encode(String frameworkId) {
    return new Encoder().id(1, frameworkId).number(2, type.number).bytes(type.field, type.field == 0 ? null : arguments).toBytes();
  }

  /** Returns the ids of the offers that the call accepts or declines. */
  List<String> answeredOffers() {
    List<String> ids = new ArrayList<>();
    if (type != Type.ACCEPT && type != Type.DECLINE) return ids;
    for (byte[] id : Fields.of(arguments).repeated(1)) ids.add(Fields.of(id).string(1));
    return ids;
  }

  /** Returns the TaskInfo of each task that the call launches. */
  List<Fields> launchedTasks() {
    List<Fields> tasks = new ArrayList<>();
    if (type != Type.ACCEPT) return tasks;
    for (byte[] encoded : Fields.of(arguments).repeated(2)) {
      Fields operation = Fields.of(encoded);
      Fields launch = operation.has(2) ? operation.message(2) : operation.message(7).message(2);
      for (byte[] task : launch.repeated(1)) tasks.add(Fields.of(task));
    }
    return tasks;
  }

  public static Call launch(Collection<OfferID> offers, Collection<TaskInfo> tasks, Filters filters) {
    if (tasks.isEmpty()) return decline(offers, filters);
    Encoder launch = new Encoder();
    for (TaskInfo task : tasks) launch.bytes(1, task.toByteArray());
    return new Call(Type.ACCEPT, offerIds(offers).message(2, new Encoder().number(1, 1).message(2, launch)).bytes(3, encode(filters)));
  }

  public static Call accept(Collection<OfferID> offers, Collection<Offer.Operation> operations, Filters filters) {
    Encoder accept = offerIds(offers);
    for (Offer.Operation operation : operations) accept.bytes(2, operation.toByteArray());
    return new Call(Type.ACCEPT, accept.bytes(3, encode(filters)));
  }

  public static Call decline(Collection<OfferID> offers, Filters filters) {
    return new Call(Type.DECLINE, offerIds(offers).bytes(2, encode(filters)));
  }

  public static Call kill(TaskID task) {
    return new Call(Type.KILL, new Encoder().bytes(1, task.toByteArray()));
  }

  /** Returns null if the status needs no acknowledgement, because it did not come from an agent. */
  public static Call acknowledge(byte[] taskStatus) {
    Fields status = Fields.of(taskStatus);
    if (status.bytesOrEmpty(11).length == 0 || !status.has(5)) return null;
    return new Call(Type.ACKNOWLEDGE, new Encoder().bytes(1, status.bytes(5)).bytes(2, status.bytes(1)).bytes(3, status.bytes(11)));
  }

  /** Takes an OperationStatus. Returns null if it needs no acknowledgement. */
  static Call acknowledgeOperation(Fields status) {
    if (!status.has(5)) return null;
    Encoder ids = new Encoder().bytes(1, status.bytes(6)).bytes(2, status.bytes(7));
    return new Call(Type.ACKNOWLEDGE_OPERATION_STATUS, ids.bytes(3, status.message(5).bytes(1)).bytes(4, status.bytes(1)));
  }

  public static Call reconcile(Collection<TaskStatus> statuses) {
    Encoder reconcile = new Encoder();
    for (TaskStatus each : statuses) {
      Fields status = Fields.of(each.toByteArray());
      reconcile.message(1, new Encoder().bytes(1, status.bytes(1)).bytes(2, status.bytes(5)));
    }
    return new Call(Type.RECONCILE, reconcile);
  }

  public static Call message(ExecutorID executor, SlaveID agent, byte[] data) {
    return new Call(Type.MESSAGE, new Encoder().bytes(1, agent.toByteArray()).bytes(2, executor.toByteArray()).bytes(3, data));
  }

  public static Call request(Collection<Request> requests) {
    Encoder all = new Encoder();
    for (Request request : requests) all.bytes(1, request.toByteArray());
    return new Call(Type.REQUEST, all);
  }

  private static Encoder offerIds(Collection<OfferID> offers) {
    Encoder encoder = new Encoder();
    for (OfferID offer : offers) encoder.bytes(1, offer.toByteArray());
    return encoder;
  }

  private static byte[] encode(Filters filters) {
    return filters == null ? null : filters.toByteArray();
  }
}
