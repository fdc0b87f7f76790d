/** Tests the work that runs between paused commands. Only the work of a test moves its clock. */
import { EventEmitter, on } from "node:events";
import test, { type ExecutionContext } from "ava";
import { MachineRunner } from "../../../src/frameworks/common/machine-runner.ts";
import { type Steps, TURN_MS } from "../../../src/frameworks/common/steps.ts";
import { Turns } from "../../../src/frameworks/common/turns.ts";
import { MemoryStore, MesarchError, systemClock } from "../../../src/sdk/index.ts";

function start(t: ExecutionContext) {
  const term = new AbortController();
  const { signal } = term;
  t.teardown(() => term.abort());
  const time = { now: 0, perTake: 0 };
  const clock = { ...systemClock, now: () => time.now };
  const calls: string[] = [];
  const machine = {
    handle: () => void calls.push("event"),
    callFailed: () => {},
    take: () => {
      calls.push("take");
      time.now += time.perTake;
      return { writes: [[]], calls: [], events: [], wakeAt: undefined };
    },
  };
  const masters = new EventEmitter();
  const session = { events: on(masters, "event", { signal }) };
  const runner = new MachineRunner({ session, store: new MemoryStore(), signal }, machine, { name: "test", log: console, clock, onEvent: () => {} });
  runner.start();
  const turns = new Turns(clock);
  const serve = (handle: () => Promise<unknown>) => turns.serve({ method: "PUT", user: { principal: "ads" }, body: "", signal }, handle);
  return { runner, time, calls, masters, serve };
}

test("the masters' events and the machine's output get a turn between two paused commands that are refused", async (t) => {
  const { runner, time, calls, masters, serve } = start(t);
  function* refused(): Steps<void> {
    calls.push("command");
    time.now += TURN_MS;
    yield;
    for (let count = 0; count < 3; count += 1) masters.emit("event");
    time.now += TURN_MS;
    yield;
    throw new MesarchError("conflict", "it is refused");
  }
  await runner.flush();
  calls.length = 0;
  await Promise.allSettled([1, 2, 3].map(() => serve(() => runner.commandInSteps(refused()))));
  const beforeLast = calls.slice(0, calls.lastIndexOf("command"));
  t.is(beforeLast.filter((call) => call === "event").length, 6);
  t.true(beforeLast.includes("take"));
});

test("a slow command of one step outside a request does not separate a request's check from its command", async (t) => {
  const { runner, time } = start(t);
  time.perTake = TURN_MS;
  const background = runner.command(() => {});
  let hasRun = false;
  const requested = runner.command(() => (hasRun = true));
  t.true(hasRun);
  await Promise.all([background, requested]);
});
