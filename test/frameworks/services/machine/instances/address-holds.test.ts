/** The end of an instance is acknowledged only when no table can lead to it (28.2), and what the masters do meanwhile (28.3). */
import test from "ava";
import { HOLD_LABEL, LAUNCH_FACTS_LABEL, PORT_HELD_LABEL } from "../../../../../src/core/model/network/address-holds.ts";
import { COPY_LABEL } from "../../../../../src/core/model/volumes/copy-tasks.ts";
import { ownerOfTask } from "../../../../../src/core/model/access/task-owner.ts";
import { agentView } from "../../../../../src/core/views/records.ts";
import { searchDomain } from "../../../../../src/frameworks/common/search-domain.ts";
import { UNKNOWN_POSITION } from "../../../../../src/frameworks/routing/feed.ts";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { beginHold } from "../../../../../src/frameworks/services/machine/instances/address-holds.ts";
import { backendId, forgetIngress } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { followClient, reportFollower, respondTo } from "../../../../../src/frameworks/services/features/names/machine/followers.ts";
import { StableState } from "../../../../../src/frameworks/services/features/names/machine/stable-state.ts";
import { ingressProblems } from "../../../../../src/frameworks/services/features/routes/problems.ts";
import { isTerminal, TaskState, type TaskStatus } from "../../../../../src/sdk/index.ts";
import { ContainerStatus } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import type { SimulatedTask } from "../../driver.ts";
import { TableReader } from "../../features/routes/table-reader.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const SECOND = 1_000;
const HOUR = 3_600 * SECOND;
const WEB = { id: "/shop/web", portDefinitions: [{ port: 0 }], routes: [{ host: "shop.example" }] };

const portsOf = ({ env }: SimulatedTask): number[] => env["PORTS"]?.split(",").map(Number) ?? [];
const isHeld = ({ agent, launchId, status }: SimulatedTask): boolean => isTerminal(status.state) && agent.held.has(launchId);

class Site extends SilentCluster {
  readonly reader = new TableReader(this);
  /** The senders that follow their tables. */
  senders: (() => void)[] = [() => this.follow()];

  static running(fields: object = {}, agents: ConstructorParameters<typeof SilentCluster>[0] = 1): Site {
    const site = new Site(agents);
    site.apply({ ...WEB, ...fields });
    site.pass(12);
    return site;
  }

  get web(): SimulatedTask {
    return this.liveTasks("/shop/web")[0];
  }

  follow(status: object = {}): void {
    this.reader.read();
    this.reader.report(status);
  }

  pass(seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      if (this.machine.isReconciled) for (const poll of this.senders) poll();
      this.run(SECOND);
    }
  }

  /** Returns the task that has ended. */
  crashWeb(): SimulatedTask {
    const { web } = this;
    this.crash(web);
    this.run(0);
    return web;
  }

  /** Adds the address and the label, as a real agent does. */
  override report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    const ipAddress = `10.8.0.${100 + [...this.tasks.values()].indexOf(task)}`;
    changes = { ...changes, containerStatus: ContainerStatus.create({ networkInfos: [{ ipAddresses: [{ ipAddress }] }] }) };
    const hold = { key: HOLD_LABEL, value: JSON.stringify({ owner: ownerOfTask(task.info) ?? "", ports: portsOf(task) }) };
    const facts = task.info.labels.labels.filter(({ key }) => key === LAUNCH_FACTS_LABEL);
    super.report(task, isTerminal(changes.state) ? { ...changes, labels: { labels: [hold, ...facts, ...(changes.labels?.labels ?? [])] } } : changes);
  }
}

