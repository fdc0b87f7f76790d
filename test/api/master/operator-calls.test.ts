import test from "ava";
import { OperatorCalls } from "../../../src/api/master/operator-calls.ts";
import type { Clock } from "../../../src/util/async/clock.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { pools } from "../../../src/core/model/bounds/pools.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { OperatorRequest, OperatorResponse } from "../../../src/wire/gen/mesarch/v1/operator.ts";

test("13.9 an answer that is no list does not wait until those before it are encoded", async (t) => {
  let now = 0;
  const turns: (() => void)[] = [];
  // Whatever is done takes longer than a turn, and the next one does not come.
  const clock: Clock = { now: () => (now += 1_000), wall: () => 0, after: (_, next) => (turns.push(next), () => {}) };
  const answers = { listTasks: { $case: "tasks", value: { tasks: [{}, {}] } }, getStatus: { $case: "status", value: {} } } as const;
  const answerStale = ({ call }: OperatorRequest) => OperatorResponse.fromPartial({ answer: answers[call!.$case as keyof typeof answers] } as never);
  const calls = new OperatorCalls({ take: () => 1 } as never, clock, { answerStale, complete: (response: OperatorResponse) => response } as never, new TelemetryRecorder());
  const ask = ($case: keyof typeof answers) => calls.call(OperatorRequest.fromPartial({ allowStale: true, call: { $case, value: {} } as never }), { principal: "" });
  void ask("listTasks");
  t.is((await ask("getStatus")).answer?.$case, "status");
  t.is(turns.length, 1);
});

test("who crashes the leader is told before it dies with that", async (t) => {
  const said: string[] = [];
  const crash = (): never => {
    said.push("crash");
    throw new Error("it would have ended");
  };
  const calls = new OperatorCalls({ take: () => 1 } as never, new ManualClock(), { drills: { crash } } as never, new TelemetryRecorder());
  calls.begin({ epoch: { generation: 1, revision: 1 } } as never);
  const audit = (what: string, _on: unknown, code: number): void => void said.push(`${what} ${code}`);
  await t.throwsAsync(calls.call(OperatorRequest.fromPartial({ call: { $case: "crashLeader", value: {} } }), { principal: "", audit }));
  t.deepEqual(said.slice(0, 2), ["crashLeader 200", "crash"]);
});

test("13.17 one principal cannot take all event streams, and gets its share back when they end", (t) => {
  let token = 0;
  const calls = new OperatorCalls({ take: () => ++token } as never, new ManualClock(), {} as never, new TelemetryRecorder());
  const lead = (): void => calls.begin({ epoch: { generation: 1, revision: 1 }, deliver: () => {}, submit: () => true } as never);
  const open = (principal: string) => calls.subscribe({ send: () => {}, close: () => {} } as never, false, { principal, kind: "viewer" });
  const fill = (): (() => void)[] => {
    const opened: (() => void)[] = [];
    t.throws(() => Array.from({ length: limits.operatorStreams }, () => opened.push(open("eve"))), { code: "exhausted" });
    return opened;
  };
  lead();
  const first = fill();
  t.true(first.length > 0);
  open("bob")();
  for (const close of first) close();
  t.is(fill().length, first.length);
  calls.end();
  lead();
  t.is(fill().length, first.length);
});

test("13.17 one principal has only a few searches for a task in progress", (t) => {
  const started: string[] = [];
  const answerStale = (_request: OperatorRequest, { principal }: { principal: string }) => (started.push(principal), new Promise(() => {}));
  const calls = new OperatorCalls({} as never, new ManualClock(), { answerStale } as never, new TelemetryRecorder());
  const request = OperatorRequest.fromPartial({ allowStale: true, call: { $case: "getTask", value: { id: "missing" } } });
  for (const principal of [...Array(20).fill("eve"), "bob"]) void calls.call(request, { principal, kind: "viewer" });
  t.deepEqual(started, [...Array(pools.listQueriesPerConsumer).fill("eve"), "bob"]);
});
