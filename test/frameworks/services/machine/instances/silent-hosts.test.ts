import test from "ava";
import { ServiceNames } from "../../../../../src/frameworks/services/features/names/dns/service-names.ts";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { statusText } from "../../../../../src/cli/services/views.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { clientOf, send } from "../../api/in-process.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const SECOND = 1_000;
const MINUTE = 60_000;
const WEB = { constraints: [["hostname", "UNIQUE"]], healthChecks: [{ protocol: "TCP" }] };

/** Runs one instance on each of the first agents. The spare agents join afterwards. */
function running(instances: number, spare: number, fields: object = {}): SilentCluster {
  const cluster = new SilentCluster(instances);
  cluster.apply({ ...WEB, instances, ...fields });
  cluster.run(5 * SECOND);
  for (let i = 0; i < spare; i++) cluster.addAgent();
  return cluster;
}

/** Two instances, of which the one on agent0 has been replaced on agent2. */
function replaced(fields: object = {}): SilentCluster {
  const cluster = running(2, 1, fields);
  cluster.cutOff("agent0");
  cluster.run(15 * SECOND);
  return cluster;
}

const agents = (...numbers: number[]): string[] => numbers.map((number) => `agent${number}`);
const live = (cluster: SilentCluster): string[] =>
  cluster
    .liveTasks()
    .map(({ agent }) => agent.id)
    .sort();
const taskOn = (cluster: SilentCluster, id: string) => cluster.liveTasks().find(({ agent }) => agent.id === id)!;
const status = (cluster: SilentCluster): string => statusText({ ...cluster.service(), instances: cluster.instances(), versions: [] });
const stopping = (cluster: SilentCluster): string[] => cluster.instances().flatMap(({ host, stopReason }) => (stopReason ? [host] : []));

for (const [state, shown] of [
  ["silent", "host silent"],
  ["overdue", "agent overdue"],
] as const) {
  test(`an instance whose host is ${state} leaves discovery immediately, and is replaced after 5 s without being stopped`, (t) => {
    const cluster = running(2, 1);
    cluster.cutOff("agent0", state);
    t.deepEqual(cluster.listed(), agents(1));
    t.regex(status(cluster), new RegExp(`degraded, 1/2 ready, 1 unreachable.*a replacement starts after 5 s.*${shown} +agent0`, "s"));
    cluster.run(4_750);
    t.is(cluster.instances().length, 2);
    cluster.run(4 * SECOND);
    t.deepEqual([cluster.listed(), stopping(cluster), cluster.service().status], [agents(1, 2), [], "running"]);
  });
}

test("a short silence launches nothing, and leaves no record except in the history", (t) => {
  const cluster = running(2, 1);
  const stored = new Map(cluster.store);
  cluster.cutOff("agent0");
  cluster.run(4 * SECOND);
  cluster.reconnect("agent0");
  t.deepEqual(cluster.listed(), agents(0, 1));
  cluster.run(20 * SECOND);
  const states = cluster.machine.queries.events("/web").flatMap(({ state }) => state ?? []);
  t.deepEqual(states, ["degraded", "healthy"]);
  stored.set("history/web", cluster.store.get("history/web"));
  t.deepEqual([cluster.tasks.size, cluster.store], [2, stored]);
});

test("silent instances are listed for as long as no other is ready", (t) => {
  const cluster = running(2, 0);
  for (const id of agents(0, 1)) cluster.cutOff(id);
  cluster.run(20 * SECOND);
  t.deepEqual(cluster.listed(), agents(0, 1));
  t.regex(status(cluster), /0\/2 ready.*still in discovery/s);
  cluster.addAgent();
  cluster.run(5 * SECOND);
  t.deepEqual(cluster.listed(), agents(2));
  const published = new Map(cluster.events.flatMap((event) => (event.change === "readiness" ? [[event.instance.host, event.instance.isReady]] : [])));
  t.deepEqual(Object.fromEntries(published), { agent0: false, agent1: false, agent2: true });
});

