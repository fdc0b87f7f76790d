/** The tables of stable addresses, on the pure machine. */
import test from "ava";
import { parseTables } from "../../../../../src/agent/networks/names/tables.ts";
import { visibleNames } from "../../../../../src/agent/names/visible-names.ts";
import {
  type GroupTable,
  NAMES_OF_LABEL,
  STABLE_ADDRESSES_LABEL,
  type StableTarget,
  type TablesResponse,
} from "../../../../../src/core/model/network/group-table.ts";
import { labelOf } from "../../../../../src/core/model/labels.ts";
import { searchDomain } from "../../../../../src/frameworks/common/search-domain.ts";
import { oneOffAppOf } from "../../../../../src/frameworks/services/launch/one-off.ts";
import { kill, remove, restart } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { startOneOff } from "../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { stableAddressOf } from "../../../../../src/frameworks/services/features/names/machine/addresses.ts";
import { isAwaitingAgents, reportFollower, respondTo } from "../../../../../src/frameworks/services/features/names/machine/followers.ts";
import { membersChanged } from "../../../../../src/frameworks/services/features/names/machine/members.ts";
import { StableState } from "../../../../../src/frameworks/services/features/names/machine/stable-state.ts";
import { CheckInfo_Type, TaskState, type TaskStatus } from "../../../../../src/sdk/index.ts";
import { ContainerStatus } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import type { SimulatedTask } from "../../driver.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const MINUTE = 60_000;
const APP = {
  id: "/shop/app",
  stableAddresses: true,
  networks: [{ name: "cluster" }],
  healthChecks: [{ protocol: "COMMAND", command: { value: "true" }, maxConsecutiveFailures: 0 }],
};
const domainOf = (group: string, principal: string = ""): string => searchDomain(group, principal, "services.mesarch");
const as = (principal: string): object => ({ owner: { principal }, isAdmin: true });

/** Each task has an address of its own, and one agent follows the table of `/shop`. */
class Project extends SilentCluster {
  table: GroupTable = { names: [], targets: [] };
  updates = 0;
  /** The agent keeps polling, but cannot apply a table. */
  isStuck = false;
  /** How often a task was killed while it was a backend on the agent. */
  killedBackends = 0;
  #revision: string | undefined;

  static running(fields: object = {}): Project {
    const project = new Project(3, { term: { generation: 1, frameworkId: "services" } });
    project.apply({ ...APP, ...fields });
    project.run(MINUTE);
    return project;
  }