test("28.2: a hold lasts until the ingress has applied and saved a table without the instance, and has no connection to it", (t) => {
  const site = Site.running();
  const before = site.reader.position;
  site.follow({ saved: before });
  const ended = site.crashWeb();
  const isHeldWith = (status: () => object): boolean => {
    site.senders = [() => site.follow(status())];
    site.pass(3);
    return isHeld(ended);
  };
  t.true(isHeldWith(() => ({ applied: before, saved: before })));
  t.true(isHeldWith(() => ({ saved: before })));
  t.true(isHeldWith(() => ({ draining: [backendId(ended.id)] })));
  t.false(isHeldWith(() => ({})));
});

test("28.3: for an ingress that reports no saved table, the applied one counts", (t) => {
  const site = Site.running();
  const before = site.reader.position;
  site.senders = [() => site.follow({ applied: before, saved: undefined })];
  const ended = site.crashWeb();
  site.pass(3);
  t.true(isHeld(ended));
  site.senders = [() => site.follow({ saved: undefined })];
  site.pass(3);
  t.false(isHeld(ended));
});

test("an ingress that cannot save its table holds only the instances that the saved one may have", (t) => {
  const site = Site.running();
  site.senders = [() => site.follow({ saved: UNKNOWN_POSITION })];
  site.pass(1);
  const first = site.crashWeb();
  site.pass(5);
  const second = site.crashWeb();
  site.pass(5);
  t.deepEqual([first, second].map(isHeld), [true, false]);
});

test("an absent ingress holds the instances of its last table through takeovers and hours, until it returns", (t) => {
  const site = Site.running();
  site.senders = [];
  site.pass(40);
  const first = site.crashWeb();
  site.takeOver(5 * HOUR);
  site.pass(40);
  site.takeOver();
  site.pass(40);
  const second = site.crashWeb();
  site.pass(3);
  t.deepEqual([first, second].map(isHeld), [true, false]);
  site.senders = [() => site.follow()];
  site.pass(10);
  t.false(isHeld(first));
});

test("a route that is added to a running service makes the next term wait for the ingress", (t) => {
  const site = Site.running({ routes: undefined });
  site.apply(WEB);
  site.pass(2);
  site.senders = [];
  site.takeOver();
  site.pass(40);
  const ended = site.crashWeb();
  site.pass(5);
  t.true(isHeld(ended));
});

test("the problem names the command that forgets an absent ingress, which ends its holds", (t) => {
  const site = Site.running();
  const forget = (host: string): void => site.command((state) => forgetIngress(state, host));
  t.throws(() => forget("192.0.2.1"), { code: "conflict" });
  t.like(
    t.throws(() => forget("192.0.2.9")),
    { code: "not_found", remedy: "Name one of these hosts: 192.0.2.1." },
  );
  site.senders = [];
  site.pass(40);
  const ended = site.crashWeb();
  site.takeOver(5 * HOUR);
  site.pass(5);
  t.true(site.command(ingressProblems)[0].commands.includes("mesarch service forget-ingress 192.0.2.1"));
  forget("192.0.2.1");
  site.pass(10);
  t.false(isHeld(ended));
  t.deepEqual(site.command(ingressProblems), []);
});

test("a service without routes holds only for as long as DNS answers are cached", (t) => {
  const site = Site.running({ routes: undefined });
  site.senders = [];
  site.pass(40);
  const ended = site.crashWeb();
  site.pass(2);
  t.true(isHeld(ended));
  site.pass(1);
  t.false(isHeld(ended));
});

