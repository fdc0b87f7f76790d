import test from "ava";
import { agentSnapshot } from "../../../../../src/frameworks/common/waiting/snapshot.ts";
import { scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { SeenRoom } from "../../../../../src/frameworks/services/machine/tasks/full-homes.ts";
import { fullHomeAdvice } from "../../../../../src/frameworks/services/machine/views/home-views.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { updateQuotaRequest } from "../../../../../src/sdk/operator/quota.ts";
import { DATABASE, HomeCluster, LOGGER, MINUTE, mounting } from "./home-cluster.ts";

const SMALL = Array(3).fill({ resources: "cpus:2;mem:1024;disk:1000;ports:[31000-31100]" });
const PORT = { requirePorts: true, portDefinitions: [{ port: 31005 }] };
const STOP_FIRST = { upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 } };
const LARGER = { ...LOGGER, ...STOP_FIRST, cpus: 1.5 };

function scaleTo(cluster: HomeCluster, instances: number, id: string = "/web"): void {
  cluster.command((state) => scale(state, id, instances, {}));
}

/** Suspends /web, and gives its room to a service that cannot give way. */
function crowdedOut(fields: object, filler: object = { cpus: 1.8 }, agents = SMALL): HomeCluster {
  const cluster = HomeCluster.running({ cpus: 0.5, ...fields }, agents);
  scaleTo(cluster, 0);
  cluster.run(MINUTE);
  cluster.deploy({ id: "filler", constraints: [["hostname", "IS", cluster.home.hostname]], ...filler });
  return cluster;
}

/** Passes time, in which the framework reads the agents as followHomes does. */
function runWithReports(cluster: HomeCluster, ms: number): void {
  for (let passed = 0; passed < ms; passed += 2_000) {
    const { agents } = cluster.scenario.operator({ $case: "listAgents", value: {} }, { principal: "" }).response.answer.value;
    const reported = { at: cluster.now, agents: new Map(agents.map((view) => [view.id, agentSnapshot(view)])) };
    cluster.command((state) => (state.of(SeenRoom).reported = reported));
    cluster.run(2_000);
  }
}

for (const [name, fields, filler] of [
  ["a writer of logs", LOGGER],
  ["a database that may be replaced", { ...DATABASE, hostPathPolicy: "replace" }],
  ["a writer whose port is taken", { ...LOGGER, ...PORT }, PORT],
]) {
  test(`I92: ${name} starts elsewhere once its host has lacked room for 30 s, and the move is reported`, (t) => {
    const cluster = crowdedOut(fields, filler);
    scaleTo(cluster, 1);
    cluster.run(29_000);
    t.false(cluster.hasStrayed());
    cluster.run(12_000);
    t.deepEqual([cluster.places(), cluster.places("/filler")], [["away"], ["home"]]);
    t.regex(cluster.notice("host_path_left"), /stayed behind on agent2/);
    t.true(cluster.machine.queries.events("/web").some(({ message }) => message.includes("stayed behind")));
    t.is(serviceProblems(cluster.service(), cluster.now).length, "hostPathPolicy" in fields ? 0 : 1);
  });
}

test("I90: an instance that waits for its host, or needs sole use of its directory, does not leave a full host", (t) => {
  for (const fields of [DATABASE, { ...LOGGER, hostPathPolicy: "wait" }, { ...DATABASE, instances: 2 }]) {
    const cluster = crowdedOut(fields);
    scaleTo(cluster, fields.instances ?? 1);
    runWithReports(cluster, 2 * MINUTE);
    t.false(cluster.hasStrayed());
  }
});

test("I92: a host that is too full to be offered lacks room", (t) => {
  const cluster = crowdedOut(LOGGER, { cpus: 2, mem: 1024 });
  scaleTo(cluster, 1);
  runWithReports(cluster, 28_000);
  t.false(cluster.hasStrayed());
  runWithReports(cluster, 20_000);
  t.deepEqual(cluster.places(), ["away"]);
});