  override onStep = (): void => {
    if (!this.machine.isReconciled) return;
    const [update] = this.poll("a", domainOf("/shop"), this.#revision);
    if (update === undefined || this.isStuck) return;
    [this.table, this.#revision] = [update.table, update.revision];
    this.updates += 1;
  };

  poll(agent: string, domain: string, revision?: string): TablesResponse["tables"] {
    const json = this.machine.command(this.now, (state) => respondTo(state, reportFollower(state, agent, [{ domain, revision }])));
    return (JSON.parse(json) as TablesResponse).tables;
  }

  addressOf(task: SimulatedTask): string {
    return `10.8.0.${100 + [...this.tasks.values()].indexOf(task)}`;
  }

  liveAddresses(): string[] {
    return this.liveTasks().map((task) => this.addressOf(task));
  }

  lookUp(name: string): readonly string[] | undefined {
    return this.table.names.find((each) => each.name === name)?.addresses;
  }

  target(name: string = "app"): StableTarget {
    return this.table.targets.find(({ address }) => address === this.lookUp(name)?.[0])!;
  }

  override report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    const containerStatus = ContainerStatus.create({ networkInfos: [{ ipAddresses: [{ ipAddress: this.addressOf(task) }] }] });
    super.report(task, changes.state === TaskState.TASK_RUNNING ? { ...changes, containerStatus } : changes);
  }

  override onKill(task: SimulatedTask): void {
    if (this.table.targets.some(({ backends }) => backends.includes(this.addressOf(task)))) this.killedBackends += 1;
    super.onKill(task);
  }
}

/** Two ids in `/shop` with the same usual address, in ascending order. */
function collidingIds(): [string, string] {
  const seen = new Map<string, string>();
  for (let i = 1_000; ; i++) {
    const id = `/shop/s${i}`;
    const address = stableAddressOf({ id });
    if (seen.has(address)) return [seen.get(address)!, id];
    seen.set(address, id);
  }
}

test("22.2 short names lead to the stable address, and Docker's names to the instances", (t) => {
  const project = Project.running({ id: "/shop/my-db", instances: 2, aliases: ["my_db", "sql"] });
  project.apply({ ...APP, id: "/shop/idle", instances: 0, aliases: ["sql"] });
  const [db, idle] = ["/shop/my-db", "/shop/idle"].map((id) => project.service(id).stableAddress!);
  const byIndex = project.instances("/shop/my-db").map(({ addresses }) => addresses[0]);
  t.regex(db!, /^198\.1[89]\./);
  t.deepEqual([project.lookUp("my-db"), project.lookUp("my_db"), project.lookUp("sql")], [[db], [db], [db, idle].sort()]);
  t.deepEqual([project.lookUp("tasks.my_db"), project.target("my-db").backends], [project.liveAddresses(), project.liveAddresses()]);
  t.deepEqual([project.lookUp("shop-my-db-1"), project.lookUp("shop_my_db_2")], [[byIndex[0]], [byIndex[1]]]);
  t.deepEqual([project.lookUp("tasks.idle"), project.target("idle").backends], [[idle], []]);
});

test("22.2 a table has its tenant's services, and those that an admin has added to the tenant's group", (t) => {
  const project = new Project();
  const namesFor = (principal: string): string[] =>
    project.poll("b", domainOf("/shop", principal))[0]!.table.names.flatMap(({ name }) => (name.includes(".") ? [] : [name]));
  for (const owner of ["ann", "admin"]) project.apply({ id: `/shop/of-${owner}`, instances: 0 }, as(owner));
  project.apply({ id: "/other/db", instances: 0 }, as("ann"));
  t.deepEqual([namesFor("eve"), namesFor("ann")], [[], ["of-ann"]]);
  project.apply({ id: "/shop", groups: [] }, as("ann"));
  t.deepEqual(namesFor("ann"), ["of-ann", "of-admin"]);
  t.deepEqual(project.poll("b", "example.test")[0]!.table, { names: [], targets: [] });
});

test("an instance's label lists its own names, and a one-off command reaches the service under them", (t) => {
  const project = Project.running({ aliases: ["api"] });
  const { app, version } = project.service("/shop/app");
  const command = { cmd: "migrate", tty: false, timeLimitSeconds: 60 };
  project.command((state) => startOneOff(state, { ...command, app: oneOffAppOf(app, command), version }));
  project.apply({ id: "/shop/plain" });
  project.run(5_000);
  const labels = Object.fromEntries(project.liveTasks().map(({ info }) => [info.name, labelOf(info, STABLE_ADDRESSES_LABEL)]));
  t.deepEqual(labels, { "app.shop": "app,api", "app.shop (one-off command)": "", "plain.shop": undefined });
});

test("22.11 a service with dockerNames resolves the names of its network groups and its own links", (t) => {
  const project = new Project();
  const add = (name: string, networkGroups: string[], fields: object = {}): void =>
    void project.apply({ ...APP, id: `/shop/${name}`, instances: 0, dockerNames: true, networkGroups, ...fields });
  /** Returns the services to which each name leads. */
  const resolve = (client: string, ...names: string[]): string[] => {
    const [{ table }] = parseTables({ tables: project.poll("b", domainOf("/shop")) });
    const services = ["live", "test", "db", "open"].filter((name) => table.names.some((each) => each.name === name));
    const visible = new Map(visibleNames(table, `/shop/${client}`).map(({ name, addresses }) => [name, addresses]));
    return names.map((name) => services.filter((each) => visible.get(name)?.includes(project.service(`/shop/${each}`).stableAddress!)).join());
  };
  add("live", ["live"], { aliases: ["api", "constructor"] });
  add("a", ["live"]);
  t.is(project.poll("b", domainOf("/shop"))[0]!.table.scopes, undefined);

  add("test", ["test"], { aliases: ["api"] });
  add("db", ["live", "test"], { aliases: ["sql", "store"], aliasGroups: { sql: ["live"], store: [] } });
  add("open", ["own"], { allowFrom: ["test"] });
  add("b", ["test"], { links: { store: "db", test: "db", other: "live" } });
  add("both", ["live", "test"]);
  add("plain", ["own"], { dockerNames: false });
  const names = ["api", "live", "tasks.live", "constructor", "test", "db", "sql", "store", "open", "other"];
  t.deepEqual(resolve("a", ...names), ["live", "live", "live", "live", "", "db", "db", "", "", ""]);
  t.deepEqual(resolve("b", ...names), ["test", "", "", "", "db", "db", "", "db", "open", ""]);
  t.deepEqual(resolve("both", "api", "store"), ["live,test", ""]);
  t.deepEqual(resolve("plain", "api", "store"), ["live,test", "db"]);
  t.deepEqual(resolve("both", "api.live", "api.test", "sql.live", "sql.test", "store.live"), ["live", "test", "db", "", ""]);
  t.deepEqual(resolve("a", "db.live", "db.test"), ["db", ""]);
  add("open", ["/shop"]);
  add("c", ["/shop"]);
  t.deepEqual(resolve("c", "open", "open.shop_default"), ["open", "open"]);
  const isolated = { docker: { image: "a", parameters: [{ key: "network", value: "none" }] } };
  add("open", ["/shop"], { networks: [{ mode: "host" }], container: isolated });
  t.deepEqual(resolve("c", "open", "open.shop_default"), ["", ""]);
  add("a", ["test"]);
  t.deepEqual(resolve("a", "api", "sql"), ["test", ""]);
});

test("with dockerNames, an instance keeps a host name that leads to it through a crash, a restart and an update", (t) => {
  const fields = { instances: 2, dockerNames: true, aliases: ["api", "linked"], aliasGroups: { linked: [] } };
  const project = Project.running(fields);
  const crash = (): void => project.report(project.liveTasks()[0]!, { state: TaskState.TASK_FAILED });
  const update = (): unknown => project.apply({ ...APP, ...fields, env: { A: "1" } });
  for (const change of [crash, () => project.command((state) => restart(state, "/shop/app", {})), update]) {
    const before = project.tasks.size;
    change();
    project.run(MINUTE);
    t.true(project.tasks.size > before);
    t.deepEqual(
      project
        .liveTasks()
        .map(({ info }) => info.container!.hostname!)
        .sort(),
      ["shop-app-1", "shop-app-2"],
    );
    for (const task of project.liveTasks()) t.deepEqual(project.lookUp(task.info.container!.hostname!), [project.addressOf(task)]);
  }
  const { info } = project.liveTasks()[0]!;
  t.deepEqual([labelOf(info, NAMES_OF_LABEL), labelOf(info, STABLE_ADDRESSES_LABEL)], ["/shop/app", "app,api"]);
});

test("a host name is set only with dockerNames, fits into a DNS label, and replaces no chosen one", (t) => {
  const hostnameWith = (fields: object): string | undefined =>
    Project.running({ dockerNames: true, ...fields }).liveTasks()[0]!.info.container?.hostname;
  const withParameter = (key: string, value: string): object => ({ container: { docker: { image: "a", parameters: [{ key, value }] } } });
  const unnamed = [{ dockerNames: false }, { networks: [{ mode: "host" }] }, withParameter("hostname", "own"), withParameter("uts", "host")];
  t.deepEqual(unnamed.map(hostnameWith), [undefined, undefined, undefined, undefined]);
  t.is(hostnameWith({ id: `/shop/${"a".repeat(60)}` }), `${"a".repeat(60)}-1`);
});

test("22.1 the younger of two colliding services gets another address, and keeps it", (t) => {
  const [younger, older] = collidingIds();
  const project = new Project();
  const addressOf = (id: string): string | undefined => project.service(id).stableAddress;
  for (const id of [older, younger]) project.apply({ ...APP, id, instances: 0 });
  const before = [addressOf(older), addressOf(younger)];
  t.is(before[0], stableAddressOf({ id: older }));
  t.not(before[1], before[0]);

  // As an earlier release would have stored it.
  const { addressProbe: _probe, ...record } = JSON.parse(new TextDecoder().decode(project.store.get(`service${younger}`)));
  project.store.set(`service${younger}`, new TextEncoder().encode(JSON.stringify(record)));
  project.takeOver();
  t.deepEqual([addressOf(older), addressOf(younger)], before);

  project.command((state) => remove(state, older, { force: true }));
  project.run(MINUTE);
  t.is(project.table.targets.length, 1);
  project.takeOver();
  project.apply({ ...APP, id: older, instances: 0 });
  t.deepEqual([addressOf(older), addressOf(younger)], before);
});

test("22.3 instances that are not ready are backends only while none is ready", (t) => {
  const project = Project.running({ cmd: "sick", instances: 2 });
  const [first, second] = project.liveAddresses();
  t.like(project.target(), { backends: [first, second] });
  project.report(project.liveTasks()[1]!, { healthy: true });
  project.run(0);
  t.like(project.target(), { backends: [second], draining: [first] });
});

test("22.3 an instance on a silent host is a backend only while no other is ready", (t) => {
  const project = Project.running({ instances: 2, constraints: [["hostname", "UNIQUE"]] });
  const [first, second] = project.instances("/shop/app");
  project.cutOff(first!.agentId);
  t.deepEqual([project.target().backends, project.target().draining], [second!.addresses, first!.addresses]);
  project.cutOff(second!.agentId);
  t.deepEqual(project.target().backends, project.liveAddresses());
});

test("22.3 only the primary is a backend, and a former one keeps no connections", (t) => {
  const project = Project.running({ instances: 2, networks: undefined, primaryCheck: { path: "/primary" } });
  const answer = (statusCode: number): StableTarget => {
    project.report(project.liveTasks()[0]!, { checkStatus: { type: CheckInfo_Type.HTTP, http: { statusCode } } });
    project.run(0);
    return project.target();
  };
  t.deepEqual(project.target().backends, []);
  t.deepEqual(answer(200).backends, [project.instances("/shop/app")[0]!.hostAddress]);
  const { backends, draining } = answer(503);
  t.deepEqual([backends, draining], [[], []]);
});

test("22.5 a takeover sends no table again, and neither does a change in another group", (t) => {
  const project = Project.running({ instances: 3 });
  const { updates } = project;
  project.takeOver();
  project.apply({ ...APP, id: "/blog/app" });
  project.run(MINUTE);
  t.deepEqual([project.updates, project.target().backends.length], [updates, 3]);
});

test("22.6 an old instance is killed only after the agents have a table without it", (t) => {
  const project = Project.running();
  const [old] = project.liveTasks();
  project.isStuck = true;
  project.command((state) => restart(state, "/shop/app", {}));
  project.run(30_000);
  t.deepEqual([project.instances("/shop/app")[0]!.stopReason, old!.killedAt], ["updated", undefined]);
  project.isStuck = false;
  project.run(2_000);
  t.deepEqual([project.killedBackends, project.liveTasks().length, project.target().backends], [0, 1, project.liveAddresses()]);
});

/** Stops an instance while the agent of the other one does not poll for 20 s. Returns whether it was killed before and after the next poll. */
function killsAroundLatePoll(interrupt: (project: Project, agentId: string) => void): boolean[] {
  const project = Project.running({ instances: 2, constraints: [["hostname", "UNIQUE"]] });
  const [stopped, client] = project.liveTasks();
  const follow = ({ agent }: SimulatedTask): void => {
    project.poll(agent.id, domainOf("/shop"), project.poll(agent.id, domainOf("/shop"))[0]!.revision);
  };
  follow(client!);
  interrupt(project, client!.agent.id);
  project.run(0);
  project.command((state) => kill(state, [stopped!.id], false));
  follow(stopped!);
  project.run(20_000);
  const wasKilled = stopped!.killedAt !== undefined;
  for (const task of [stopped!, client!]) follow(task);
  project.run(500);
  return [wasKilled, stopped!.killedAt !== undefined];
}

test("22.6 a kill waits for an agent that is 20 s late, also in a new term, unless its host is silent", (t) => {
  t.deepEqual(
    killsAroundLatePoll(() => {}),
    [false, true],
  );
  t.deepEqual(
    killsAroundLatePoll((project) => project.takeOver()),
    [false, true],
  );
  t.deepEqual(
    killsAroundLatePoll((project, agentId) => project.cutOff(agentId)),
    [true, true],
  );
});

test("I78: an instance that was a backend without ever being ready is killed only after the agents have a table without it", (t) => {
  const project = Project.running();
  project.apply({ ...APP, id: "/shop/slow", healthChecks: [] });
  project.run(1_500);
  t.deepEqual([project.instances("/shop/slow")[0]!.isReady, project.target("slow").backends.length], [false, 1]);
  project.isStuck = true;
  project.command((state) => remove(state, "/shop/slow", { force: true }));
  project.run(10_000);
  project.isStuck = false;
  project.run(2_000);
  t.deepEqual([project.killedBackends, project.liveTasks("/shop/slow")], [0, []]);
});

test("I78: the removal of a service waits for the agents, even if its instance's host is silent", (t) => {
  const project = Project.running();
  project.cutOff(project.instances(APP.id)[0]!.agentId);
  project.isStuck = true;
  project.run(15_000);
  project.command((state) => remove(state, APP.id, { force: true }));
  const silent = project.instances(APP.id).filter(({ hostState }) => hostState !== undefined);
  project.run(10_000);
  t.deepEqual([silent.length, project.instances(APP.id).some(({ taskId }) => taskId === silent[0]?.taskId)], [1, true]);
  project.isStuck = false;
  project.run(2_000);
  t.is(project.service(APP.id), undefined);
});

test("22.6 a report of the current revision does not count once the agent has been sent another", (t) => {
  const project = Project.running({ instances: 2 });
  const [task] = project.liveTasks();
  const setHealth = (healthy: boolean): void => {
    project.report(task!, { healthy });
    project.run(0);
  };
  setHealth(false);
  const { revision } = project.poll("b", domainOf("/shop"))[0]!;
  setHealth(true);
  t.is(project.poll("b", domainOf("/shop"), revision).length, 1);
  setHealth(false);
  t.true(project.machine.command(project.now, (state) => isAwaitingAgents(state, APP.id, state.of(StableState).changes)));
});

test("22.6 an agent that applies no table delays a kill only for a bounded time", (t) => {
  const project = Project.running();
  project.isStuck = true;
  project.command((state) => restart(state, "/shop/app", {}));
  project.run(MINUTE);
  t.deepEqual([project.killedBackends, project.liveTasks().length], [1, 1]);
});

test("22.3 a service that a restore has lost keeps its address and its backends", (t) => {
  const project = new Project(3, { term: { generation: 1, frameworkId: "services" } });
  const restore = project.backUp();
  project.apply(APP);
  project.run(MINUTE);
  const before = project.table;
  restore();
  project.run(MINUTE);
  t.is(project.service("/shop/app"), undefined);
  t.deepEqual([project.table, project.target().backends], [before, project.liveAddresses()]);
});

test("22.2 instances that need not even run cannot make a table larger than agents accept", (t) => {
  const project = new Project();
  for (let i = 0; i < 30; i++) project.apply({ id: `/shop/s${i}`, instances: 100, cpus: 1_000 });
  const names = project.poll("b", domainOf("/shop"))[0]!.table.names.map(({ name }) => name);
  t.is(names.length, 30 + 2_000);
  t.true(["s29", "tasks.s29", "shop-s0-100"].every((name) => names.includes(name)));
});

test("22.5 a table that fills a response does not keep another group's table from an agent", (t) => {
  const project = Project.running();
  const tables = ["/large", "/shop"].map((group) => ({ domain: domainOf(group) }));
  const json = project.machine.command(project.now, (state) => {
    const follower = reportFollower(state, "b", tables);
    follower.tables.keys().next().value!.current = { revision: "1", json: JSON.stringify({ names: ["x".repeat(2 ** 20)] }) };
    return respondTo(state, follower);
  });
  t.true((JSON.parse(json) as TablesResponse).tables.some(({ domain }) => domain === domainOf("/shop")));
});

test("22.6 a table is not computed again for each instance that waits for the agents", (t) => {
  const project = Project.running();
  project.machine.command(project.now, (state) => {
    const [table] = reportFollower(state, "stuck", [{ domain: domainOf("/shop") }]).tables.keys();
    membersChanged(state, APP.id);
    const since = state.of(StableState).changes;
    t.true(isAwaitingAgents(state, APP.id, since));
    t.not(table!.current, undefined);
    membersChanged(state, APP.id);
    t.true(isAwaitingAgents(state, APP.id, since));
    t.is(table!.current, undefined);
  });
});

test("22.3 a primary whose agent is down keeps its connections until another instance is the primary", (t) => {
  const project = Project.running({ instances: 2, constraints: [["hostname", "UNIQUE"]], networks: undefined, primaryCheck: { path: "/primary" } });
  const [first, second] = project.instances("/shop/app");
  const promote = ({ taskId }: { taskId: string }): void => {
    const task = project.liveTasks().find(({ info }) => info.taskId!.value === taskId)!;
    project.report(task, { checkStatus: { type: CheckInfo_Type.HTTP, http: { statusCode: 200 } } });
    project.run(0);
  };
  promote(first!);
  project.cutOff(first!.agentId);
  t.deepEqual([project.target().backends, project.target().draining], [[], [first!.hostAddress]]);
  promote(second!);
  t.deepEqual([project.target().backends, project.target().draining], [[second!.hostAddress], []]);
});