test("DNS and Marathon's tasks and events follow a silent host, also without health checks", async (t) => {
  const cluster = running(2, 1, { healthChecks: [] });
  const listeners = new Set();
  const services = { queries: cluster.machine.queries, subscribe: (listener) => (listeners.add(listener), () => {}) };
  const ended = new AbortController();
  t.teardown(() => ended.abort());
  const context = { services, names: new ServiceNames(services), signal: ended.signal };
  const { body: stream } = await send(context, "GET /v2/events");
  await stream.next();
  const observe = async (change: () => void) => {
    cluster.events.length = 0;
    change();
    for (const event of cluster.events) for (const listener of listeners) listener(event);
    const { tasks } = await clientOf(context)("GET /v2/tasks");
    const event = JSON.parse((await stream.next()).value.split("data: ")[1]);
    const records = context.names.lookUp("web").instances.filter(({ isReady }) => isReady);
    return [tasks.find(({ host }) => host === "agent0").state, event.taskStatus, records.length];
  };
  t.deepEqual(await observe(() => cluster.cutOff("agent0")), ["TASK_UNREACHABLE", "TASK_UNREACHABLE", 1]);
  t.deepEqual(await observe(() => cluster.reconnect("agent0")), ["TASK_RUNNING", "TASK_RUNNING", 2]);
  cluster.cutOff("agent0");
  cluster.run(15 * SECOND);
  t.is(context.names.lookUp("web").instances.length, 2);
});

for (const [cause, fields] of Object.entries({
  "persistent volumes": { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } },
  "maximumOverCapacity is 0": { upgradeStrategy: { maximumOverCapacity: 0 } },
  "unreachableStrategy is disabled": { unreachableStrategy: "disabled" },
  inactiveAfterSeconds: { unreachableStrategy: { inactiveAfterSeconds: 1 } },
})) {
  test(`no early replacement starts, and the status gives the reason: ${cause}`, (t) => {
    const cluster = replaced(fields);
    t.deepEqual([cluster.listed(), cluster.instances().length], [agents(1), 2]);
    t.regex(status(cluster), new RegExp(`no replacement starts.*${cause}`));
  });
}

test("a change of the strategy applies to a host that is already silent", (t) => {
  const cluster = running(1, 0, { unreachableStrategy: "disabled" });
  cluster.cutOff("agent0");
  cluster.run(15 * SECOND);
  cluster.apply({ ...WEB, unreachableStrategy: { inactiveAfterSeconds: 0, expungeAfterSeconds: 0 } });
  cluster.run(0);
  t.like(cluster.instances(), [{ host: "agent0" }, { phase: "waiting" }]);
  cluster.apply({ ...WEB, unreachableStrategy: "disabled" }, { force: true });
  cluster.addAgent();
  cluster.run(5 * SECOND);
  t.deepEqual([live(cluster), stopping(cluster)], [agents(0), []]);
});

test("the returned instance is listed again, and stops gracefully when its host has been stable for 30 s", (t) => {
  const cluster = replaced();
  cluster.reconnect("agent0");
  cluster.run(29 * SECOND);
  t.deepEqual(cluster.listed(), agents(0, 1, 2));
  t.like(cluster.service().notices, [{ code: "surplus" }]);
  cluster.run(2 * SECOND);
  t.deepEqual([cluster.listed(), live(cluster)], [agents(1, 2), agents(0, 1, 2)]);
  cluster.run(2 * SECOND);
  t.deepEqual([live(cluster), cluster.service().notices], [agents(1, 2), []]);
});

test("the surplus stays while another index is not ready", (t) => {
  const cluster = replaced();
  cluster.report(taskOn(cluster, "agent1"), { healthy: false });
  cluster.reconnect("agent0");
  cluster.run(6 * MINUTE);
  t.deepEqual(cluster.listed(), agents(0, 2));
  cluster.report(taskOn(cluster, "agent1"), { healthy: true });
  cluster.run(0);
  t.deepEqual(cluster.listed(), agents(1, 2));
});

