import assert from "node:assert/strict";
import test from "ava";
import { fromMilliseconds } from "../../../../../src/core/model/duration.ts";
import { remove, rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { defaultSettings } from "../../../../../src/frameworks/services/machine/settings.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const MINUTE = 60_000;
const EDGE = { attributes: { kind: "edge" } };

/** Fails as soon as a host has two instances. */
class Cluster extends SilentCluster {
  override onLaunch(task): void {
    if (task.env["MARATHON_APP_ID"] === "/logs" && this.service("/logs").app.everyHost) {
      assert(!this.liveTasks("/logs").some(({ agent }) => agent === task.agent), `${task.agent.id} has two instances`);
    }
    super.onLaunch(task);
  }

  get logs() {
    return this.service("/logs");
  }

  define(fields = {}) {
    return this.apply({ id: "logs", everyHost: true, cmd: "1", minReadySeconds: 1, ...fields }, { force: true });
  }

  /** Returns the command that each agent runs after that time, or "-". */
  after(ms = MINUTE): string {
    this.run(ms);
    return this.agents.map((each) => this.liveTasks("/logs").find(({ agent }) => agent === each)?.info.command.value ?? "-").join("");
  }
}

function running(agents: any = 3, fields = {}): Cluster {
  const cluster = new Cluster(agents);
  cluster.define(fields);
  cluster.run(10_000);
  return cluster;
}

test("10.12 it follows the agents that meet its constraints as they join and leave", (t) => {
  const fields = { constraints: [["kind", "IS", "edge"]] };
  const cluster = running([EDGE, {}, EDGE], fields);
  t.is(cluster.after(0), "1-1");
  cluster.addAgent(EDGE);
  cluster.addAgent();
  t.is(cluster.after(5_000), "1-11-");
  cluster.markGone(cluster.agents[0]);
  t.is(cluster.after(5_000), "--11-");
  t.like(cluster.logs, { status: "running", desired: 2, health: { state: "healthy" } });
  t.like(cluster.define(fields).changes, [{ action: "none" }]);
});

test("10.12 a list of several events selects every agent, and failovers restart nothing", (t) => {
  const cluster = running(130);
  cluster.failOver();
  cluster.run(2_000);
  cluster.takeOver();
  t.is(cluster.after(5_000), "1".repeat(130));
  t.is(cluster.tasks.size, 130);
  t.is(new Set(cluster.instances("/logs").map(({ index }) => index)).size, 130);
});

test("an update takes a tenth of the hosts at a time, wherever a takeover interrupts it", (t) => {
  const cluster = running(20);
  let fewest = 20;
  cluster.onStep = () => (fewest = Math.min(fewest, cluster.liveTasks().filter(({ killedAt }) => killedAt === undefined).length));
  cluster.define({ cmd: "2" });
  for (let effects = 0; effects < 15; effects++) {
    cluster.crashAfter(effects);
    cluster.run(5_000);
  }
  t.is(cluster.after(2 * MINUTE), "2".repeat(20));
  t.is(fewest, 18);
  t.is(cluster.logs.status, "running");
});

for (const [fault, fields] of Object.entries({ crashes: { cmd: "crash" }, "does not fit": { cmd: "2", cpus: 100 } })) {
  test(`a version that ${fault} takes only one host, and can be rolled back`, (t) => {
    const cluster = running();
    cluster.define(fields);
    cluster.run(MINUTE);
    cluster.takeOver();
    cluster.crash(cluster.liveTasks().find(({ info }) => info.command.value === "1"));
    t.regex(cluster.after(), /^(-|crash)11$/);
    cluster.command((state) => rollback(state, "/logs", undefined, { force: true }));
    t.is(cluster.after(), "111");
    t.is(cluster.logs.status, "running");
  });
}

test("a rollout that misses its deadline rolls back if asked", (t) => {
  const cluster = running();
  cluster.define({ cmd: "crash", progressDeadlineSeconds: 20, autoRollback: true });
  t.is(cluster.after(2 * MINUTE), "111");
  t.like(cluster.logs, { status: "running", app: { cmd: "1" } });
});

test("a failed release step changes no host, and a new host gets the old version", (t) => {
  const cluster = running();
  cluster.define({ cmd: "2", releaseStep: { cmd: "crash" } });
  cluster.onLaunch = SilentCluster.prototype.onLaunch;
  cluster.run(10_000);
  cluster.addAgent();
  t.is(cluster.after(), "1111");
});

test("a full host is named, holds up no rollout, and gets its instance when there is room", (t) => {
  const cluster = new Cluster(3);
  cluster.apply({ cpus: 8, mem: 8192, constraints: [["hostname", "IS", "agent0"]] });
  cluster.run(5_000);
  cluster.define();
  t.is(cluster.after(), "-11");
  cluster.define({ cmd: "2" });
  t.is(cluster.after(), "-22");
  t.like(cluster.logs, { status: "degraded", desired: 3 });
  t.regex(cluster.logs.health.reason, /agent0/);
  cluster.command((state) => remove(state, "/web", {}));
  t.is(cluster.after(), "222");
});

test("batch tasks make room for it on a full host", (t) => {
  const cluster = new Cluster(2);
  cluster.apply({ cpus: 4, mem: 4096, instances: 4, priority: "batch" });
  cluster.run(10_000);
  cluster.define();
  t.is(cluster.after(2 * MINUTE), "11");
});

test("waiting services take neither its room on a new host nor the room that an update frees", (t) => {
  const cluster = running(2, { cpus: 1 });
  cluster.apply({ cpus: 1, instances: 30 });
  cluster.run(MINUTE);
  cluster.addAgent();
  t.is(cluster.after(), "111");
  cluster.define({ cmd: "2", cpus: 1 });
  t.is(cluster.after(), "222");
});

test("an instance outlasts the silence of its host, which is updated when it returns", (t) => {
  const cluster = running();
  cluster.cutOff("agent0");
  cluster.run(MINUTE);
  t.deepEqual(cluster.listed("/logs"), ["agent1", "agent2"]);
  cluster.declareUnreachable("agent0");
  cluster.run(MINUTE);
  t.like(cluster.logs, { status: "running", desired: 2 });
  cluster.reconnect("agent0");
  t.is(cluster.after(), "111");
  t.is(cluster.tasks.size, 3);
  cluster.cutOff("agent0");
  cluster.define({ cmd: "2" });
  t.is(cluster.after(), "122");
  t.is(cluster.logs.deploymentId, undefined);
  cluster.reconnect("agent0");
  t.is(cluster.after(), "222");
});

test("a version that takes its host down reaches no other host", (t) => {
  const cluster = running();
  cluster.define({ cmd: "2", minReadySeconds: 30 });
  t.is(cluster.after(10_000), "211");
  cluster.cutOff("agent0");
  cluster.declareUnreachable("agent0");
  t.is(cluster.after(), "211");
  t.regex(cluster.logs.health.reason, /lost after it got the new version/);
  cluster.markGone(cluster.agents[0]);
  t.is(cluster.after(2 * MINUTE), "-22");
});

for (const [mode, deadlineMs] of [
  ["safe", 0],
  ["deadline", 0],
  ["deadline", 60 * MINUTE],
] as const) {
  test(`17.9 it stops last in a drain (${mode}, ${deadlineMs} ms), and returns afterwards`, (t) => {
    const cluster = running(1);
    cluster.apply({});
    cluster.run(5_000);
    cluster.addAgent();
    const [logs, web] = cluster.liveTasks();
    // The other task is slow to end.
    cluster.onKill = (task) => task === web || Cluster.prototype.onKill.call(cluster, task);
    cluster.drain(cluster.agents[0], mode, deadlineMs);
    cluster.run(10_000);
    cluster.failOver();
    cluster.run(MINUTE);
    t.deepEqual([web.killedAt > 0, logs.killedAt], [true, undefined]);
    cluster.crash(web);
    t.is(cluster.after(10_000), "-1");
    t.true(cluster.scenario.tables.agents.get("agent0").drain.drained);
    t.like(cluster.logs, { status: "running", desired: 1, lastFailure: undefined });
    cluster.operator("setAgentActive", { agentId: "agent0", active: true });
    t.is(cluster.after(10_000), "11");
  });
}

test("it runs during a maintenance window, and stays on a deactivated agent", (t) => {
  const cluster = running();
  cluster.scheduleMaintenance(cluster.agents[0], { start: fromMilliseconds(cluster.now) });
  cluster.operator("setAgentActive", { agentId: "agent1", active: false });
  cluster.run(1_000);
  cluster.define({ cmd: "2" });
  t.is(cluster.after(), "212");
  t.is(cluster.responses.get("agent0"), "acceptInverseOffers");
});

test("constraints that match no agent stop nothing", (t) => {
  const cluster = running([EDGE, {}]);
  cluster.define({ cmd: "2", constraints: [["kind", "IS", "egde"]] });
  t.is(cluster.after(), "11");
  t.regex(cluster.logs.health.reason, /no .*agent/);
  cluster.define({ cmd: "2", constraints: [["kind", "IS", "edge"]] });
  t.is(cluster.after(), "2-");
});

test("it can be suspended, converted in both directions, and removed without leftovers", (t) => {
  const cluster = running();
  t.throws(() => cluster.command((state) => scale(state, "/logs", 3, {})), { message: /has everyHost/ });
  cluster.command((state) => scale(state, "/logs", 0, {}));
  t.is(cluster.after(), "---");
  t.is(cluster.logs.status, "suspended");
  cluster.command((state) => scale(state, "/logs", 1, {}));
  t.is(cluster.after(), "111");
  cluster.define({ cmd: "2", everyHost: false, instances: 5 });
  cluster.run(MINUTE);
  t.is(cluster.liveTasks().length, 5);
  cluster.command((state) => rollback(state, "/logs", undefined, {}));
  t.is(cluster.after(), "111");
  cluster.command((state) => remove(state, "/logs", {}));
  t.is(cluster.after(), "---");
  t.deepEqual([...cluster.store.keys()], []);
});

test("its hosts count toward the limit of instances", (t) => {
  const cluster = new Cluster(4, { capacity: { ...defaultSettings.capacity, instances: 3, everyHost: 1 } });
  cluster.define();
  t.is(cluster.after(), "11--");
  t.regex(cluster.logs.notices[0].message, /at most 3 instances/);
  t.throws(() => cluster.define({ id: "other", instances: 0 }), { message: /at most 1 services with everyHost/ });
});

test("fields that contradict everyHost are refused", (t) => {
  const cluster = new Cluster(0);
  t.throws(() => cluster.define({ instances: 3 }), { message: /more than 1 with everyHost/ });
  t.throws(() => cluster.define({ constraints: [["rack", "GROUP_BY"]] }), { message: /rack:GROUP_BY cannot/ });
  t.throws(() => cluster.define({ container: { volumes: [{ containerPath: "data", persistent: { size: 1 } }] } }), { message: /persistent volumes/ });
  t.notThrows(() => cluster.define({ constraints: [["hostname", "UNIQUE"]] }));
});
