import test from "ava";
import { TaskState, TaskStatus_Reason as Reason, Value_Type } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { scalar } from "../kit/framework-double.ts";
import { claim, inRole, needs, offeredCpus, resources, Rig } from "./rig.ts";

const FULL = { a: 1, b: 1, c: 1, d: 1 };

test("20.4: the youngest batch tasks end with a reason, and only the claimant is offered their resources", (t) => {
  const rig = new Rig();
  const agent = rig.agent(FULL);
  rig.wait(2, needs(2));
  t.deepEqual(rig.victims, ["c", "d"]);
  rig.end("d");
  t.like(rig.work.update(), { reason: Reason.REASON_CONTAINER_PREEMPTED, message: "Preempted for 'web', a task with the priority normal" });
  t.deepEqual([offeredCpus(rig.work), offeredCpus(rig.prod)], [0, 0]);
  t.is(rig.s.state.allocator.explain(rig.work.id, "work", agent.id).reason, "claimed");
  rig.end("c");
  t.deepEqual(rig.claimedOffer.claims.ids, ["web"]);
  rig.launch(agent, "web", { cpus: 2 }, rig.prod);
  t.is(rig.s.agentRow(agent).hold, undefined);
});

const onPort = { priority: "batch", resources: resources("cpus:1;ports:[80-80]") };
const inExecutor = (priority: string) => ({
  cpus: 2,
  priority,
  command: undefined,
  executor: { executorId: { value: "e" }, command: { value: "e", uris: [], arguments: [] }, resources: [] },
});
const choices = [
  ["one large task instead of two young ones", { a: 2, b: 1, c: 1 }, needs(2), ["a"]],
  ["the youngest that completes the set", { d: 4, c: 3, b: 1, a: 1 }, needs(5), ["a", "d"], "cpus:9"],
  ["the task that has the port", { a: onPort, b: 1, c: 2 }, needs(1, { resources: onPort.resources }), ["a"], "cpus:4;ports:[80-81]"],
  ["a task that frees any port", { a: onPort, b: 3 }, needs(1, { ports: 1 }), ["a"], "cpus:4;ports:[80-80]"],
  ["one task for several small claimants", { a: 2, b: 2 }, needs(1, { ids: ["x", "y"] }), ["b"]],
  ["an executor with all its tasks", { a: inExecutor("batch"), b: inExecutor("batch") }, needs(1), ["a", "b", "executor"]],
  ["no executor that has a normal task", { a: inExecutor("batch"), b: inExecutor("normal") }, needs(1), []],
  ["no normal task, even for a critical one", { a: { cpus: 4 } }, needs(1, { priority: "critical" }), []],
  ["nothing for another batch task", FULL, needs(1, { priority: "batch" }), []],
  ["nothing if the task would still not fit", { a: { cpus: 2 }, b: 2 }, needs(3), []],
  ["nothing on another role's reservation", { a: { priority: "batch", resources: [scalar("cpus", 4, "work")] } }, needs(1), [], "cpus(work):4"],
];
for (const [title, tasks, wanted, victims, total = "cpus:4"] of choices) {
  test(`20.4: a claim preempts ${title}`, (t) => {
    const rig = new Rig();
    rig.agent(tasks, { resources: total });
    rig.wait(5, wanted);
    t.deepEqual(rig.victims, victims);
    t.is(rig.s.state.claims.holds.size, Math.sign(victims.length));
  });
}

test("20.4: a task with a persistent volume is not preempted", (t) => {
  const rig = new Rig();
  const agent = rig.agent({ a: 2 }, { resources: "cpus:4;disk(work):10" });
  const volume = { ...scalar("disk", 10, "work"), disk: { persistence: { id: "v" }, volume: { containerPath: "data", mode: 1 } } };
  rig.work.operate([{ type: 4, create: { volumes: [volume] } }], [...rig.work.offers.keys()]);
  rig.launch(agent, "b", { priority: "batch", resources: [scalar("cpus", 2), volume] });
  rig.wait(2, needs(2));
  t.deepEqual(rig.victims, ["a"]);
});

test("20.4: the agent with the fewest victims is chosen, among those that the constraints admit", (t) => {
  const rig = new Rig();
  const onRack = (value: number) => ({ info: { attributes: [{ name: "rack", type: Value_Type.SCALAR, scalar: { value } }] } });
  rig.agent({ old: 4 }, onRack(1));
  rig.agent(FULL, onRack(1));
  rig.agent({ young: 4 }, onRack(2));
  rig.wait(2, needs(2, { conditions: [[{ attribute: "rack", equals: "1" }]] }));
  t.deepEqual(rig.victims, ["old"]);
});

test("20.4: a second claim waits for the surplus of the first one's victim", (t) => {
  const rig = new Rig();
  rig.agent({ a: 4 });
  rig.agent({ b: 4 });
  rig.wait(3, needs(1), needs(2, { ids: ["other"] }));
  t.deepEqual(rig.victims, ["b"]);
});