test("a host's table of stable addresses holds its instances, also after its agent is unreachable, until it is current or the agent is gone", (t) => {
  for (const ending of ["returns", "is gone"]) {
    const site = new Site(2);
    const on = (host: string): object => ({ constraints: [["hostname", "IS", host]] });
    const domain = searchDomain("/shop", "", "services.mesarch");
    let revision: string | undefined;
    const poll = (): void => {
      const { tables } = JSON.parse(site.command((state) => respondTo(state, reportFollower(state, "agent1", [{ domain, revision }]))));
      revision = tables[0]?.revision ?? revision;
    };
    site.senders = [poll];
    site.apply({ id: "/shop/web", networks: [{ name: "cluster" }], instances: 2, ...on("agent0") });
    site.apply({ id: "/shop/proxy", stableAddresses: true, networks: [{ name: "cluster" }], ...on("agent1") });
    site.pass(12);
    const [first, second] = site.liveTasks("/shop/web");
    site.senders = [];
    site.pass(60);
    site.crash(first);
    site.pass(5);
    t.true(isHeld(first));
    site.declareUnreachable("agent1");
    site.pass(1);
    site.takeOver(HOUR);
    site.crash(second);
    site.pass(40);
    t.deepEqual([first, second].map(isHeld), [true, true]);
    if (ending === "returns") site.senders = [poll];
    else site.markGone(site.agent("agent1"));
    site.pass(10);
    t.deepEqual([first, second].map(isHeld), [false, false], ending);
  }
});

test("after a takeover, the table of an agent that has not polled holds its instances for as long as the agent has any client", (t) => {
  const site = new Site(2);
  const on = (host: string): object => ({ networks: [{ name: "cluster" }], constraints: [["hostname", "IS", host]] });
  site.senders = [];
  site.apply({ id: "/shop/web", ...on("agent0") });
  site.apply({ id: "/shop/first", stableAddresses: true, ...on("agent1") });
  site.apply({ id: "/shop/on-host", stableAddresses: true, ...on("agent1"), networks: [{ mode: "host" }] });
  site.pass(12);
  site.takeOver();
  site.apply({ id: "/shop/second", stableAddresses: true, ...on("agent1") });
  site.pass(5);
  const ended = site.crashWeb();
  site.command((state) => remove(state, "/shop/first", { force: true }));
  site.pass(60);
  t.deepEqual([site.liveTasks("/shop/first"), isHeld(ended)], [[], true]);
  site.command((state) => remove(state, "/shop/second", { force: true }));
  site.pass(20);
  t.deepEqual([isHeld(ended), site.command((state) => state.of(StableState).unheard.byTaskId.size)], [false, 0]);
});

test("a held port is given out last, but restarts get a fixed port and the only port", (t) => {
  const portsAfter = (ports: string, fields: object): number[] => {
    const site = Site.running(fields, [{ resources: `cpus:8;mem:8192;ports:[${ports}]` }]);
    site.senders = [];
    const ended = site.crashWeb();
    site.pass(1);
    site.crashWeb();
    site.pass(5);
    t.true(isHeld(ended));
    site.takeOver();
    site.pass(1);
    site.crashWeb();
    site.pass(5);
    return portsOf(site.web);
  };
  t.deepEqual(portsAfter("31000-31009", {}), [31003]);
  t.deepEqual(portsAfter("31000-31000", {}), [31000]);
  t.deepEqual(portsAfter("31000-31009", { portDefinitions: [{ port: 31005 }], requirePorts: true }), [31005]);
});

test("28.3: another framework is not offered a held port", (t) => {
  const site = Site.running();
  site.senders = [];
  site.command((state) => remove(state, "/shop/web", { force: true }));
  site.pass(40);
  const other = site.scenario.subscribe({ name: "other" });
  const lowestOffered = (): number => {
    other.decline(0);
    site.pass(2);
    return Number(other.offer().resources.find(({ name }) => name === "ports").ranges.range[0].begin);
  };
  site.pass(1);
  t.is(lowestOffered(), 31001);
  site.senders = [() => site.follow()];
  site.pass(3);
  t.is(lowestOffered(), 31000);
});

test("a hold does not keep a drain from finishing, and that of a copied volume's writer ends for it", (t) => {
  const site = Site.running({ instances: 2, constraints: [["hostname", "UNIQUE"]] }, 2);
  site.senders = [];
  const [plain, writer] = site.liveTasks();
  site.crash(plain);
  site.report(writer, { state: plain.status.state, labels: { labels: [{ key: COPY_LABEL, value: "{}" }] } });
  for (const agent of site.agents) site.drain(agent, "deadline", 0);
  site.pass(45);
  t.true(site.scenario.tables.agents.get(plain.agent.id).drain.drained);
  t.deepEqual([plain, writer].map(isHeld), [true, false]);
});

