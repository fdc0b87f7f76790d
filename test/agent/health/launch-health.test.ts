import { setImmediate } from "node:timers/promises";
import test from "ava";
import { LaunchHealth } from "../../../src/agent/health/launch-health.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

function open(t, first = { kind: "works" }) {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const host = { shortage: undefined, result: first, trials: 0, changes: [] };
  const tryRuntime = async () => ((host.trials += 1), host.result);
  const onRuntimeChange = (failure) => host.changes.push(failure);
  const health = new LaunchHealth({ findShortage: async () => host.shortage, tryRuntime, onRuntimeChange, clock, onProblem: t.fail });
  const running = health.run(stop.signal);
  t.teardown(() => (stop.abort(), running));
  async function nextCheck() {
    await setImmediate();
    clock.advance(3_000);
    await setImmediate();
    return health.cause;
  }
  return { host, health, nextCheck };
}

test("8.21 a shortage is a cause for as long as it lasts", async (t) => {
  const { host, nextCheck } = open(t);
  host.shortage = "no descriptors";
  t.is(await nextCheck(), "no descriptors");
  host.shortage = undefined;
  t.is(await nextCheck(), undefined);
  t.is(host.trials, 1);
});

test("8.21 one container that hangs causes one trial, and does not stop new tasks", async (t) => {
  const { host, health, nextCheck } = open(t);
  health.suspectRuntime("slow");
  t.deepEqual([await nextCheck(), await nextCheck(), host.trials], [undefined, undefined, 2]);
});

test("8.21 a runtime that hangs for an empty container stops new tasks until a trial succeeds", async (t) => {
  const { host, health, nextCheck } = open(t);
  host.result = { kind: "hangs" };
  health.suspectRuntime("slow");
  for (let check = 0; check < 3; check++) t.regex(await nextCheck(), /runtime hangs/);
  host.result = { kind: "works" };
  t.is(await nextCheck(), undefined);
});

test("8.21 a container that fails by its own fault causes one trial, and does not mark the host", async (t) => {
  const { host, health, nextCheck } = open(t);
  health.suspectRuntime("failed");
  t.deepEqual([await nextCheck(), await nextCheck(), health.runtimeFailure, host.trials], [undefined, undefined, undefined, 2]);
});

for (const [result, failure] of [
  [{ kind: "fails", cause: "no namespaces" }, "no namespaces"],
  [{ kind: "hangs" }, "runc hangs"],
]) {
  test(`8.21 a first trial that ${result.kind} marks the host until a later one works, and stops no task`, async (t) => {
    const { host, health, nextCheck } = open(t, result);
    for (let check = 0; check < 4; check++) t.is(await nextCheck(), undefined);
    t.deepEqual([health.runtimeFailure, host.trials], [failure, 1]);
    host.result = { kind: "works" };
    await nextCheck();
    t.deepEqual(host.changes, [failure, undefined]);
  });
}
