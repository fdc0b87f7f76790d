/** Instances that can run anywhere give way to those that have one place (21.13). */
import test from "ava";
import { MINUTE, SECOND, VOLUME } from "../volumes/copies/copy-cluster.ts";
import { guest } from "../volumes/copies/guest-cluster.ts";
import { AUTOMATIC, HOST, TightCluster } from "./tight-cluster.ts";

const HALF = { upgradeStrategy: { minimumHealthCapacity: 0.5 } };

function crowded(database: object = {}, workers: object = {}, options: object = {}, further: number = 1): TightCluster {
  return TightCluster.start(database, (cluster) => cluster.crowd(workers, options), further);
}

function recovered(cluster: TightCluster): TightCluster {
  cluster.loseWriter();
  cluster.recover({ isHostOff: true });
  cluster.run(MINUTE);
  return cluster;
}

const outcome = (cluster: TightCluster) => [cluster.hostsOf("/web"), cluster.hostsOf()];

test("21.13, I86: only as many instances as necessary leave the copy's host, and none stops before its successor is ready", (t) => {
  const cluster = recovered(crowded());
  t.deepEqual([...outcome(cluster), cluster.launchesOf()], ["1", "1 1 2", 4]);
  const events = cluster.machine.queries.events("/worker").map(({ message }) => message);
  t.true(events.includes("left agent1 to make room for an instance that can run only there"));
  t.is(cluster.service("/worker").health.state, "healthy");
});

test("replacements leave the room of an automatic recovery free, even if they find no other", (t) => {
  for (const [further, instances, hosts] of [
    [1, 6, "1 1 2 2 2 2"],
    [0, 4, "1 1"],
  ] as const) {
    const cluster = TightCluster.start(AUTOMATIC, undefined, further);
    cluster.add({ instances, cpus: 0.35 });
    const lost = cluster.listedOn("/worker").filter((host) => host === "agent0").length;
    cluster.loseWriter();
    cluster.run(70 * SECOND);
    t.deepEqual([...outcome(cluster), lost], ["1", hosts, 2]);
    t.false(cluster.machine.queries.events("/worker").some(({ message }) => message.includes("make room")));
  }
});

test("an automatic recovery, a move and a drain get their room too", (t) => {
  const acts = [(cluster) => cluster.loseWriter(), (cluster) => cluster.move(), (cluster) => cluster.drain(cluster.writerHost, "safe")];
  for (const act of acts) {
    const cluster = crowded(AUTOMATIC);
    act(cluster);
    cluster.run(80 * SECOND);
    t.regex(outcome(cluster).join(), /^1,(0 1 1|1 1 2)$/);
  }
});

test("two databases are recovered on one host", (t) => {
  const cluster = TightCluster.start({ cpus: 0.7 }, (each) => {
    each.operator("setAgentActive", { agentId: "agent1", active: false });
    each.add({ id: "other", ...VOLUME, ...AUTOMATIC, cpus: 0.7 });
    each.operator("setAgentActive", { agentId: "agent1", active: true });
    each.run(30 * SECOND);
    each.crowd({ cpus: 0.6 });
  });
  recovered(cluster).run(30 * SECOND);
  t.deepEqual([...outcome(cluster), cluster.hostsOf("/other")], ["1", "1 2 2", "1"]);
});

test("an instance that has grown gets room beside its volume", (t) => {
  const cluster = recovered(crowded());
  cluster.define({ cpus: 1.8 });
  cluster.run(MINUTE);
  t.deepEqual(outcome(cluster), ["1", "2 2 2"]);
});

test("guests get room beside their holder, after a recovery and for a move", (t) => {
  for (const act of [recovered, (cluster) => cluster.move()]) {
    const cluster = TightCluster.start({ cpus: 0.1 }, (each) => (each.add(guest("app")), each.crowd()));
    act(cluster);
    cluster.run(MINUTE);
    t.regex([...outcome(cluster), cluster.hostsOf("/app")].join(), /^1,(0 1 2|1 2 2),1$/);
  }
});

test("replacements leave the room of guests free until those have started", (t) => {
  const cluster = TightCluster.start({ ...AUTOMATIC, cpus: 0.1 }, (each) => each.add(guest("app")), 0);
  cluster.add({ instances: 4, cpus: 0.35 });
  cluster.loseWriter();
  cluster.run(70 * SECOND);
  t.deepEqual([...outcome(cluster), cluster.hostsOf("/app")], ["1", "1 1", "1"]);
});

test("an instance gives up a fixed port", (t) => {
  const port = { requirePorts: true, portDefinitions: [{ port: 31_080 }] };
  t.deepEqual(outcome(recovered(crowded(port, { ...port, instances: 1, cpus: 0.1 }))), ["1", "2"]);
});

test("I86: without room elsewhere, a service gives up only what exceeds its minimum, and only for an outage of its own owner", (t) => {
  const workers = { instances: 4, cpus: 0.4 };
  t.deepEqual(outcome(recovered(crowded({}, { ...workers, ...HALF }, { floor: 2 }, 0))), ["1", "1 1"]);
  t.deepEqual(outcome(recovered(crowded({}, workers, {}, 0))), ["", "1 1 1 1"]);
  t.deepEqual(outcome(recovered(crowded({}, { ...workers, ...HALF }, { principal: "bob" }, 0))), ["", "1 1 1 1"]);
  const single = { instances: 1, cpus: 1.5, upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 } };
  t.deepEqual(outcome(recovered(crowded({}, single))), ["", "1"]);
  const cluster = crowded({}, { ...workers, ...HALF }, {}, 0);
  cluster.operator("setAgentActive", { agentId: "agent0", active: false });
  cluster.move();
  cluster.run(MINUTE);
  t.deepEqual([...outcome(cluster), cluster.view().transfer!.stage], ["0", "1 1 1 1", "failed"]);
});