test("28.3: on a draining host, the hold of a copied volume's writer lasts for 30 s while an ingress is absent", (t) => {
  const site = Site.running();
  site.senders = [];
  const writer = site.web;
  site.drain(writer.agent, "deadline", HOUR);
  site.report(writer, { state: TaskState.TASK_FAILED, labels: { labels: [{ key: COPY_LABEL, value: "{}" }] } });
  site.pass(29);
  t.true(isHeld(writer));
  site.pass(10);
  t.false(isHeld(writer));
});

test("28.5: at the limit of an agent, the owner that holds the most loses its newest holds", (t) => {
  const site = Site.running();
  site.apply(
    { id: "/other/big", instances: 5, portDefinitions: Array(120).fill({ port: 0 }), routes: [{ host: "big.example" }] },
    { owner: { principal: "bob" }, isAdmin: true },
  );
  site.pass(5);
  site.senders = [];
  const tasks = [...site.liveTasks("/other/big"), site.web];
  for (const task of tasks) site.crash(task);
  site.pass(45);
  t.deepEqual(tasks.map(isHeld), [true, true, true, true, false, true]);
});

const FIXED = { portDefinitions: [{ port: 31005 }], requirePorts: true };

/** The ingress is absent, and agent0 holds the ports of the removed `/shop/web`. */
function withHeldPort(agents: ConstructorParameters<typeof SilentCluster>[0], fields: object = FIXED): Site {
  const site = Site.running({ ...fields, constraints: [["hostname", "IS", "agent0"]] }, agents);
  site.senders = [];
  site.command((state) => remove(state, "/shop/web", { force: true }));
  site.pass(40);
  return site;
}

test("28.3: a fixed port is placed on an agent that does not hold it, unless the agent would exempt the service", (t) => {
  const site = withHeldPort(2);
  const hostsOf = (id: string): string[] => site.instances(id).flatMap(({ host }) => host || []);
  site.apply({ id: "/blog/web", ...FIXED, instances: 2 });
  site.pass(6);
  t.deepEqual(hostsOf("/blog/web"), ["agent1"]);
  site.apply({ id: "/shop/renamed", ...FIXED });
  site.pass(6);
  t.deepEqual(hostsOf("/shop/renamed"), ["agent0"]);
});

test("28.3: a rollout that needs a held port reports that, and waits beyond its deadline without a rollback", (t) => {
  for (const [ports, fields] of [
    ["31000-31009", FIXED],
    ["31005-31005", { portDefinitions: [{ port: 0 }] }],
  ] as const) {
    const site = withHeldPort([{ resources: `cpus:8;mem:8192;ports:[${ports}]` }], fields);
    const blog = { id: "/blog/web", portDefinitions: [], autoRollback: true, progressDeadlineSeconds: 20 };
    site.apply(blog);
    site.pass(15);
    site.apply({ ...blog, ...fields });
    site.pass(45);
    t.regex(JSON.stringify(site.service("/blog/web").waiting), /port 31005 belonged to another service/);
    site.senders = [() => site.follow()];
    site.pass(30);
    t.deepEqual(site.liveTasks("/blog/web").map(portsOf), [[31005]]);
  }
});

test("28.3: launches that the agent drops for a held port are no failures", (t) => {
  const site = Site.running({ autoRollback: true });
  site.apply({ ...WEB, autoRollback: true, cmd: "serve 2" });
  const isNew = ({ info }: SimulatedTask): boolean => info.command.value === "serve 2";
  for (let drop = 0; drop < 8; drop++) {
    for (let tick = 0; tick < 40 && !site.liveTasks().some(isNew); tick++) site.run(250);
    site.report(site.liveTasks().find(isNew), { state: TaskState.TASK_DROPPED, labels: { labels: [{ key: PORT_HELD_LABEL, value: "true" }] } });
    site.run(0);
  }
  t.is(site.service("/shop/web").lastFailure, undefined);
  site.pass(45);
  t.deepEqual(site.liveTasks().map(isNew), [true]);
});

