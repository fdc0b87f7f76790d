import { setImmediate as settle } from "node:timers/promises";
import test from "ava";
import { Follower } from "../../../src/agent/services-api/follower.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const { signal: never } = new AbortController();
const identity = (reply) => reply;
const hold = ({ signal }) => abortable(new Promise(() => {}), signal);

function setUp(call, endpoint = {}) {
  const [clock, reports] = [new ManualClock(), [] as string[]];
  const options = {
    api: { call },
    agentId: () => "agent",
    clock,
    onUnreachable: (error) => reports.push(error.message),
    onRecovered: () => reports.push("recovered"),
  };
  const follower = new Follower(options, { path: "/feed", retryMs: 500, ...endpoint });
  const pollAfter = (ms: number, read = identity) => {
    clock.advance(ms);
    return follower.poll({ revision: "1" }, read, never);
  };
  return { clock, reports, follower, pollAfter };
}

test("an outage is reported once after 15 s, and ends with a reply that can be read", async (t) => {
  const { reports, follower, pollAfter } = setUp(async ({ method, path, body }) => ({ method, path, body }));
  const unreadable = () => Promise.reject(new Error("unreadable"));
  for (const ms of [0, 14_999]) t.is(await pollAfter(ms, unreadable), undefined);
  t.deepEqual([follower.isFailing, reports], [true, []]);
  await pollAfter(1, unreadable);
  t.deepEqual(reports, ["unreadable"]);
  await pollAfter(60_000, unreadable);
  t.deepEqual(await pollAfter(0), { method: "POST", path: "/feed", body: { agentId: "agent", revision: "1" } });
  t.deepEqual([follower.isFailing, reports], [false, ["unreadable", "recovered"]]);
});

test("an interrupted poll is no failure, and one that times out is retried after the pause", async (t) => {
  const { clock, follower } = setUp(hold);
  const stop = new AbortController();
  let rounds = 0;
  const running = follower.run(stop.signal, async (interruption) => {
    rounds += 1;
    await follower.poll({}, identity, interruption);
    await follower.pause(interruption);
  });
  const stateAfter = async (ms: number) => {
    clock.advance(ms);
    await settle();
    return [rounds, follower.isFailing];
  };
  follower.interrupt();
  t.deepEqual(await stateAfter(0), [2, false]);
  t.deepEqual(await stateAfter(30_000), [2, true]);
  t.deepEqual(await stateAfter(499), [2, true]);
  t.deepEqual(await stateAfter(1), [3, true]);
  stop.abort(new Error("stopped"));
  await t.throwsAsync(running, { message: "stopped" });
});

test("an idle follower ends its outage and has no timer", async (t) => {
  const { clock, reports, follower, pollAfter } = setUp(() => Promise.reject(new Error("down")));
  for (const ms of [0, 15_000]) await pollAfter(ms);
  const stop = new AbortController();
  const idle = follower.idle(stop.signal);
  t.deepEqual([reports, clock.nextDue()], [["down", "recovered"], undefined]);
  stop.abort();
  await idle;
});

test("an agent without an id does not poll, and reports no outage", async (t) => {
  const calls = [];
  const options = { api: { call: async (request) => calls.push(request) }, agentId: () => "", clock: new ManualClock(), onUnreachable: t.fail };
  const follower = new Follower(options, { path: "/feed", retryMs: 500 });
  t.is(await follower.poll({}, identity, never), undefined);
  t.deepEqual([calls, follower.isFailing], [[], false]);
});
