/** Tests the per-principal rate limits, which operators configure as in Mesos (Mesos 20.3). */
import test from "ava";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { type Answer, SchedulerSessions } from "../../../src/api/master/scheduler-sessions.ts";
import { Throttle } from "../../../src/api/master/throttle.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import type { Input } from "../../../src/core/master/step/input.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { type RateLimits, readRateLimits } from "../../../src/core/model/bounds/rate-limits.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";

/** The example from the Mesos documentation, with simpler numbers. */
function read(): RateLimits {
  const rates = readRateLimits({
    limits: [
      { principal: "foo", qps: 10, capacity: 3 },
      { principal: "bar", qps: "1000" },
      { principal: "baz", capacity: 1 },
    ],
    aggregate_default_qps: 1,
    aggregate_default_capacity: 1,
  });
  if (!rates.ok) throw new Error(rates.error);
  return rates.value;
}

test("Mesos 20.3: calls start at their principal's rate, calls beyond its capacity are rejected, and others are not delayed", (t) => {
  const clock = new ManualClock();
  const throttle = new Throttle(read(), clock);
  const started: string[] = [];
  const pass = (principal: string, bytes = 1) => throttle.submit(principal, bytes, () => void started.push(principal));
  const passAll = (...principals: string[]) => principals.map((each) => pass(each) === undefined);
  t.deepEqual(passAll("foo", "foo", "foo", "foo", "foo"), [true, true, true, true, false]);
  t.is(pass("foo"), "principal 'foo' may make 10 calls per second (--rate-limits), and too many are already queued (3); call less often");
  t.deepEqual(started.splice(0), ["foo"]);
  t.deepEqual(passAll("baz", "baz", "baz", "bar"), [true, true, true, true]);
  t.deepEqual(started.splice(0), ["baz", "baz", "baz", "bar"]);
  t.deepEqual(passAll("qux", "", "quux"), [true, true, false], "all others share one rate");
  t.regex(pass("quux")!, /^all frameworks without their own rate limit/);
  t.deepEqual(started.splice(0), ["qux"]);
  clock.advance(100);
  t.deepEqual(started.splice(0), ["foo"]);
  clock.advance(900);
  t.deepEqual(started.splice(0), ["foo", "foo", ""]);
  clock.advance(10_000);
  t.deepEqual(passAll("foo", "foo"), [true, true], "idle time does not allow a burst");
  t.deepEqual(started.splice(0), ["foo"]);
});

test("new rates apply immediately, and calls queued under the old rates start", (t) => {
  const clock = new ManualClock();
  const throttle = new Throttle(read(), clock);
  const started: number[] = [];
  const pass = (call: number) => throttle.submit("foo", 1, () => void started.push(call)) === undefined;
  t.deepEqual([1, 2, 3].map(pass), [true, true, true]);
  throttle.change({ byPrincipal: new Map([["foo", { perSecond: 1, capacity: 1 }]]), others: undefined });
  t.deepEqual(started.splice(0), [1, 2, 3]);
  t.deepEqual([4, 5, 6].map(pass), [true, true, false]);
  clock.advance(1_000);
  t.deepEqual(started.splice(0), [4, 5]);
  throttle.change({ byPrincipal: new Map(), others: undefined });
  t.deepEqual([7, 8, 9].map(pass), [true, true, true]);
});

test("13.4 the queued bytes are bounded even if no capacity is configured", (t) => {
  const throttle = new Throttle(read(), new ManualClock());
  const pass = (bytes: number) => throttle.submit("bar", bytes, () => {}) === undefined;
  t.true(pass(limits.throttledBytes * 2), "a call that is not queued does not count");
  t.deepEqual([pass(limits.throttledBytes - 10), pass(11), pass(10), pass(1)], [true, false, true, false]);
  throttle.clear();
  t.true(pass(limits.throttledBytes));
});

test("Mesos 20.3: an excess call gets 429, and queued calls are interrupted like other open calls when the leadership ends", (t) => {
  const clock = new ManualClock();
  const schedulers = new SchedulerSessions(new Numbers(), clock, seededRandom(1), new TelemetryRecorder(), read());
  const inputs: Input[] = [];
  const access = {
    epoch: { generation: 1, revision: 5 },
    clusterId: "c",
    submit: (input: Input) => inputs.push(input) > 0,
    deliver: () => {},
    room: () => undefined,
  };
  schedulers.begin(access);
  const sink = { event: () => {}, notLeading: () => {}, close: () => {}, abort: () => {} };
  const subscribe = Call.fromPartial({ type: Call_Type.SUBSCRIBE, subscribe: { frameworkInfo: { principal: "foo" } } } as never);
  const { id } = schedulers.subscribe({ call: subscribe }, ANONYMOUS, sink);
  const answers: Answer[] = [];
  const revive = Call.fromPartial({ type: Call_Type.REVIVE });
  for (let n = 0; n < 5; n++)
    schedulers.call({ call: revive, subscription: id, traceparent: "" }, ANONYMOUS, 1, (answer) => void answers.push(answer));
  t.deepEqual(
    inputs.map(({ kind }) => kind),
    ["subscribe", "call"],
  );
  t.deepEqual(
    answers.map((answer) => answer.kind === "status" && answer.code),
    [429],
  );
  clock.advance(100);
  t.is(inputs.length, 3);
  schedulers.end();
  t.deepEqual(
    answers.slice(1).map(({ kind }) => kind),
    ["unknown", "unknown", "unknown", "unknown"],
  );
  clock.advance(10_000);
  t.is(inputs.length, 3);
});

test("an error in the rate limits names the invalid field", (t) => {
  const wrong: readonly (readonly [unknown, string])[] = [
    [{ limits: [{ qps: 1 }] }, "limits[0]: principal is missing"],
    [{ limits: [{ principal: "a" }, { principal: "a" }] }, "limits[1]: an earlier entry has the same principal"],
    [{ limits: [{ principal: "a", qps: 0 }] }, "limits[0].qps: must be a number greater than 0"],
    [{ aggregate_default_qps: "many" }, "aggregate_default_qps: must be a number greater than 0"],
    [{ aggregate_default_pqs: 1 }, 'there is no member "aggregate_default_pqs" (did you mean aggregate_default_qps?)'],
  ];
  for (const [value, error] of wrong) {
    const read = readRateLimits(value);
    t.is(read.ok ? "" : read.error, error);
  }
});

test("13.17 a principal that fills the common lane neither locks out nor delays another", (t) => {
  const clock = new ManualClock();
  const throttle = new Throttle({ byPrincipal: new Map(), others: { perSecond: 1, capacity: 100 } }, clock);
  const started: string[] = [];
  while (throttle.submit("greedy", 1, () => started.push("greedy")) === undefined);
  t.is(
    throttle.submit("modest", 1, () => started.push("modest")),
    undefined,
  );
  clock.advance(2_000);
  t.deepEqual(started, ["greedy", "greedy", "modest"]);
});