test("I90: a host with room that is not offered keeps its instance", (t) => {
  const cluster = crowdedOut(LOGGER, { cpus: 0.1 });
  const { machine } = cluster;
  const handle = machine.handle.bind(machine);
  const isElsewhere = ({ hostname }) => hostname !== cluster.home.hostname;
  machine.handle = (event, now) => handle(event.type === "offers" ? { ...event, offers: event.offers.filter(isElsewhere) } : event, now);
  scaleTo(cluster, 1);
  runWithReports(cluster, 50_000);
  t.deepEqual(cluster.places(), []);
  cluster.takeOver();
  cluster.run(10_000);
  t.deepEqual([cluster.places(), cluster.hasStrayed()], [["home"], false]);
});

test("I90: a failover of the masters or of the framework begins the 30 s again", (t) => {
  for (const fail of ["failOver", "takeOver"]) {
    const cluster = crowdedOut(LOGGER);
    scaleTo(cluster, 1);
    cluster.run(26_000);
    cluster[fail]();
    cluster.run(28_000);
    t.false(cluster.hasStrayed(), fail);
    cluster.run(20_000);
    t.deepEqual(cluster.places(), ["away"], fail);
  }
});

test("I90: an instance that has found no other host returns to its own", (t) => {
  const cluster = crowdedOut(LOGGER);
  cluster.deploy({ id: "rest", cpus: 1.8, instances: 2 });
  scaleTo(cluster, 1);
  cluster.run(2 * MINUTE);
  scaleTo(cluster, 0, "/filler");
  cluster.run(MINUTE);
  t.deepEqual([cluster.places(), cluster.hasStrayed()], [["home"], false]);
});

test("I90: a quota is no lack of room on the host", (t) => {
  const cluster = crowdedOut({ ...LOGGER, role: "web" }, { cpus: 0.1 });
  const limit = (cpus: number) => cluster.operator("updateQuota", updateQuotaRequest("web", { limits: { cpus } }, false));
  limit(0.2);
  scaleTo(cluster, 1);
  runWithReports(cluster, MINUTE);
  t.regex(cluster.service().waiting[0].message, /^waiting for \/srv\/logs on agent2/);
  limit(2);
  runWithReports(cluster, 10_000);
  t.deepEqual([cluster.places(), cluster.hasStrayed()], [["home"], false]);
});

test("I92: the masters preempt a batch task on another host for an instance whose own is full", (t) => {
  const cluster = crowdedOut(LOGGER);
  cluster.deploy({ id: "batch", cpus: 1.8, instances: 2, priority: "batch" });
  const before = cluster.tasks.size;
  scaleTo(cluster, 1);
  cluster.run(90_000);
  t.deepEqual([cluster.places(), cluster.places("/batch"), cluster.tasks.size - before], [["away"], ["away"], 1]);
});

/** Updates /web to a version that does not fit beside a service that cannot give way. */
function outgrown(fields: object = {}, change: object = { cpus: 1.5 }, filler: object = { cpus: 1 }): HomeCluster {
  const cluster = HomeCluster.running({ ...LOGGER, ...STOP_FIRST, ...fields }, SMALL);
  cluster.deploy({ id: "filler", constraints: [["hostname", "IS", cluster.home.hostname]], ...filler });
  cluster.deploy({ ...LOGGER, ...STOP_FIRST, ...fields, ...change });
  return cluster;
}

for (const [lack, change, filler] of [
  ["room", { cpus: 1.5 }],
  ["its port", PORT, PORT],
]) {
  test(`I90: an instance that its update has stopped waits for ${lack} on its host, also through failovers and another update`, (t) => {
    const cluster = outgrown({}, change, filler);
    for (const disturb of [
      () => cluster.takeOver(),
      () => cluster.failOver(),
      () => cluster.deploy({ ...LOGGER, ...STOP_FIRST, ...change, cmd: "other" }),
    ]) {
      disturb();
      runWithReports(cluster, MINUTE);
      t.deepEqual([cluster.places(), cluster.hasStrayed()], [[], false]);
    }
    t.regex(cluster.service().waiting[0].message, /^waiting for \/srv\/logs on agent2/);
    scaleTo(cluster, 0, "/filler");
    cluster.run(MINUTE);
    t.deepEqual([cluster.places(), cluster.service().status], [["home"], "running"]);
  });
}

