/** Tests the leader's spans for individual tasks: the run span, built from the task's row, and the span of each update. */
import test from "ava";
import { Tables } from "../../../src/core/registry/tables.ts";
import type { Output } from "../../../src/core/master/step/output.ts";
import { traceEnd, traceRefusedTasks, UpdateTraces } from "../../../src/master/reporting/task-traces.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { formatTraceparent, parseTraceparent } from "../../../src/telemetry/traces/traceparent.ts";
import { TaskUpdate } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskState, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";

const traceId = "a".repeat(32);
const launchId = `${"0".repeat(16)}${"c".repeat(16)}`;
const accepted = formatTraceparent({ traceId, spanId: "b".repeat(16), sampled: true });
const names = { "mesos.task.id": "t", "mesos.framework.id": "f", "mesos.agent.id": "a", "mesarch.launch.id": launchId };

const row = (more: object): TaskRecord =>
  TaskRecord.fromPartial({ launchId, frameworkId: "f", agentId: "a", info: { taskId: { value: "t" } }, traceparent: accepted, ...more });

test("5.7 any leader builds the same run span from a task's row, with its exit status and reason", (t) => {
  const status = {
    state: TaskState.TASK_FAILED,
    timestamp: 20,
    message: "Its memory limit was exceeded",
    reason: Reason.REASON_CONTAINER_LIMITATION_MEMORY,
    labels: { labels: [{ key: "mesarch.exit_status", value: "137" }] },
  };
  const record = row({ state: TaskState.TASK_FAILED, status, runningSince: 10 });
  const [first, next] = [new TelemetryRecorder(), new TelemetryRecorder()];
  traceEnd(first, record);
  traceEnd(next, TaskRecord.decode(TaskRecord.encode(record).finish()));
  t.deepEqual(next.spans, first.spans);
  const [runSpan] = first.spans;
  t.like(runSpan, { name: "mesarch.task.run", parent: accepted, startTime: 10_000, endTime: 20_000 });
  t.like(runSpan!.attributes, {
    ...names,
    "mesos.task.state": "TASK_FAILED",
    "mesos.task.reason": "REASON_CONTAINER_LIMITATION_MEMORY",
    "process.exit.code": 137,
  });
  t.like(runSpan!.error, { name: "TASK_FAILED", message: "Its memory limit was exceeded" });
});

test("a task that never ran has a span of zero length, and a killed task does not count as failed", (t) => {
  const telemetry = new TelemetryRecorder();
  traceEnd(telemetry, row({ state: TaskState.TASK_KILLED, status: { state: TaskState.TASK_KILLED, timestamp: 20 } }));
  t.like(telemetry.spans[0], { startTime: 20_000, endTime: 20_000, error: undefined, ended: true });
  traceEnd(telemetry, row({ state: TaskState.TASK_KILLED, traceparent: `${accepted.slice(0, -2)}00` }));
  t.is(telemetry.spans.length, 1);
});

test("a row without a terminal status produces no run span", (t) => {
  const telemetry = new TelemetryRecorder();
  traceEnd(telemetry, row({ state: TaskState.TASK_GONE_BY_OPERATOR, status: { state: TaskState.TASK_RUNNING, timestamp: 20 } }));
  t.deepEqual(telemetry.spans, []);
});

test("a task that the leader rejects is an error in its call's trace; a reconciliation update is not", (t) => {
  const telemetry = new TelemetryRecorder();
  const said = (state: TaskState, reason: Reason): Output => {
    const status = { taskId: { value: "t" }, agentId: { value: "a" }, state, reason, message: "No", source: Source.SOURCE_MASTER };
    return { kind: "event", subscription: "s", event: { type: Event_Type.UPDATE, update: { status } } };
  };
  traceRefusedTasks(
    telemetry,
    [said(TaskState.TASK_ERROR, Reason.REASON_TASK_INVALID), said(TaskState.TASK_FINISHED, Reason.REASON_RECONCILIATION)],
    accepted,
    5,
  );
  t.is(telemetry.spans.length, 1);
  t.like(telemetry.spans[0], { name: "mesarch.task.run", parent: accepted, startTime: 5, endTime: 5 });
  t.like(telemetry.spans[0]!.error, { name: "TASK_ERROR", message: "No" });
});

/** Sets up a leader's tracing of one update of a running task. */
function setUp() {
  const telemetry = new TelemetryRecorder();
  const tables = new Tables();
  const uuid = new Uint8Array(16).fill(7);
  const said = formatTraceparent({ ...parseTraceparent(accepted)!, spanId: "d".repeat(16) });
  tables.apply({ table: "tasks", id: launchId, record: row({}) });
  let now = 0;
  const updates = new UpdateTraces(telemetry, tables, () => (now += 1), "1-2");
  const status = { state: TaskState.TASK_RUNNING, uuid };
  const received = (): void => updates.received(TaskUpdate.fromPartial({ launchId, seq: 1, status, traceparent: said }));
  const given: Output = { kind: "event", subscription: "s", event: { type: Event_Type.UPDATE, update: { status } } };
  const acknowledged: Output = { kind: "agent", session: 1, message: { body: { $case: "acknowledge", value: { launchId, uuid } } } };
  return { telemetry, updates, uuid, said, received, given, acknowledged };
}

test("an update has one span until its framework acknowledges it, however often it is resent", (t) => {
  const { telemetry, updates, uuid, said, received, given, acknowledged } = setUp();
  received();
  updates.durable(row({ uuid }), 1.5);
  received();
  updates.said(given);
  updates.said(given);
  t.is(telemetry.spans.length, 0);
  updates.said(acknowledged);
  updates.said(acknowledged);
  updates.close();
  t.is(telemetry.spans.length, 1);
  const [span] = telemetry.spans;
  t.like(span, { name: "mesarch.update", parent: said, startTime: 1, endTime: 3, ended: true });
  t.deepEqual(span!.events, [
    { name: "durable", time: 1.5 },
    { name: "given", time: 2 },
  ]);
  t.like(span!.attributes, {
    ...names,
    "mesarch.epoch": "1-2",
    "mesos.task.state": "TASK_RUNNING",
    "mesarch.update.acknowledged": true,
    "mesarch.update.repeats": 1,
  });
});

test("an update that is unacknowledged when the leadership ends gets a span up to its last stage", (t) => {
  const { telemetry, updates, received, given } = setUp();
  received();
  updates.said(given);
  updates.close();
  t.like(telemetry.spans[0], { startTime: 1, endTime: 2 });
  t.is(telemetry.spans[0]!.attributes["mesarch.update.acknowledged"], false);
});

test("7.2 an update with an invalid uuid of any length is not traced, because agents are not trusted", (t) => {
  const { telemetry, updates, said } = setUp();
  const status = { state: TaskState.TASK_RUNNING, uuid: new Uint8Array(1_000_000) };
  updates.received(TaskUpdate.fromPartial({ launchId, seq: 1, status, traceparent: said }));
  updates.close();
  t.deepEqual(telemetry.spans, []);
});
