import { setImmediate } from "node:timers/promises";
import test from "ava";
import { LaunchHealth } from "../../../src/agent/health/launch-health.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

function open(t) {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const host = { shortage: undefined, hangs: false, trials: 0 };
  const runtimeHangs = async () => ((host.trials += 1), host.hangs);
  const health = new LaunchHealth({ findShortage: async () => host.shortage, runtimeHangs, clock, onProblem: t.fail });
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
  t.is(host.trials, 0);
});

test("8.21 one container that hangs causes one trial, and does not stop new tasks", async (t) => {
  const { host, health, nextCheck } = open(t);
  health.suspectRuntime();
  t.deepEqual([await nextCheck(), await nextCheck(), host.trials], [undefined, undefined, 1]);
});

test("8.21 a runtime that hangs for an empty container stops new tasks until a trial succeeds", async (t) => {
  const { host, health, nextCheck } = open(t);
  host.hangs = true;
  health.suspectRuntime();
  for (let check = 0; check < 3; check++) t.regex(await nextCheck(), /runtime hangs/);
  host.hangs = false;
  t.is(await nextCheck(), undefined);
});