test("after five minutes the surplus makes room for an index that has none", (t) => {
  const cluster = replaced();
  cluster.markGone(cluster.agent("agent1"));
  cluster.reconnect("agent0");
  const indexes = () => new Set(cluster.machine.queries.readyInstances("/web").map(({ index }) => index)).size;
  cluster.run(5 * MINUTE - SECOND);
  t.deepEqual([cluster.listed(), indexes()], [agents(0, 2), 1]);
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.listed(), indexes()], [agents(0, 2), 2]);
});

test("a replacement that is not ready is the one that stops", (t) => {
  const cluster = replaced();
  cluster.report(taskOn(cluster, "agent2"), { healthy: false });
  cluster.reconnect("agent0");
  cluster.run(35 * SECOND);
  t.deepEqual([live(cluster), cluster.tasks.size], [agents(0, 1), 3]);
});

test("a replacement that found no room is dropped, even if the host is offered before its return is reported", (t) => {
  const cluster = running(2, 0);
  cluster.cutOff("agent0");
  cluster.run(15 * SECOND);
  t.like(cluster.service().waiting, [{ code: "offers" }]);
  cluster.setReachable(cluster.agent("agent0"), true);
  cluster.run(5 * SECOND);
  cluster.reconnect("agent0");
  t.deepEqual([cluster.listed(), cluster.instances().length, cluster.tasks.size], [agents(0, 1), 2, 2]);
});

test("two links that flap in turn cause one launch", (t) => {
  const cluster = replaced();
  cluster.addAgent();
  cluster.reconnect("agent0");
  for (const id of agents(0, 0, 2, 0, 2, 2, 0)) {
    cluster.run(5 * SECOND);
    cluster.cutOff(id);
    cluster.run(15 * SECOND);
    t.is(cluster.listed().length, 2);
    cluster.reconnect(id);
  }
  cluster.run(35 * SECOND);
  t.deepEqual([cluster.tasks.size, live(cluster).length], [3, 2]);
});

test("a replacement whose host goes silent while it is staging is replaced too, up to three times", (t) => {
  const cluster = running(1, 5);
  for (let lost = 1; lost <= 4; lost++) {
    t.like(cluster.instances().at(-1), { phase: lost === 1 ? "running" : "staging" });
    cluster.cutOff(cluster.instances().at(-1).host);
    for (let tick = 0; tick < 80 && cluster.tasks.size === lost; tick++) cluster.run(250);
  }
  t.is(cluster.instances().length, 4);
  t.regex(status(cluster), /no further replacement starts/);
  for (const { host } of cluster.instances()) cluster.reconnect(host);
  cluster.run(40 * SECOND);
  t.deepEqual([cluster.tasks.size, live(cluster).length, cluster.listed().length], [4, 1, 1]);
});

test("a host that has rebooted does not cost the replacement, even if that is not ready", (t) => {
  const cluster = replaced();
  cluster.report(taskOn(cluster, "agent2"), { healthy: false });
  cluster.reconnect("agent0");
  cluster.run(SECOND);
  cluster.report(taskOn(cluster, "agent0"), { state: TaskState.TASK_GONE });
  cluster.run(40 * SECOND);
  t.deepEqual([live(cluster), cluster.tasks.size], [agents(1, 2), 3]);
});

for (const isReplaced of [true, false]) {
  test(`an instance that ends with a reboot counts as a restart only if it had no replacement (${isReplaced})`, (t) => {
    const cluster = running(2, isReplaced ? 1 : 0);
    cluster.cutOff("agent0");
    cluster.run(15 * SECOND);
    const task = taskOn(cluster, "agent0");
    cluster.reconnect("agent0");
    cluster.report(task, { state: TaskState.TASK_GONE });
    cluster.run(3 * SECOND);
    const restarts = cluster.instances().reduce((sum, each) => sum + each.restarts, 0);
    t.deepEqual([cluster.listed().length, restarts, cluster.service().lastFailure?.taskId], isReplaced ? [2, 0, undefined] : [2, 1, task.id]);
  });
}

