/** A leader that agents do not reach (2.16). */
import test from "ava";
import type { AgentMessage } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { CandidateRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { AgentClient, Masters, type Node, SchedulerClient } from "../masters.ts";

/** Agents that keep a stream to this master. */
function agentsOf(node: Node, count: number): AgentClient[] {
  return Array.from({ length: count }, (_, i) => {
    const agent = new AgentClient(node);
    const incarnation = { starts: 1, nonce: `${node.name}-${i}` };
    const greeting: AgentMessage = {
      session: 0,
      body: { $case: "greeting", value: { protocol: 1, agentId: "", incarnation, clusterId: "", storedEpoch: undefined, address: "a:6051" } },
    };
    agent.say(greeting);
    return agent;
  });
}

async function trio(): Promise<Masters> {
  const masters = new Masters();
  await masters.start(["m1", "m2", "m3"]);
  return masters;
}

test("2.16 a leader that reaches under half as many agents as its best peer hands over after 5 s, and not back at once", async (t) => {
  await using masters = await trio();
  agentsOf(masters.node("m1"), 1);
  agentsOf(masters.node("m2"), 3);
  await masters.run(4_000);
  t.deepEqual(masters.leaders(), ["m1"]);
  await masters.run(3_000);
  t.deepEqual(masters.leaders(), ["m2"]);
  t.true(masters.node("m1").telemetry.lines.some(({ message }) => message.startsWith("handing over leadership: another master reaches more")));
  agentsOf(masters.node("m1"), 9);
  await masters.run(4_000);
  t.deepEqual(masters.leaders(), ["m2"]);
});

test("2.16 half as many are enough, and a short gap is none", async (t) => {
  await using masters = await trio();
  const [, gone] = agentsOf(masters.node("m1"), 2) as [AgentClient, AgentClient];
  agentsOf(masters.node("m2"), 4);
  await masters.run(10_000);
  t.deepEqual(masters.leaders(), ["m1"]);
  gone.hangUp();
  await masters.run(4_000);
  agentsOf(masters.node("m1"), 1);
  await masters.run(10_000);
  t.deepEqual(masters.leaders(), ["m1"]);
});

test("2.16 what a peer reached before it fell silent is no reason to hand over, least of all to it", async (t) => {
  await using masters = await trio();
  agentsOf(masters.node("m1"), 1);
  agentsOf(masters.node("m2"), 3);
  await masters.run(2_000);
  for (const name of ["m1", "m3"]) masters.cut(name, "m2");
  await masters.run(20_000);
  t.deepEqual(masters.leaders(), ["m1"]);
  t.false(masters.node("m1").telemetry.lines.some(({ message }) => message.startsWith("handing over")));
});

const passed = (node: Node): boolean => node.telemetry.lines.some(({ message }) => message.endsWith("letting it lead"));

test("2.15 a handover passes over a master that no agent reaches while another has them, and says so", async (t) => {
  await using masters = await trio();
  for (const name of ["m1", "m3"]) agentsOf(masters.node(name), 1);
  await masters.run(2_000);
  void masters.node("m1").master.operators.call({ allowStale: false, call: { $case: "stepDown", value: {} } }, { principal: "" }).catch(() => {});
  await masters.run(100);
  t.deepEqual(masters.leaders(), ["m3"]);
  t.true(passed(masters.node("m2")));
  await masters.run(1_000);
  const queued = masters.server.candidates().map(({ value }) => CandidateRecord.decode(value));
  t.deepEqual(queued.map(({ master, deposals }) => [master, deposals]), [["m3", 0], ["m2", 0], ["m1", 0]]);
  // The next in line has none still, and the one that left has kept its own.
  agentsOf(masters.node("m3"), 5);
  void masters.node("m3").master.stop();
  await masters.run(200);
  t.deepEqual(masters.leaders(), ["m1"]);
});

for (const isCut of [false, true]) {
  test(`2.15 2.16 a handover goes to the master that caused it, past one that is ${isCut ? "cut off from" : "linked to"} the leader`, async (t) => {
    await using masters = await trio();
    if (isCut) masters.cut("m1", "m2");
    for (const [name, count] of [["m1", 1], ["m2", 2], ["m3", 3]] as const) agentsOf(masters.node(name), count);
    await masters.run(8_000);
    t.deepEqual(masters.leaders(), ["m3"]);
    t.true(passed(masters.node("m2")));
    t.deepEqual(masters.server.candidates().map(({ value }) => CandidateRecord.decode(value).deposals), [0, 0, 0]);
  });
}

test("2.15 a master whose heartbeat lags one batch follows closely, even if two idle barriers were moments apart", async (t) => {
  await using masters = new Masters();
  Object.assign(masters.clock, { alignsTicks: true });
  await masters.start(["m1", "m2", "m3"]);
  for (const name of ["m1", "m3"]) agentsOf(masters.node(name), 1);
  const runToSecond = (offsetMs: number): Promise<void> => masters.run(1_000 - (masters.clock.wall() % 1_000) + offsetMs);
  await runToSecond(1_500);

  // The answer to m2's next barrier arrives after a batch, and 20 ms before the following barrier.
  const { store } = masters.node("m2");
  const { barrier } = store;
  const answer = Promise.withResolvers<void>();
  store.barrier = (...args) => barrier.apply(store, args).finally(() => answer.promise);
  await runToSecond(950);
  masters.cut("m2", "m3");
  const framework = new SchedulerClient(masters.node("m1"), "f1");
  await masters.run(30);
  t.true(framework.subscribed);
  answer.resolve();
  await masters.run(30);

  void masters.node("m1").master.stop();
  await masters.run(100);
  t.deepEqual(masters.leaders(), ["m3"]);
});

test("2.15 where all reach alike, or none is reached, the next in line leads", async (t) => {
  for (const count of [0, 2]) {
    await using masters = await trio();
    for (const node of masters.nodes.values()) agentsOf(node, count);
    await masters.run(2_000);
    void masters.node("m1").master.stop();
    await masters.run(50);
    t.deepEqual(masters.leaders(), ["m2"]);
    t.false([...masters.nodes.values()].some(passed));
  }
});

const successors = (masters: Masters): string[] => masters.leaders().filter((name) => name !== "m1");

async function trioWithAgents(...counts: number[]): Promise<Masters> {
  const masters = await trio();
  for (const [index, count] of counts.entries()) agentsOf(masters.node(`m${index + 1}`), count);
  await masters.run(2_000);
  return masters;
}

for (const [fault, ms] of [["kill", 200], ["freeze", 700]] as const) {
  test(`2.23 after a ${fault} of the leader, a master whose agents have not connected passes its turn`, async (t) => {
    await using masters = await trioWithAgents(10, 1, 10);
    masters[fault]("m1");
    await masters.run(ms);
    t.deepEqual(successors(masters), ["m3"]);
    t.deepEqual(masters.server.candidates().map(({ value }) => CandidateRecord.decode(value).deposals), [0, 0]);
  });
}

test("2.23 a master with few agents leads if the one with all agents cannot reach the store", async (t) => {
  for (const link of ["cut", "hung", "deaf"]) {
    await using masters = await trioWithAgents(10, 1, 10);
    masters.node("m3").store.link = link;
    masters.kill("m1");
    await masters.run(400);
    t.deepEqual(successors(masters), ["m2"], link);
  }
});

test("2.23 a master with few agents leads immediately if no other has far more", async (t) => {
  await using masters = await trioWithAgents(10, 1, 2);
  masters.kill("m1");
  await masters.run(60);
  t.deepEqual(successors(masters), ["m2"]);
});

test("2.23 a leader that stops waits while agents are connecting to its successors", async (t) => {
  await using masters = await trioWithAgents(10, 0, 0);
  for (let connected = 1; connected <= 5; connected += 1) {
    t.deepEqual(masters.leaders(), ["m1"]);
    agentsOf(masters.node("m2"), 1);
    await masters.run(500);
    if (connected === 1) void masters.node("m1").master.stop();
  }
  t.deepEqual(masters.leaders(), ["m2"]);
});

/** Masters that all reach the store and hear nothing of each other. m1 is first in line. */
async function strangers(): Promise<Masters> {
  const masters = new Masters();
  for (const [a, b] of [["m1", "m2"], ["m1", "m3"], ["m2", "m3"]] as const) masters.cut(a, b);
  await masters.start(["m1", "m2", "m3"]);
  return masters;
}

for (const count of [1, 10]) {
  test(`2.20 a leader that reaches the store and nobody else gives way to one that agents reach, be it ${count}`, async (t) => {
    await using masters = await strangers();
    agentsOf(masters.node("m2"), count);
    t.deepEqual(masters.leaders(), ["m1"]);
    await masters.run(15_000);
    t.deepEqual(masters.leaders(), ["m2"]);
    await masters.run(120_000);
    t.deepEqual(masters.leaders(), ["m2"]);
  });
}

test("2.20 so it does where there are no agents, and only clients reach another", async (t) => {
  await using masters = await strangers();
  masters.node("m2").master.views.watch({ send: () => {} });
  await masters.run(15_000);
  t.deepEqual(masters.leaders(), ["m2"]);
});

test("2.20 masters that cannot hear each other do not swap: not without agents, nor while all of them start again", async (t) => {
  await using masters = await strangers();
  await masters.run(60_000);
  t.deepEqual(masters.leaders(), ["m1"]);
  const all = (): AgentClient[] => [...masters.nodes.values()].flatMap((node) => agentsOf(node, 5));
  for (let restart = 0; restart < 3; restart += 1) {
    const agents = all();
    await masters.run(30_000);
    for (const agent of agents) agent.hangUp();
    await masters.run(20_000);
    t.deepEqual(masters.leaders(), ["m1"]);
  }
});

test("2.20 a row says whom its master reaches only while the leader seems not to know", async (t) => {
  await using masters = await trio();
  for (const { name } of masters.nodes.values()) agentsOf(masters.node(name), 2);
  const told = (): number => masters.server.candidates().filter(({ value }) => CandidateRecord.decode(value).reach !== undefined).length;
  await masters.run(20_000);
  t.is(told(), 0);
  masters.cut("m1", "m2");
  await masters.run(10_000);
  t.is(told(), 1);
  masters.heal("m1", "m2");
  await masters.run(10_000);
  t.is(told(), 0);
  t.deepEqual(masters.leaders(), ["m1"]);
});