test("20.4: an unanswered offer is rescinded instead of preempting", (t) => {
  const rig = new Rig();
  rig.agent({ a: 3 });
  rig.wait(2, needs(1));
  t.deepEqual([rig.victims, offeredCpus(rig.work), offeredCpus(rig.prod)], [[], 0, 1]);
});

test("20.4: the grace period is the task's own, up to 30 seconds", (t) => {
  const rig = new Rig();
  const withGrace = (seconds: bigint) => ({ cpus: 2, priority: "batch", killPolicy: { gracePeriod: { nanoseconds: seconds * 10n ** 9n } } });
  const agent = rig.agent({ a: withGrace(7n), b: withGrace(600n) });
  rig.wait(2, needs(4));
  t.deepEqual(
    agent.of("kill").map(({ graceMs }) => graceMs),
    [7_000, 30_000],
  );
});

test("20.4: of two claims for one victim, the higher priority gets it", (t) => {
  const rig = new Rig();
  rig.agent({ a: 4 });
  rig.wait(2, needs(4), needs(4, { ids: ["urgent"], priority: "critical" }));
  rig.end("a");
  t.deepEqual(rig.claimedOffer.claims.ids, ["urgent"]);
});

test("20.4: claims on several agents together stay within the claimant's limit and the victims' guarantee", (t) => {
  for (const [role, quota] of [
    ["prod", { limits: { cpus: 5 } }],
    ["work", { guarantees: { cpus: 7 } }],
  ]) {
    const rig = new Rig();
    for (const id of ["a", "b", "c"]) rig.agent({ [id]: 4 });
    rig.setQuota(role, quota);
    const wanted = needs(4, { ids: ["x", "y", "z"] });
    rig.wait(3, wanted);
    rig.end("c");
    rig.wait(3, wanted);
    t.deepEqual([rig.victims, offeredCpus(rig.prod)], [["c"], 4], role);
  }
});

test("20.4: a role at its limit preempts its own batch task", (t) => {
  const rig = new Rig();
  rig.agent({ a: 1, b: 1 });
  rig.setQuota("work", { limits: { cpus: 2 } });
  claim(rig.work, needs(1));
  rig.end("b");
  t.deepEqual([rig.victims, rig.work.offer().claims.ids], [["b"], ["web"]]);
});

for (const answer of ["declined", "ignored"]) {
  test(`20.2: a claim whose offer is ${answer} holds nothing back and kills nothing more`, (t) => {
    const rig = new Rig();
    const agent = rig.agent(FULL);
    rig.wait(1, needs(1));
    rig.end("d");
    if (answer === "declined") rig.prod.decline(3_600);
    rig.wait(25, needs(1));
    rig.launch(agent, "e", 1);
    rig.wait(100, needs(1));
    t.deepEqual(rig.victims, ["d"]);
  });
}

const declines = {
  DECLINE: (framework) => framework.decline(3_600),
  "an empty ACCEPT": (framework) => framework.accept([], [...framework.offers.keys()], 3_600),
  "an ignored offer": (_framework, rig) => rig.wait(25, needs(1)),
};
for (const [call, decline] of Object.entries(declines)) {
  test(`20.2: after ${call} and a failover, a claim kills nothing more until it is withdrawn`, (t) => {
    const rig = new Rig();
    const agent = rig.agent(FULL);
    rig.wait(1, needs(1));
    rig.end("d");
    decline(rig.prod, rig);
    rig.wait(2, needs(1));
    rig.launch(agent, "e", 1);
    rig.s.failover();
    agent.connect();
    rig.prod.resubscribe();
    rig.wait(40, needs(1));
    t.deepEqual([rig.victims, rig.s.state.claims.holds.size], [["d"], 0]);
    rig.wait(1);
    rig.wait(2, needs(1));
    t.deepEqual(rig.victims, ["d", "e"]);
  });
}

test("20.2: a declined claim is stored only until it expires", (t) => {
  const rig = new Rig();
  rig.agent(FULL);
  rig.wait(1, needs(1));
  rig.end("d");
  rig.prod.decline(3_600);
  const stored = () => rig.s.tables.frameworks.get(rig.prod.id).declinedClaims?.ids;
  t.deepEqual(stored(), ["web"]);
  rig.s.advance(31_000);
  t.is(stored(), undefined);
});

test("20.2: a declined claim also expires under a leader to which it is not repeated", (t) => {
  const rig = new Rig();
  const agent = rig.agent(FULL);
  rig.wait(1, needs(1));
  rig.end("d");
  rig.prod.decline(3_600);
  rig.wait(2, needs(1));
  rig.launch(agent, "e", 1);
  rig.s.failover();
  agent.connect();
  rig.prod.resubscribe();
  rig.s.advance(31_000);
  rig.wait(2, needs(1));
  t.deepEqual(rig.victims, ["d", "e"]);
});