test("an unreachable instance that returns for a moment after a reboot does not cost its replacement", (t) => {
  const cluster = running(1, 1, { unreachableStrategy: { inactiveAfterSeconds: 5, expungeAfterSeconds: 60 } });
  cluster.declareUnreachable("agent0");
  cluster.run(10 * SECOND);
  cluster.reconnect("agent0");
  cluster.report(taskOn(cluster, "agent0"), { state: TaskState.TASK_GONE });
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.listed(), cluster.tasks.size], [agents(1), 2]);
});

for (const expungeAfterSeconds of [0, 600]) {
  test(`an instance is not replaced again when it becomes unreachable, with expungeAfterSeconds ${expungeAfterSeconds}`, (t) => {
    const cluster = replaced({ unreachableStrategy: { inactiveAfterSeconds: 0, expungeAfterSeconds } });
    cluster.addAgent();
    cluster.declareUnreachable("agent0");
    cluster.run(5 * SECOND);
    t.deepEqual([cluster.listed(), cluster.store.has("silent/agent0")], [agents(1, 2), false]);
    cluster.reconnect("agent0");
    cluster.run(35 * SECOND);
    t.deepEqual([live(cluster), cluster.tasks.size], [agents(1, 2), 3]);
  });
}

test("a takeover at any step neither lists the silent instance, nor replaces it twice, nor stops its replacement", (t) => {
  for (let effects = 0; effects < 10; effects++) {
    const cluster = running(2, 2);
    cluster.cutOff("agent0");
    cluster.crashAfter(effects);
    for (let second = 0; second < 50; second++) {
      if (second === 15) cluster.takeOver();
      cluster.run(SECOND);
      t.false(cluster.listed().includes("agent0"));
      cluster.sendList();
    }
    t.deepEqual([cluster.listed().length, cluster.tasks.size, stopping(cluster)], [2, 3, []]);
  }
});

test("under a new leader a host stays silent, but its instance is replaced only when that leader confirms it", (t) => {
  const cluster = running(2, 1);
  cluster.cutOff("agent0");
  cluster.failOver();
  cluster.sendList("unconfirmed");
  cluster.run(20 * SECOND);
  t.deepEqual([cluster.listed(), cluster.tasks.size], [agents(1), 2]);
  cluster.sendList();
  cluster.run(5 * SECOND);
  t.deepEqual(cluster.listed(), agents(1, 2));
});

test("the surplus stays while the replacement's host is unconfirmed under a new leader", (t) => {
  const cluster = replaced();
  cluster.reconnect("agent0");
  cluster.failOver();
  cluster.send([{ agentId: "agent2", state: "unconfirmed", seconds: 0 }], true);
  cluster.run(40 * SECOND);
  t.deepEqual(cluster.listed(), agents(0, 1, 2));
  cluster.reconnect("agent2");
  cluster.run(SECOND);
  t.deepEqual(cluster.listed(), agents(1, 2));
});

test("under a leader that does not report hosts, silence ends and the replacement is kept", (t) => {
  const cluster = replaced();
  cluster.setReachable(cluster.agent("agent0"), true);
  cluster.failOver();
  cluster.run(10 * SECOND);
  t.deepEqual(cluster.listed(), agents(0, 1, 2));
  cluster.run(35 * SECOND);
  t.deepEqual(live(cluster), agents(1, 2));
});

