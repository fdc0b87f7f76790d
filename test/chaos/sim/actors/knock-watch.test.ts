import test from "ava";
import { SMALL_SESSION_QUEUE, watchingKnocks } from "../../../../chaos/sim/actors/knock-watch.ts";

/** Each step names an agent and a message on its stream, and takes one refill. */
function violationsAfter(...steps) {
  let now = 0;
  const violations = [];
  const [sinks, handles] = [new Map(), new Map()];
  const openAtMaster = (sink, agent) => {
    sinks.set(agent, sink);
    return { messages() {} };
  };
  const open = watchingKnocks(
    openAtMaster,
    () => now,
    (message) => violations.push(message),
  );
  for (const [agent, $case] of steps.map((step) => step.split(" "))) {
    if (!handles.has(agent)) handles.set(agent, open({ send() {} }, agent));
    if ($case === "lead") sinks.get(agent).send({ body: { $case } }, { epoch: { revision: 1 } });
    else handles.get(agent).messages([{ body: { $case, value: { hasNews: true, incarnation: { nonce: agent } } } }], 0);
    now += SMALL_SESSION_QUEUE.refillMs;
  }
  return violations;
}

const IDLE_SESSIONS = ["b greeting", "b lead", "c greeting", "c lead"];

test("5.3 the watch reports an agent that has greeted and knocked, in either order, and waits behind idle agents", (t) => {
  const expected = ["an agent that had knocked waited for 2 rounds of other sessions"];
  t.deepEqual(violationsAfter("a greeting", "a knock", ...IDLE_SESSIONS, "a lead"), expected);
  t.deepEqual(violationsAfter("a knock", "a greeting", ...IDLE_SESSIONS, "a lead"), expected);
});

test("5.3 the watch does not count the sessions that open before the agent's greeting", (t) => {
  t.deepEqual(violationsAfter("a knock", ...IDLE_SESSIONS, "a greeting", "a lead"), []);
});
