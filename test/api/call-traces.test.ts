/** A call that changes state gets a span in its caller's trace, and that span is the parent of the resulting work. */
import test from "ava";
import { acceptOrigin, originOf } from "../../src/api/call-traces.ts";
import { Numbers } from "../../src/api/master/leadership.ts";
import { type MesosFacts, MesosOperator } from "../../src/api/master/mesos-operator.ts";
import { OperatorCalls } from "../../src/api/master/operator-calls.ts";
import { SchedulerSessions } from "../../src/api/master/scheduler-sessions.ts";
import { ManualClock } from "../support/time/manual-clock.ts";
import { seededRandom } from "../../src/util/base/random.ts";
import type { Input } from "../../src/core/master/step/input.ts";
import { ANONYMOUS } from "../../src/core/model/access/caller.ts";
import { TelemetryRecorder } from "../../src/telemetry/recorder.ts";
import { OperatorRequest } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { Call as Order, Call_Type as OrderType } from "../../src/wire/gen/mesos/v1/master/master.ts";
import { Call, Call_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
const epoch = { generation: 1, revision: 5 };

function leader() {
  const inputs: Input[] = [];
  const take = (input: Input): true => (inputs.push(input), true);
  return {
    telemetry: new TelemetryRecorder(),
    clock: new ManualClock(),
    inputs,
    access: { epoch, clusterId: "c", submit: take, deliver: take, room: () => undefined },
  };
}

test("a KILL gets a span in the caller's trace that ends with the reply; frequent calls are not traced", (t) => {
  const { telemetry, clock, inputs, access } = leader();
  const schedulers = new SchedulerSessions(new Numbers(), clock, seededRandom(1), telemetry);
  schedulers.begin(access);
  const sendCall = (body: object): void =>
    schedulers.call(
      { call: Call.fromPartial({ frameworkId: { value: "f" }, ...body }), subscription: undefined, traceparent },
      ANONYMOUS,
      1,
      () => {},
    );
  sendCall({ type: Call_Type.KILL, kill: { taskId: { value: "t" } } });
  sendCall({ type: Call_Type.ACKNOWLEDGE, acknowledge: {} });
  const [span, ...others] = telemetry.spans;
  t.deepEqual(others, []);
  t.like(span, { name: "mesarch.call KILL", parent: traceparent, ended: false });
  t.like(span!.attributes, { "mesos.framework.id": "f", "mesos.task.id": "t", "rpc.method": "mesos.v1.scheduler.Call/KILL", "mesarch.epoch": "1-5" });
  const [kill, acknowledge] = inputs as Extract<Input, { kind: "call" }>[];
  t.is(kill!.traceparent, span!.traceparent);
  t.is(acknowledge!.traceparent, traceparent);
  schedulers.say({ kind: "reply", token: kill!.token, code: 403, message: "Framework is not subscribed" }, 0);
  t.true(span!.ended);
  t.like(span, { error: undefined, attributes: { "http.response.status_code": 403, "mesarch.call.refusal": "Framework is not subscribed" } });
});

test("commands of both operator APIs are traced; queries are not", async (t) => {
  const { telemetry, clock, inputs, access } = leader();
  const handovers: unknown[] = [];
  const facts = { stepDown: (parent: unknown) => void handovers.push(parent), complete: (response: unknown) => response };
  const ours = new OperatorCalls(new Numbers(), clock, facts as never, telemetry);
  const mesos = new MesosOperator(new Numbers(), clock, {} as MesosFacts, 1_000, telemetry);
  ours.begin(access);
  mesos.begin(access);
  const callOperator = ($case: string) => ours.call(OperatorRequest.fromPartial({ call: { $case, value: {} } as never }), ANONYMOUS, { traceparent });
  void callOperator("getStatus").catch(() => {});
  const steppedDown = callOperator("stepDown");
  const command = inputs.findLast((input) => input.kind === "operator")!;
  ours.say({ kind: "handOver", token: command.token }, epoch, 0);
  await steppedDown;
  const deactivated = mesos.call(Order.fromPartial({ type: OrderType.DEACTIVATE_AGENT, deactivateAgent: { agentId: { value: "a" } } }), ANONYMOUS, {
    traceparent,
  });
  mesos.say({
    kind: "mesosAnswer",
    token: inputs.flatMap((input) => (input.kind === "mesosOrder" ? [input.token] : []))[0]!,
    code: 400,
    message: "Unknown agent",
  });
  await deactivated;
  t.deepEqual(
    telemetry.spans.map(({ name, parent, ended }) => [name, parent, ended]),
    [
      ["mesarch.call STEP_DOWN", traceparent, true],
      ["mesarch.call DEACTIVATE_AGENT", traceparent, true],
    ],
  );
  t.deepEqual(handovers, [telemetry.spans[0]!.traceparent]);
  t.like(telemetry.spans[1], { error: undefined, attributes: { "http.response.status_code": 400 } });
});

test("13.11 tracestate and baggage are either forwarded unchanged or dropped", (t) => {
  const headers = { traceparent, tracestate: "vendor=1", baggage: "user=alice;p=1, b=%20" } as Record<string, string>;
  const { tracestate, baggage } = headers;
  t.deepEqual(
    originOf((name) => headers[name]),
    { traceparent, traceBaggage: { tracestate: tracestate!, baggage: baggage! } },
  );
  const accepted = (traceBaggage: { tracestate: string; baggage: string }, parent = traceparent) =>
    acceptOrigin({ traceparent: parent, traceBaggage }).traceBaggage;
  t.deepEqual(accepted({ tracestate: "x".repeat(513), baggage: "a=1" }), { tracestate: "", baggage: "a=1" });
  t.deepEqual(accepted({ tracestate: "a=1", baggage: "a=1" }, "no traceparent"), { tracestate: "", baggage: "a=1" });
  t.is(accepted({ tracestate: "a=1\nX=1", baggage: "é" }), undefined);
  t.is(accepted({ tracestate: "", baggage: "x".repeat(8_193) }), undefined);
});