test("20.2: an id that was withdrawn before its launch can be used again, while another claim waits", (t) => {
  const rig = new Rig();
  const agent = rig.agent(FULL);
  const other = needs(8, { ids: ["other"] });
  rig.wait(1, needs(1), other);
  rig.end("d");
  claim(rig.prod, other);
  rig.launch(agent, "web", { cpus: 1 }, rig.prod);
  rig.wait(2, needs(1), other);
  t.deepEqual(rig.victims, ["c", "d"]);
});

test("20.5: a claim waits for a victim that is slow to end, and keeps what the others have freed", (t) => {
  const rig = new Rig();
  rig.agent(FULL);
  rig.wait(1, needs(2));
  rig.end("d");
  rig.wait(120, needs(2));
  t.deepEqual([rig.victims, offeredCpus(rig.work)], [["c", "d"], 0]);
  rig.end("c");
  t.is(offeredCpus(rig.prod), 2);
});

test("20.5: a victim that never ends does not block its claim forever", (t) => {
  const rig = new Rig();
  rig.agent(FULL);
  rig.wait(160, needs(1));
  t.deepEqual(rig.victims, ["c", "d"]);
});

test("20.2: a withdrawn claim releases its hold, and an expired one preempts nothing", (t) => {
  const rig = new Rig();
  const agent = rig.agent(FULL);
  rig.wait(1, needs(2));
  rig.end("d");
  rig.wait(1, needs(8));
  t.deepEqual([offeredCpus(rig.work), rig.s.agentRow(agent).hold], [1, undefined]);
  rig.s.advance(31_000);
  t.is(rig.s.state.claims.byFramework.size, 0);
  t.false(rig.s.state.deadlines.has("claims"));
});

test("20.2: claims are bounded, and an invalid one does not stop the others", (t) => {
  const rig = new Rig();
  rig.agent(FULL);
  const ids = (count: number) => Array.from({ length: count }, (_, i) => `t${i}`);
  for (const more of [
    { ids: ids(129) },
    { ids: [] },
    { ids: ["a", "a"] },
    { resources: [] },
    { ports: 1e6 },
    { role: "/" },
    { conditions: [[{ of: "zone", matches: "(" }]] },
  ]) {
    t.is(claim(rig.prod, needs(1, more)).code, 400);
  }
  t.regex(claim(rig.prod, needs(1, { ids: ["x"], priority: "high" }), needs(1)).message, /'x' was rejected: the priority 'high' is unknown/);
  t.deepEqual(rig.victims, ["d"]);
  for (let i = 0; i < 9; i++) claim(rig.s.subscribe(inRole("prod")), needs(8, { ids: ids(128) }));
  t.is(
    rig.s.state.claims.byFramework.values().reduce((sum, { byId }) => sum + byId.size, 0),
    1_024,
  );
});

function afterFailover() {
  const rig = new Rig();
  rig.agent({ e: 1, f: 1, g: 1, h: 1 });
  const agent = rig.agent(FULL);
  rig.wait(1, needs(2));
  rig.end("d");
  rig.s.failover();
  rig.agents[0].connect();
  rig.work.resubscribe();
  return { rig, agent };
}

for (const id of ["web", "renamed"]) {
  test(`20.5: a new leader keeps the freed resources for the claimant, which returns late with the id ${id}`, (t) => {
    const { rig, agent } = afterFailover();
    agent.connect();
    rig.end("c");
    t.is(rig.work.update().reason, Reason.REASON_CONTAINER_PREEMPTED);
    rig.s.advance(10_000);
    t.is(offeredCpus(rig.work), 0);
    rig.prod.resubscribe();
    rig.wait(2, needs(2, { ids: [id] }));
    t.deepEqual([rig.victims, rig.claimedOffer.claims.ids], [["c", "d"], [id]]);
  });
}

test("20.5: a new leader preempts elsewhere only after the hold on a missing agent has expired", (t) => {
  const { rig } = afterFailover();
  rig.prod.resubscribe();
  rig.wait(19, needs(2));
  t.deepEqual(rig.victims, ["c", "d"]);
  rig.wait(10, needs(2));
  t.deepEqual(rig.victims, ["c", "d", "g", "h"]);
});

test("20.5: a new leader adds the kill marks that were not committed", (t) => {
  const { rig, agent } = afterFailover();
  const row = rig.s.taskRow("c");
  rig.s.tables.apply({ table: "tasks", id: row.launchId, record: { ...row, kill: undefined } });
  agent.connect();
  rig.prod.resubscribe();
  rig.wait(2, needs(2));
  t.deepEqual(rig.victims, ["c", "d"]);
});

test("20.5: a stored hold expires if its claimant does not return", (t) => {
  const { rig, agent } = afterFailover();
  agent.connect();
  rig.end("c", TaskState.TASK_FINISHED);
  t.not(rig.work.update().reason, Reason.REASON_CONTAINER_PREEMPTED);
  rig.s.advance(25_000);
  t.deepEqual([offeredCpus(rig.work), rig.s.agentRow(agent).hold], [2, undefined]);
});
