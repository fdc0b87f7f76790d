import test from "ava";
import { defaultSessionQueue } from "../../../src/api/master/session-queue.ts";
import { delay } from "../../../src/util/async/abort.ts";
import { AgentClient, confirmedAgent, Masters } from "../masters.ts";

/** One agent with a stream to each master. It answers no ping, and only these masters can connect to its port. */
async function cluster(reachedBy, standbys = ["m2"]) {
  const masters = new Masters();
  masters.hostProber = (name) => ({
    connect: async (address, timeoutMs, signal) => {
      if (address === "a:1" && reachedBy.includes(name)) return "accepted";
      return delay(timeoutMs, signal, masters.clock).then(
        () => "unanswered",
        () => "unknown",
      );
    },
  });
  await masters.start(["m1", ...standbys]);
  await confirmedAgent(masters);
  const greeting = { protocol: 1, agentId: "", incarnation: { starts: 1, nonce: "n-a" }, clusterId: "", address: "a:1" };
  for (const name of standbys) new AgentClient(masters.node(name)).say({ session: 0, body: { $case: "greeting", value: greeting } });
  await masters.run(12_000);
  return masters;
}

const silences = (masters) =>
  [...masters.nodes.values()].flatMap(({ telemetry }) => telemetry.lines.filter(({ message }) => message === "an agent's host is silent"));

test("5.8 a host that no master reaches is logged as silent once, and the leader stays", async (t) => {
  await using masters = await cluster([]);
  t.is(silences(masters).length, 1);
  t.deepEqual(masters.leaders(), ["m1"]);
});

test("5.8 2.16 a leader that alone is cut off from its only agent hands over while its stream is still open", async (t) => {
  await using masters = await cluster(["m2"]);
  t.deepEqual(silences(masters), []);
  t.deepEqual(masters.leaders(), ["m2"]);
});

test("2.16 a handover passes over a standby that has only a dead stream to the agent", async (t) => {
  await using masters = await cluster(["m3"], ["m2", "m3"]);
  t.deepEqual(masters.leaders(), ["m3"]);
});

test("5.8 a hung agent causes neither a verdict nor a handover", async (t) => {
  await using masters = await cluster(["m1", "m2"]);
  t.deepEqual(silences(masters), []);
  t.deepEqual(masters.leaders(), ["m1"]);
});

test("5.3 the agent on the previous leader's host does not wait behind idle agents", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2", "m3"], { sessionQueue: { ...defaultSessionQueue, window: 1, reportTimeoutMs: 60_000 } });
  const streams = new Map();
  for (const host of ["a", "b", "m1"]) {
    await confirmedAgent(masters, host);
    const greeting = { protocol: 1, agentId: "", incarnation: { starts: 1, nonce: `n-${host}` }, clusterId: "", address: `${host}:1` };
    streams.set(host, new AgentClient(masters.node("m2")));
    streams.get(host).say({ session: 0, body: { $case: "greeting", value: greeting } });
  }
  masters.freeze("m1");
  await masters.run(1_000);
  const opened = [...streams.keys()].filter((host) => streams.get(host).said("lead"));
  t.deepEqual(opened, ["a", "m1"]);
});