for (const silentMs of [0, 15 * SECOND]) {
  for (const [name, change, count] of [
    ["an update", (cluster) => cluster.apply({ ...WEB, instances: 2, cmd: "serve 2" }), 2],
    ["scaling down", (cluster) => cluster.apply({ ...WEB, instances: 1 }), 1],
    ["scaling to 0", (cluster) => cluster.apply({ ...WEB, instances: 0 }), 0],
    ["a removal", (cluster) => cluster.command((state) => commands.remove(state, "/web", {})), 0],
  ]) {
    test(`${name} after ${silentMs} ms of silence finishes without the host`, (t) => {
      const cluster = running(2, 1);
      cluster.cutOff("agent0");
      cluster.run(silentMs);
      change(cluster);
      cluster.run(40 * SECOND);
      t.deepEqual([cluster.machine.queries.deployments(), live(cluster).length], [[], count + 1]);
      cluster.reconnect("agent0");
      if (name === "an update") t.deepEqual(cluster.listed(), agents(1, 2));
      cluster.run(35 * SECOND);
      t.deepEqual([live(cluster).length, live(cluster).includes("agent0")], [count, false]);
    });
  }
}

test("a safe drain does not count an instance on a silent host as capacity", (t) => {
  const cluster = running(2, 0, { upgradeStrategy: { minimumHealthCapacity: 0.5 } });
  cluster.cutOff("agent0");
  cluster.drain(cluster.agent("agent1"), "safe", SECOND);
  cluster.run(20 * SECOND);
  t.deepEqual(cluster.listed(), agents(1));
  cluster.reconnect("agent0");
  cluster.run(5 * SECOND);
  t.deepEqual(live(cluster), agents(0));
});

for (const [name, change] of Object.entries({
  "a safe drain": (cluster) => cluster.drain(cluster.agent("agent0"), "safe", SECOND),
  "an update": (cluster) => cluster.command((state) => commands.restart(state, "/web", {})),
})) {
  test(`${name} that begins during silence leaves the minimum capacity for the host's return`, (t) => {
    const cluster = new SilentCluster(1);
    cluster.apply({ instances: 3, upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 } });
    cluster.run(5 * SECOND);
    cluster.cutOff("agent0");
    change(cluster);
    cluster.run(5 * SECOND);
    t.deepEqual(stopping(cluster), []);
    cluster.reconnect("agent0");
    t.is(cluster.service().counts.ready, 2);
  });
}

test("with a full store, silence writes nothing, and the replacement waits", (t) => {
  const cluster = running(2, 1);
  const stored = new Map(cluster.store);
  cluster.machine.isStoreFull = true;
  cluster.cutOff("agent0");
  cluster.run(15 * SECOND);
  t.deepEqual([cluster.listed(), cluster.store], [agents(1), stored]);
  t.regex(status(cluster), /store is full/);
  cluster.machine.isStoreFull = false;
  cluster.run(5 * SECOND);
  t.deepEqual(cluster.listed(), agents(1, 2));
});

test("replacements start at a bounded rate, which owners and then their services share equally", (t) => {
  const cluster = new SilentCluster(1, { replacementsPerSecond: 4 });
  const owners = { "/a": "alice", "/b": "alice", "/c": "bob" };
  for (const [id, principal] of Object.entries(owners)) cluster.apply({ id, instances: 4 }, { owner: { principal } });
  cluster.run(5 * SECOND);
  cluster.cutOff("agent0");
  cluster.run(4_750);
  for (const expected of [
    [1, 1, 2],
    [2, 2, 4],
    [4, 4, 4],
  ]) {
    cluster.run(SECOND);
    t.deepEqual(
      Object.keys(owners).map((id) => cluster.instances(id).length - 4),
      expected,
    );
  }
});

test("an update keeps the only instance on a silent host that is being drained, because its replacement is not ready", (t) => {
  const cluster = running(1, 1);
  cluster.drain(cluster.agent("agent0"), "safe", SECOND);
  cluster.cutOff("agent0");
  t.deepEqual([cluster.instances().length, cluster.listed()], [2, agents(0)]);
  cluster.command((state) => commands.restart(state, "/web", {}));
  t.false(stopping(cluster).includes("agent0"));
  t.deepEqual(cluster.listed(), agents(0));
});
