/** 5.7: what a leader told may have died with it, and the next one tells it again: no more, no less, and the same. */
import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { Input } from "../../../src/core/master/step/input.ts";
import type { MasterMachine } from "../../../src/core/master/machine.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import type { LeaderLoop } from "../../../src/master/leading/leader-loop.ts";
import { retraceCall, tracedStep } from "../../../src/master/reporting/traced-step.ts";
import { TraceRelay } from "../../../src/master/reporting/trace-relay.ts";
import { type RecordedSpan, TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { formatTraceparent, parseTraceparent } from "../../../src/telemetry/traces/traceparent.ts";
import { type CallSpan, HeadRecord, HistoryRecord, LeaderRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Offer_Operation_Type, TaskInfo, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";

const WALL = 1_700_000_000_000;
const BEFORE = { generation: 1, revision: 4 };
const NOW = { generation: 1, revision: 9 };

type Step = ReturnType<MasterMachine["step"]>;

/** Decides an ACCEPT and returns the row that its task gets. */
function decide(telemetry: TelemetryRecorder, traceparent: string): TaskRecord {
  let row: TaskRecord | undefined;
  const info = TaskInfo.fromPartial({ taskId: { value: "t" }, name: "t", agentId: { value: "a" } });
  const step = (input: Input): Step => {
    if (input.kind !== "call") throw new Error(`a ${input.kind}`);
    row = TaskRecord.fromPartial({ frameworkId: "f", agentId: "a", info, traceparent: input.traceparent, ...(input.callSpan && { call: input.callSpan }) });
    return { atoms: [], undo: [], messages: [{ kind: "reply", token: 1, code: 202, message: "" }] } as unknown as Step;
  };
  const machine = { step, state: { epoch: BEFORE, offers: new Map([["o", { agentId: "a" }]]) } } as unknown as MasterMachine;
  const accept = { offerIds: [{ value: "o" }], operations: [{ type: Offer_Operation_Type.LAUNCH, launch: { taskInfos: [info] } }] };
  const call = Call.fromPartial({ type: Call_Type.ACCEPT, frameworkId: { value: "f" }, accept });
  tracedStep(telemetry, machine, { kind: "call", subscription: "1", caller: { principal: "" }, call, token: 1, traceparent, receivedAt: WALL - 3 }, 0, WALL);
  return TaskRecord.decode(TaskRecord.encode(row!).finish());
}

for (const [whose, traceparent] of [["of the framework's trace", `00-${"a".repeat(32)}-${"b".repeat(16)}-01`], ["that begins a trace", ""]] as const) {
  test(`5.7 the spans of a call ${whose} can be written from the row alone, by anybody, and are the same`, (t) => {
    const [first, next] = [new TelemetryRecorder(), new TelemetryRecorder()];
    const row = decide(first, traceparent);
    retraceCall(next, row);
    t.deepEqual(next.spans, first.spans);
    const [call, accept] = first.spans as [RecordedSpan, RecordedSpan];
    t.is(call.parent, traceparent || undefined);
    t.is(accept.parent, call.traceparent);
    t.is(row.traceparent, accept.traceparent);
    t.like(call, { startTime: WALL - 3, endTime: WALL, ended: true });
    for (const { attributes } of first.spans) t.like(attributes, { "mesos.task.id": "t", "mesos.framework.id": "f", "mesos.agent.id": "a" });
  });
}

test("5.7 of a trace that is not kept nothing is kept for others", (t) => {
  const telemetry = new TelemetryRecorder();
  const row = decide(telemetry, `00-${"a".repeat(32)}-${"b".repeat(16)}-00`);
  t.is(row.call, undefined);
  t.false(parseTraceparent(row.traceparent)!.sampled);
  const { length } = telemetry.spans;
  retraceCall(telemetry, row);
  t.is(telemetry.spans.length, length);
});

/** A registry whose last leader knew until second 90 that its spans were received, and wrote last in second 100. */
function world() {
  const tables = new Tables();
  tables.head = HeadRecord.fromPartial({ clusterClock: 100, tracedUntil: 90, wallMs: WALL });
  const names = new Map<string, string>();
  const task = (name: string, launchedAt: number, epoch = BEFORE): TaskRecord => {
    const launchId = String(names.size + 1).padStart(32, "0");
    const traceparent = formatTraceparent({ traceId: launchId, spanId: "1".padStart(16, "0"), sampled: true });
    names.set(launchId, name);
    const call: CallSpan = { parentId: "", receivedUs: WALL * 1_000, waitedUs: 0, epoch };
    return TaskRecord.fromPartial({ launchId, frameworkId: "f", agentId: "a", info: { taskId: { value: name } }, launchedAt, traceparent, call });
  };
  for (const record of [task("received", 89), task("lost", 90), task("own", 100, NOW)]) tables.apply({ table: "tasks", id: record.launchId, record });
  const over = (name: string, ago = 0): TaskRecord => ({ ...task(name, 80), state: TaskState.TASK_FINISHED, status: { state: TaskState.TASK_FINISHED, timestamp: WALL / 1_000 - ago } });
  for (const record of [over("unacknowledged", 60), over("unacknowledged for an hour", 3_600)]) tables.apply({ table: "tasks", id: record.launchId, record });
  tables.apply({ table: "history", id: "f/0", record: HistoryRecord.fromPartial({ task: task("over", 95), at: 96 }) });
  tables.apply({ table: "history", id: "f/1", record: HistoryRecord.fromPartial({ task: over("ended and received"), at: 89 }) });
  tables.apply({ table: "history", id: "f/2", record: HistoryRecord.fromPartial({ task: over("ended"), at: 97 }) });
  const leader = (number: number, since: number, epoch: typeof BEFORE): void => {
    tables.apply({ table: "leaders", id: String(number), record: LeaderRecord.fromPartial({ number, clusterClock: since, epoch, electedAtMs: WALL, phases: { electedMs: 5 } }) });
  };
  leader(0, 70, { generation: 1, revision: 3 });
  leader(1, 85, BEFORE);
  leader(2, 100, NOW);

  const telemetry = new TelemetryRecorder();
  const clock = new ManualClock(0, WALL);
  const state = { clockAtStart: 100, startedAt: 0 };
  const loop = { epoch: NOW, committer: {}, machine: { state } } as unknown as LeaderLoop;
  const stop = new TraceRelay({ telemetry, clock, tables, loop }).start();
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 100) {
      for (let turn = 0; turn < 5; turn += 1) await new Promise(setImmediate);
      clock.advance(100);
    }
    for (let turn = 0; turn < 5; turn += 1) await new Promise(setImmediate);
  };
  const told = (what = "mesarch.call ACCEPT"): string[] => telemetry.spans.filter(({ name }) => name === what).map((span) => names.get(parseTraceparent(span.traceparent)!.traceId)!);
  const leaderships = (): unknown[] => telemetry.spans.filter(({ name }) => name === "mesarch.failover").map(({ attributes }) => attributes["mesarch.epoch"]);
  return { telemetry, loop, stop, pass, told, leaderships };
}

