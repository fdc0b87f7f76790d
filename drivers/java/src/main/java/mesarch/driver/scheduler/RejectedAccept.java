package mesarch.driver.scheduler;

import java.util.ArrayList;
import java.util.List;
import mesarch.driver.wire.Encoder;
import mesarch.driver.wire.Fields;

/** The consequences of an ACCEPT that the master rejected as a whole, and for which it sends no task updates. */
final class RejectedAccept {
  private static final int TASK_ERROR = 7;
  private static final int SOURCE_MASTER = 0;
  private static final int REASON_TASK_INVALID = 14;

  final List<Call> calls = new ArrayList<>();
  final List<byte[]> statuses = new ArrayList<>();

  RejectedAccept(Call call, String reason, double nowSeconds) {
    Fields accept = Fields.of(call.arguments);
    Encoder decline = new Encoder();
    for (byte[] offer : accept.repeated(1)) decline.bytes(1, offer);
    calls.add(new Call(Call.Type.DECLINE, decline));
    for (Fields task : call.launchedTasks()) report(task, call.mayBeApplied, reason, nowSeconds);
  }

  private void report(Fields task, boolean mayBeRunning, String reason, double nowSeconds) {
    if (mayBeRunning) {
      // An earlier attempt may have launched the task, so only the master knows its state.
      calls.add(new Call(Call.Type.RECONCILE, new Encoder().message(1, new Encoder().bytes(1, task.bytes(2)).bytes(2, task.bytes(3)))));
      return;
    }
    Encoder status = new Encoder().bytes(1, task.bytes(2)).number(2, TASK_ERROR).string(4, reason).bytes(5, task.bytes(3));
    statuses.add(status.real(6, nowSeconds).number(9, SOURCE_MASTER).number(10, REASON_TASK_INVALID).toBytes());
  }
}