test("after a takeover, an absent ingress holds neither an instance that it never knew nor one without routes", (t) => {
  const site = Site.running();
  site.apply({ id: "/shop/db", portDefinitions: [{ port: 0 }] });
  site.pass(2);
  site.senders = [];
  site.pass(40);
  t.true(site.command(ingressProblems)[0].commands.includes("mesarch service forget-ingress 192.0.2.1"));
  const known = site.crashWeb();
  site.pass(5);
  const [unrouted] = site.liveTasks("/shop/db");
  site.crash(unrouted);
  const unknown = site.crashWeb();
  site.takeOver();
  site.pass(15);
  t.deepEqual([known, unknown, unrouted].map(isHeld), [true, false, false]);
});

test("the reviews of lasting holds do not grow with their number, and forgetting the ingress ends them all", (t) => {
  const reviewsOf = (count: number): number => {
    const site = Site.running();
    site.senders = [];
    site.pass(40);
    const { holds, roster } = site.command((state) => state);
    const labels = { labels: [{ key: HOLD_LABEL, value: JSON.stringify({ owner: "", ports: [] }) }] };
    for (let index = 0; index < count; index++) {
      const ids = { taskId: { value: `old.${index}` }, agentId: { value: `host${index % 10}` }, uuid: new Uint8Array(16) };
      site.command((state) => beginHold(state, { ...ids, state: TaskState.TASK_FAILED, labels }));
    }
    let reviews = 0;
    roster.stateOf = (agentId) => ((reviews += Number(agentId.startsWith("host"))), "active");
    site.pass(40);
    reviews = 0;
    site.pass(20);
    const atRest = reviews;
    t.is(holds.byTaskId.size, count);
    site.command((state) => forgetIngress(state, "192.0.2.1"));
    site.pass(8);
    t.is(holds.byTaskId.size, 0);
    return atRest;
  };
  t.is(reviewsOf(300), reviewsOf(100));
});

test("an unreachable copy task is no client of stable addresses, unlike an instance of its service", (t) => {
  const site = new Site(1);
  site.apply({ id: "/shop/proxy", stableAddresses: true, networks: [{ name: "cluster" }] });
  const clients = site.command((state) => {
    for (const value of ["shop_proxy_.copy-1", "shop_proxy.2"]) followClient(state, { taskId: { value }, state: TaskState.TASK_UNREACHABLE });
    return [...state.of(StableState).unheard.byTaskId.keys()];
  });
  t.deepEqual(clients, ["shop_proxy.2"]);
});

test("a held instance does not count among its agent's tasks, which maintenance would refuse to kill", (t) => {
  const site = Site.running();
  site.senders = [];
  const ended = site.crashWeb();
  site.pass(2);
  const { tables } = site.scenario;
  t.true(isHeld(ended));
  t.is(agentView(tables, ended.agent.id, tables.agents.get(ended.agent.id)).tasks, 1);
});

test("a stopped instance is held for cached DNS answers only if its service has a primary check", (t) => {
  const isHeldAfterStop = (fields: object): boolean => {
    const site = Site.running({ routes: undefined, ...fields });
    const { web } = site;
    site.command((state) => remove(state, "/shop/web", { force: true }));
    for (let tick = 0; tick < 200 && !isTerminal(web.status.state); tick++) site.run(250);
    site.run(SECOND);
    t.true(isTerminal(web.status.state));
    return isHeld(web);
  };
  t.deepEqual([{}, { primaryCheck: { path: "/primary" } }].map(isHeldAfterStop), [false, true]);
});