test("an update that waits for room on its host names the ways out", (t) => {
  const cluster = outgrown();
  runWithReports(cluster, MINUTE);
  const advice = cluster.command((state) => fullHomeAdvice(state, state.services.get("/web").homes.get(0)));
  t.regex(advice, /mesarch service rollback \/web\. .* mesarch data release \/web 0\. .* hostPathPolicy: replace\.$/);
});

test("I92: an instance that its update has stopped leaves a full host with `replace`, on request, or for any other reason", (t) => {
  t.deepEqual(outgrown({ hostPathPolicy: "replace" }).places(), ["away"]);
  const reasons = {
    policy: (cluster) => cluster.deploy({ ...LARGER, hostPathPolicy: "replace" }),
    release: (cluster) => cluster.release(),
    drain: (cluster) => cluster.setActive(cluster.home, false),
    constraint: (cluster) => cluster.deploy({ ...LARGER, constraints: [["hostname", "IS", "agent0"]] }),
    scaling: (cluster) => [0, 1].forEach((count) => cluster.deploy({ ...LARGER, instances: count })),
  };
  for (const [name, act] of Object.entries(reasons)) {
    const cluster = outgrown();
    act(cluster);
    cluster.run(MINUTE);
    t.deepEqual(cluster.places(), ["away"], name);
  }
});

test("I92: a finished update does not keep an instance that later finds its host full", (t) => {
  for (const change of [STOP_FIRST, {}, { ...STOP_FIRST, ...mounting("/srv/logs:/logs:ro") }]) {
    const cluster = HomeCluster.running(LOGGER, SMALL);
    cluster.deploy({ ...LOGGER, ...change, cpus: 0.5, cmd: "new" });
    cluster.apply({ id: "filler", cpus: 1.8, constraints: [["hostname", "IS", cluster.home.hostname]] });
    // The backoff outlasts the time for which its room is kept.
    for (let i = 0; i < 20 && cluster.places("/filler").length === 0; i++) {
      for (const task of cluster.liveTasks("/web")) cluster.report(task, { state: TaskState.TASK_FAILED });
      cluster.run(8_000);
    }
    cluster.run(5 * MINUTE);
    t.deepEqual(cluster.places(), ["away"]);
  }
});

test("I90: the earlier version waits for its host if the smaller one has crashed there, and its room is taken", (t) => {
  const cluster = HomeCluster.running({ ...LARGER, autoRollback: true }, SMALL);
  cluster.apply({ id: "filler", cpus: 1, constraints: [["hostname", "IS", cluster.home.hostname]] });
  cluster.deploy({ ...LARGER, autoRollback: true, cpus: 0.1, cmd: "crash" });
  runWithReports(cluster, 5 * MINUTE);
  t.deepEqual([cluster.places("/filler"), cluster.hasStrayed()], [["home"], false]);
  scaleTo(cluster, 0, "/filler");
  cluster.run(5 * MINUTE);
  t.deepEqual(cluster.places(), ["home"]);
});

test("I92: a command and a release step leave a full host only if the instance is not there", (t) => {
  const suspended = crowdedOut(LOGGER);
  t.is(suspended.awaitCommand(suspended.startCommand(), 45)?.hostname, "agent0");
  suspended.deploy({ ...LOGGER, cpus: 0.5, instances: 1, releaseStep: "exit 0" });
  suspended.run(MINUTE);
  t.deepEqual(suspended.places(), ["away"]);

  const running = HomeCluster.running({ ...LOGGER, cpus: 1.5 }, SMALL);
  t.is(running.awaitCommand(running.startCommand(), 45), undefined);
});

test("I92: an instance whose host is full starts on a host that is cut off, if no other has room", (t) => {
  const cluster = crowdedOut({ ...LOGGER, networks: [{ name: "cluster" }] }, undefined, SMALL.slice(1));
  cluster.setCutOff(cluster.agents[0]!);
  scaleTo(cluster, 1);
  cluster.run(MINUTE);
  t.deepEqual(cluster.places(), ["away"]);
});