test("I86: another owner's instances move for the loss of a host, but not for a command", (t) => {
  const cluster = crowded({}, {}, { principal: "bob" });
  cluster.move();
  cluster.run(MINUTE);
  t.deepEqual([...outcome(cluster), cluster.launchesOf()], ["0", "1 1 1", 3]);
  t.deepEqual(outcome(recovered(cluster)), ["1", "1 1 2"]);
});

test("I86: a higher priority does not give way, also if it is that of the role", async (t) => {
  t.deepEqual(outcome(recovered(crowded({}, { priority: "critical" }))), ["", "1 1 1"]);
  t.deepEqual(outcome(recovered(crowded({ priority: "critical" }, { priority: "critical" }))), ["1", "1 1 2"]);
  const cluster = crowded({}, { role: "shop/prod" });
  cluster.operator("setRolePriority", { role: "shop", priority: "critical" });
  await cluster.forecast();
  t.deepEqual(outcome(recovered(cluster)), ["", "1 1 1"]);
});

test("the masters preempt batch tasks for a recovery, and no more than it needs", (t) => {
  const cluster = recovered(crowded({}, { priority: "batch" }, { principal: "bob", floor: 2 }, 0));
  t.deepEqual(outcome(cluster), ["1", "1 1"]);
});

test("instances stay that would lose data, or whose owner has tied them to their host", (t) => {
  const hostPath = { container: { volumes: [{ containerPath: "/state", hostPath: "/srv/state", mode: "RW" }] } };
  for (const fields of [hostPath, { rebalance: false }, { constraints: [["hostname", "IS", "agent1"]] }]) {
    const cluster = recovered(crowded({}, fields));
    t.deepEqual([...outcome(cluster), cluster.launchesOf()], ["", "1 1 1", 3]);
  }
});

test("if one service finds no room elsewhere, another gives way", (t) => {
  const cluster = TightCluster.start({ cpus: 0.5 }, (each) => (each.crowd({ id: "small", cpus: 0.2 }), each.crowd({ instances: 1, cpus: 1.3 })), 0);
  cluster.addAgent({ resources: HOST.resources.replace("cpus:2", "cpus:1") });
  t.deepEqual([...outcome(recovered(cluster)), cluster.hostsOf("/small")], ["1", "1", "1 2 2"]);
});

test("instances stay if the host returns before they have left", (t) => {
  const cluster = crowded(AUTOMATIC, {}, {}, 0);
  cluster.addAgent({ resources: HOST.resources.replace("cpus:2", "cpus:0.2") });
  cluster.loseWriter();
  cluster.runUntil(() => cluster.instances("/worker").length > 3);
  t.is(cluster.view().transfer!.message, "other instances are leaving agent1 to make room");
  cluster.setReachable(cluster.agents[0]!, true);

  cluster.run(8 * SECOND);
  t.deepEqual([...outcome(cluster), cluster.instances("/worker").length], ["0", "1 1 1", 3]);
});

test("I86: a recovery that is repeated for ever does not keep launching successors that fail", (t) => {
  const cluster = crowded(AUTOMATIC);
  cluster.loseWriter();
  for (const end = cluster.now + 12 * MINUTE; cluster.now < end; cluster.run(250))
    for (const task of cluster.liveTasks("/worker")) if (task.agent.id === "agent2") cluster.crash(task);
  const launches = cluster.launchesOf();
  cluster.run(3 * MINUTE);
  t.deepEqual([...outcome(cluster), cluster.launchesOf()], ["", "1 1 1", launches]);
  t.true(launches > 3);
});

test("a takeover while an instance is leaving neither ends the recovery nor moves a second instance", (t) => {
  for (const seconds of [3, 6]) {
    const cluster = crowded();
    cluster.loseWriter();
    cluster.recover({ isHostOff: true });
    cluster.run(seconds * SECOND);
    cluster.takeOver();
    cluster.run(30 * SECOND);
    t.deepEqual(outcome(cluster), ["1", "1 1 2"]);
  }
});

test("a failed recovery replaces the promise, lasts through retries and takeovers, and ends when there is room", (t) => {
  const cluster = crowded(AUTOMATIC, {}, {}, 0);
  cluster.loseWriter();
  t.regex(cluster.problems("service")[0]!.remedy, /is recovered automatically/);
  cluster.runUntil(() => cluster.view().transfer?.stage === "failed");
  for (let seconds = 0; seconds < 80; seconds += 2) {
    const [problem] = cluster.problems("unrecovered");
    t.regex(problem!.cause, /^instance 0 was not recovered from agent0: agent1 cannot take the instance: it lacks cpus.*the missing 0.5 CPUs/);
    t.notRegex(JSON.stringify([cluster.problems("service"), cluster.service().health]), /recovered automatically/);
    if (seconds === 70) cluster.takeOver();
    cluster.run(2 * SECOND);
  }
  cluster.addAgent(HOST);
  cluster.run(2 * MINUTE);
  t.deepEqual([...outcome(cluster), cluster.problems("unrecovered")], ["1", "1 1 2", []]);
});

test("a failed recovery is not shown at the next loss of the host", (t) => {
  const cluster = recovered(crowded({}, {}, {}, 0));
  t.regex(cluster.problems("unrecovered")[0]!.commands[0]!, /data restore copy \/web 0 --host-is-off/);
  cluster.setReachable(cluster.agents[0]!, true);

  cluster.run(20 * SECOND);
  cluster.loseWriter();
  t.deepEqual([cluster.problems("service").length, cluster.problems("unrecovered")], [1, []]);
});