test("5.1, 5.7 off the takeover path the next leader tells again what may not have been received, of tasks that are over, too", async (t) => {
  const { pass, told, leaderships, stop } = world();
  t.deepEqual(told(), []);
  await pass(1_500);
  t.deepEqual(told(), ["lost", "over"]);
  t.deepEqual(told("mesarch.task.run"), ["unacknowledged", "ended"]);
  t.deepEqual(leaderships(), ["1-4"]);
  stop();
});

test("5.7 until its own spans are received a leader passes on the mark that it found", async (t) => {
  const { telemetry, loop, pass, stop } = world();
  const reception = Promise.withResolvers<void>();
  telemetry.reception = reception.promise;
  await pass(4_000);
  t.is(loop.committer.tracedUntil, undefined);
  reception.resolve();
  await pass(100);
  t.is(loop.committer.tracedUntil, 101);
  await pass(3_000);
  t.true(loop.committer.tracedUntil! > 101);
  stop();
});

test("5.7 whose leadership is over waits for no collector any more, and moves no mark", async (t) => {
  const { telemetry, loop, pass, stop } = world();
  const reception = Promise.withResolvers<void>();
  telemetry.reception = reception.promise;
  await pass(2_000);
  stop();
  reception.resolve();
  await pass(100);
  t.is(loop.committer.tracedUntil, undefined);
});
