/** Routes and names through a restore of etcd, from the machine to the table that an ingress serves. */
import test from "ava";
import { FeedCopy } from "../../../../../src/frameworks/routing/feed-copy.ts";
import { keptBackendsOf, summaryOf, tableToServe } from "../../../../../src/frameworks/routing/kept-routes.ts";
import { ServiceNames } from "../../../../../src/frameworks/services/features/names/dns/service-names.ts";
import { remove, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { feedPage } from "../../../../../src/frameworks/services/features/routes/machine/feed-pages.ts";
import { backendId, reportIngress } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { acceptRestore } from "../../../../../src/frameworks/services/machine/tasks/restores.ts";
import { restoreView } from "../../../../../src/frameworks/services/features/routes/machine/leftovers.ts";
import { accept } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { SimulatedCluster } from "../../driver.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const SECOND = 1_000;
const SHOP = { instances: 3, healthChecks: [{ protocol: "TCP" }], routes: [{ host: "shop.example" }] };
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 16 } }] } };
/** The backup may lack an ingress, so nothing with a route is killed for this long. */
const INGRESS_WAIT = 30 * SECOND;
const PINNED = { constraints: [["hostname", "IS", "gone"]] };
const as = (principal: string) => ({ owner: { principal }, isAdmin: true });

/** A cluster with an ingress that follows every step. */
class RoutedCluster extends SimulatedCluster {
  table;
  draining: string[] = [];
  /** The fewest running backends that shop.example has had since this was reset. */
  fewest = Infinity;
  readonly #copy = new FeedCopy();
  #position;

  constructor(agents: number = 3) {
    super(agents, { term: { generation: 1, frameworkId: "services" } });
  }

  onStep = () => {
    if (this.machine.isReconciled) this.machine.command(this.now, (state) => this.#follow(state));
    this.fewest = Math.min(this.fewest, this.served().length);
  };

  #follow(state): void {
    const page = feedPage(state, this.#position);
    this.#copy.add(page);
    this.#position = page.position;
    this.table = tableToServe(this.table, this.#copy.table());
    const kept = { kept: summaryOf(this.table.kept), keptBackends: keptBackendsOf(this.table) };
    reportIngress(state, { id: "a", host: "a", httpPort: 80, applied: page.position, draining: this.draining, ...kept });
  }

  backends(host: string = "shop.example") {
    const pools = [...(this.table?.services.values() ?? [])].flatMap((service) => service.pools);
    return pools.find(({ httpRoutes }) => httpRoutes.some((route) => route.host === host))?.backends;
  }

  /** The commands of the route's backends whose tasks are running and not killed. */
  served(host?: string): string[] {
    const ids = this.backends(host)?.map(({ id }) => id) ?? [];
    return this.commands(({ id, killedAt }) => ids.includes(backendId(id)) && killedAt === undefined);
  }

  commands(filter = (_task) => true): string[] {
    return this.liveTasks()
      .filter(filter)
      .map(({ info }) => info.command.value)
      .sort();
  }

  lookUp(name: string) {
    return new ServiceNames({ queries: this.machine.queries, subscribe: () => {} }).lookUp(name);
  }

  deploy(fields: object, options: object = {}): void {
    this.apply({ ...SHOP, ...fields }, { force: true, ...options });
    this.run(45 * SECOND);
    this.fewest = Infinity;
  }
}

/** Restores a backup of the first definition, after the second one was rolled out. */
function restored(first: object | undefined, second: object, agents: number = 3): RoutedCluster {
  const cluster = new RoutedCluster(agents);
  if (first !== undefined) cluster.deploy(first);
  const restore = cluster.backUp();
  cluster.deploy(second);
  restore();
  return cluster;
}

test("I63: instances of a newer version keep their traffic until the backup's version is ready", (t) => {
  const cluster = restored({ cmd: "v1" }, { cmd: "v2" });
  cluster.run(INGRESS_WAIT + 30 * SECOND);
  t.deepEqual([cluster.fewest, cluster.served(), cluster.commands()], [3, ["v1", "v1", "v1"], ["v1", "v1", "v1"]]);
  t.is(cluster.table.kept, undefined);
  t.false([...cluster.store.keys()].some((key) => key.startsWith("orphan/")));
});

test("if the backup's version never becomes ready, the newer one stays in the table and in DNS, also after a takeover", (t) => {
  const cluster = restored({ cmd: "sick" }, { cmd: "v2" });
  const before = cluster.backends();
  cluster.run(70 * SECOND);
  cluster.takeOver();
  t.false(cluster.machine.isReconciled);
  cluster.run(70 * SECOND);
  t.is(cluster.fewest, 3);
  const { entries } = cluster.machine.command(cluster.now, (state) => feedPage(state, undefined));
  const routed = before.map(({ id, address, port }) => ({ id, address, port }));
  t.deepEqual(new Set(entries.find(({ kind }) => kind === "services").value.pools[0].backends), new Set(routed));
  const ready = cluster.lookUp("web").instances.filter(({ isReady }) => isReady);
  t.deepEqual(new Set(ready.map(({ ports }) => ports[0].port + ports[0].address)), new Set(before.map(({ port, address }) => port + address)));
  t.deepEqual(cluster.service().notices.find(({ code }) => code === "orphans").indexes, [0, 1, 2]);
});

test("nothing is served until the agents have had time to report", (t) => {
  const cluster = restored({ cmd: "v1" }, { cmd: "v2" });
  cluster.run(9 * SECOND);
  t.false(cluster.machine.isReconciled);
  cluster.takeOver();
  cluster.run(9 * SECOND);
  t.false(cluster.machine.isReconciled);
  cluster.run(2 * SECOND);
  cluster.takeOver();
  cluster.run(0);
  t.true(cluster.machine.isReconciled);
});

test("nothing is served while an agent on a running host has yet to report, for at most 60 s", (t) => {
  const secondsUntilServing = (state: string, later: string): number => {
    const cluster = new SilentCluster();
    const agentId = cluster.agents[0].id;
    cluster.backUp()();
    cluster.send([{ agentId, state, seconds: 0 }], true);
    let seconds = 0;
    for (; !cluster.machine.isReconciled; seconds++) {
      if (seconds === 20) cluster.send([{ agentId, state: later, seconds: 0 }]);
      cluster.run(SECOND);
    }
    return seconds;
  };
  t.is(secondsUntilServing("unconfirmed", "responding"), 21);
  t.is(secondsUntilServing("overdue", "overdue"), 60);
  t.is(secondsUntilServing("silent", "silent"), 10);
});

/** The backup's only instance is on a host that stays silent after the restore. */
function restoredWithSilentHost(hasEnded: boolean) {
  const cluster = new RoutedCluster(1);
  cluster.deploy({ instances: 1, replaceWhenSilent: false });
  const restore = cluster.backUp();
  if (hasEnded) cluster.deploy({ instances: 0, replaceWhenSilent: false });
  const [agent] = cluster.agents;
  const report = (state): void => {
    cluster.connection.inbox.push({ type: "hosts", hosts: [{ agentId: agent.id, state, seconds: 0 }], isComplete: true });
    cluster.run(15 * SECOND);
  };
  agent.isReachable = false;
  agent.disconnect();
  restore();
  report("silent");
  return { cluster, report };
}

test("28.6: an ingress does not add an instance of the backup whose host has been silent since the restore", (t) => {
  const { cluster } = restoredWithSilentHost(true);
  t.is(cluster.machine.queries.readyInstances("/web").length, 1);
  t.deepEqual(cluster.backends(), []);
});

test("28.6: an ingress keeps such an instance if it had it, also after the restore is accepted", (t) => {
  const { cluster } = restoredWithSilentHost(false);
  cluster.command(acceptRestore);
  cluster.run(SECOND);
  t.deepEqual([cluster.fewest, cluster.served().length], [1, 1]);
});

test("28.6: a new ingress adds such an instance when its host responds", (t) => {
  const { cluster, report } = restoredWithSilentHost(false);
  cluster.table = undefined;
  cluster.command(() => {});
  cluster.run(SECOND);
  t.deepEqual(cluster.backends(), []);
  report("responding");
  t.is(cluster.served().length, 1);
});

test("orphans that hold the ports of their replacements stop one at a time", (t) => {
  const fixedPort = { ports: [31_000], requirePorts: true, upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 } };
  const cluster = restored({ cmd: "v1", ...fixedPort }, { cmd: "v2", ...fixedPort });
  cluster.run(120 * SECOND);
  t.deepEqual([cluster.fewest, cluster.served()], [2, ["v1", "v1", "v1"]]);
});

test("orphans on volumes stop one at a time", (t) => {
  const cluster = restored({ cmd: "v1", ...VOLUME }, { cmd: "v2", ...VOLUME });
  cluster.run(60 * SECOND);
  t.deepEqual([cluster.fewest, cluster.served()], [2, ["v1", "v1", "v1"]]);
});

test("I64: an orphan is killed only after the ingress has drained it", (t) => {
  const cluster = restored({ cmd: "v1" }, { cmd: "v2" });
  cluster.draining = [cluster.backends()[0].id];
  cluster.run(INGRESS_WAIT + 30 * SECOND);
  t.deepEqual(cluster.commands(), ["v1", "v1", "v1", "v2"]);
  cluster.draining = [];
  cluster.run(2 * SECOND);
  t.deepEqual(cluster.commands(), ["v1", "v1", "v1"]);
});

test("a service that the backup lacks keeps its route and its names, and an instance that ends leaves them", (t) => {
  const cluster = restored(undefined, { id: "shop/web", cmd: "v2" });
  cluster.run(100 * SECOND);
  cluster.takeOver();
  cluster.run(100 * SECOND);
  t.is(cluster.fewest, 3);
  cluster.crash(cluster.liveTasks()[0]);
  cluster.run(0);
  t.deepEqual(
    [cluster.backends().length, cluster.lookUp("web.shop").instances.length, cluster.lookUp("web-shop").mesosDnsInstances.length],
    [2, 2, 2],
  );
  t.true(cluster.lookUp("shop").hasDescendants);

  cluster.apply({ ...SHOP, id: "shop/web", cmd: "v3" });
  cluster.run(30 * SECOND);
  t.deepEqual([cluster.fewest, cluster.served(), cluster.commands().length, cluster.table.kept], [2, ["v3", "v3", "v3"], 3, undefined]);
});

test("a route that was added after the backup stays, and follows its service", (t) => {
  const cluster = restored({ cmd: "v1", routes: [{ host: "old.example" }] }, { cmd: "v2" });
  cluster.run(INGRESS_WAIT + 30 * SECOND);
  t.deepEqual([cluster.fewest, cluster.served()], [3, ["v1", "v1", "v1"]]);
});

test("a route stays if its service has no route in the backup", (t) => {
  const cluster = restored({ cmd: "v1", routes: [] }, { cmd: "v1" });
  cluster.run(100 * SECOND);
  t.is(cluster.fewest, 3);
});

test("accepting the restore drops the kept routes and stops the instances without a service, also through a takeover", (t) => {
  const cluster = restored(undefined, { cmd: "v2" });
  cluster.run(20 * SECOND);
  t.deepEqual(cluster.command(restoreView), {
    ingresses: [{ host: "a", routes: 1, certificates: 0, examples: ["shop.example"] }],
    services: [{ id: "/web", instances: 3 }],
    serviceCount: 1,
  });
  const offline = cluster.table;
  cluster.command(acceptRestore);
  cluster.table = offline;
  cluster.takeOver();
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.backends(), cluster.commands(), cluster.lookUp("web").instances], [undefined, [], undefined]);
  t.deepEqual(cluster.command(restoreView), { ingresses: [], services: [], serviceCount: 0 });
});

test("an orphan gets no traffic of the next owner of its id, and that owner neither stops it nor gets its traffic", (t) => {
  const cluster = new RoutedCluster();
  const restore = cluster.backUp();
  cluster.deploy({ cmd: "alice" }, as("alice"));
  restore();
  cluster.run(20 * SECOND);
  cluster.apply({ ...SHOP, instances: 1, cmd: "sick", routes: [{ host: "bob.example" }] }, as("bob"));
  cluster.run(100 * SECOND);
  t.deepEqual([cluster.backends("bob.example"), cluster.lookUp("web").instances.filter(({ isReady }) => isReady)], [[], []]);
  cluster.deploy({ instances: 1, cmd: "bob", routes: [{ host: "bob.example" }] }, as("bob"));
  t.deepEqual([cluster.served("bob.example"), cluster.served()], [["bob"], ["alice", "alice", "alice"]]);
  cluster.deploy({ instances: 1, cmd: "bob" }, as("bob"));
  t.deepEqual(cluster.served(), ["bob"]);
});

test("an orphan whose task cannot be looked up keeps only the traffic that the ingress had for it", (t) => {
  const cluster = restored({ cmd: "sick" }, { cmd: "v2" });
  const { findTask } = cluster;
  cluster.findTask = () => "failed";
  const listed = () => cluster.lookUp("web").instances.filter(({ isReady }) => isReady).length;
  cluster.run(30 * SECOND);
  t.deepEqual([cluster.fewest, listed()], [3, 0]);
  cluster.findTask = findTask;
  cluster.run(10 * SECOND);
  t.is(listed(), 3);
});

test("removing a service stops its orphans", (t) => {
  const cluster = restored({ cmd: "sick" }, { cmd: "v2" });
  cluster.run(INGRESS_WAIT + 20 * SECOND);
  cluster.command((state) => remove(state, "/web", { force: true }));
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.commands(), cluster.backends()], [[], undefined]);
});

test("a kept route loses an instance that ended before the ingress got its first table, although no other survives", (t) => {
  const cluster = restored(undefined, { cmd: "alice", instances: 1 }, 1);
  const { onStep } = cluster;
  cluster.onStep = () => {};
  cluster.run(SECOND);
  cluster.crash(cluster.liveTasks()[0]);
  cluster.run(SECOND);
  cluster.takeOver();
  cluster.onStep = onStep;
  cluster.run(20 * SECOND);
  t.deepEqual(cluster.backends(), []);
});

test("I65: the replacement of an orphan whose volume the backup lacks is held, and the orphan serves until the owner accepts", (t) => {
  const cluster = restored(undefined, { cmd: "data", instances: 1, ...VOLUME });
  cluster.run(20 * SECOND);
  const { warnings } = cluster.apply({ ...SHOP, cmd: "empty", instances: 1, ...VOLUME });
  t.regex(warnings.join(), /\/web gets empty volumes/);
  cluster.run(70 * SECOND);
  cluster.takeOver();
  cluster.run(10 * SECOND);
  const states = cluster.liveTasks().map(({ env }) => env["MESARCH_VOLUME_STATE"]);
  t.deepEqual([cluster.fewest, cluster.served(), states], [1, ["data"], ["new", "replaced"]]);
  const volumeId = cluster.liveTasks()[0].info.resources.find(({ disk }) => disk?.persistence).disk.persistence.id;
  const notice = cluster.service().notices.find(({ code }) => code === "volume_lost");
  t.true(notice.message.includes(`lacks its volume ${volumeId} on`));
  cluster.command((state) => accept(state, "/web", 0, {}));
  cluster.run(70 * SECOND);
  t.deepEqual([cluster.fewest, cluster.served(), cluster.commands()], [1, ["empty"], ["empty"]]);
  t.true(JSON.stringify([...cluster.scenario.tables.agents.values()], (_, value) => (typeof value === "bigint" ? 0 : value)).includes(volumeId));
});

test("orphans with a route that the backup lacks stay until the definition is applied, also without a report of the ingress", (t) => {
  const cluster = restored({ cmd: "v1", routes: [] }, { cmd: "v2" });
  cluster.run(20 * SECOND);
  const { onStep } = cluster;
  cluster.onStep = () => {};
  cluster.takeOver();
  cluster.run(20 * SECOND);
  cluster.onStep = onStep;
  t.deepEqual(cluster.served(), ["v2", "v2", "v2"]);
  t.regex(cluster.service().notices.find(({ code }) => code === "orphans").message, /mesarch snapshot accept/);
  cluster.deploy({ cmd: "v3" });
  t.deepEqual(cluster.commands(), ["v3", "v3", "v3"]);
});

for (const [instances, name, decide] of [
  [0, "accepted", (cluster) => cluster.command(acceptRestore)],
  [1, "scaled", (cluster) => cluster.command((state) => scale(state, "/web", 1, {}))],
] as const) {
  test(`orphans beyond the backup's ${instances} instances stay until that is ${name}`, (t) => {
    const cluster = restored({ cmd: "v1", instances }, { cmd: "v1" });
    cluster.run(INGRESS_WAIT + 30 * SECOND);
    t.deepEqual([cluster.fewest, cluster.command(restoreView).services], [3, [{ id: "/web", instances: 3 - instances }]]);
    decide(cluster);
    cluster.run(10 * SECOND);
    t.is(cluster.commands().length, instances);
  });
}

test("no orphan stops for a replacement that its agent cannot take, or for one failed check", (t) => {
  const cluster = restored({ cmd: "v1", ...PINNED }, { cmd: "v2" });
  cluster.run(80 * SECOND);
  for (const healthy of [false, true]) {
    cluster.report(cluster.liveTasks()[0], { healthy });
    cluster.run(5 * SECOND);
  }
  t.deepEqual(cluster.served(), ["v2", "v2", "v2"]);
});

test("only one orphan stops for replacements that fit nowhere, also through a takeover", (t) => {
  const cluster = restored({ cmd: "v1", cpus: 1_000 }, { cmd: "v2" });
  cluster.run(70 * SECOND);
  cluster.takeOver();
  cluster.run(70 * SECOND);
  t.deepEqual(cluster.served(), ["v2", "v2"]);
});

test("orphans that cannot be looked up outlast another owner's service with their id, until the restore is accepted", (t) => {
  const cluster = new RoutedCluster();
  const restore = cluster.backUp();
  cluster.deploy({ cmd: "alice", instances: 1 }, as("alice"));
  cluster.findTask = () => "failed";
  restore();
  cluster.run(20 * SECOND);
  cluster.deploy({ instances: 1, cmd: "bob", routes: [] }, as("bob"));
  t.deepEqual([cluster.served(), cluster.command(restoreView).services], [["alice"], [{ id: "/web", instances: 1 }]]);
  cluster.command(acceptRestore);
  cluster.run(10 * SECOND);
  t.deepEqual(cluster.commands(), ["bob"]);
});

test("a drain warns about the orphans on its agents", (t) => {
  const cluster = restored(undefined, { cmd: "v2", instances: 1 });
  cluster.run(20 * SECOND);
  const impactsOf = (agentId: string) => cluster.machine.queries.orphanImpacts(new Set([agentId]));
  t.like(impactsOf(cluster.liveTasks()[0].info.agentId.value), [{ id: "/web", cause: "restore", instances: 1, remaining: 0 }]);
  t.deepEqual(impactsOf("other"), []);
});

for (const [kind, healthCheck] of [
  ["with", { command: { value: "check" } }],
  ["without", undefined],
]) {
  test(`an orphan of an image ${kind} a HEALTHCHECK is ready only when no result is missing`, (t) => {
    const cluster = restored(undefined, { instances: 1, healthChecks: [], imageHealthCheck: true, container: { docker: { image: "web" } } });
    const readyAfter = (changes: object) => {
      cluster.report(cluster.liveTasks()[0], changes);
      cluster.run(SECOND);
      return cluster.machine.queries.orphans("/web").map(({ isReady }) => isReady);
    };
    cluster.run(20 * SECOND);
    t.deepEqual(readyAfter({}), [false]);
    const labels = { labels: [{ key: "mesarch.image", value: JSON.stringify({ volumes: [], ports: [], healthCheck }) }] };
    t.deepEqual(readyAfter({ labels, containerStatus: { networkInfos: [] } }), [healthCheck === undefined]);
    t.deepEqual(readyAfter({ healthy: true }), [true]);
  });
}

for (const isAccepted of [true, false]) {
  test(`an orphan that started held is in discovery only if it was accepted (${isAccepted})`, (t) => {
    const cluster = new RoutedCluster(2);
    const restore = cluster.backUp();
    cluster.deploy({ instances: 1, ...VOLUME });
    cluster.markGone(cluster.liveTasks()[0].agent);
    cluster.run(60 * SECOND);
    const [task] = cluster.liveTasks();
    task.agent.messagesToLose = 1;
    if (isAccepted) cluster.command((state) => accept(state, "/web", 0, {}));
    cluster.run(10 * SECOND);
    restore();
    cluster.run(20 * SECOND);
    // An agent repeats its last status after a restore.
    cluster.report(task, {});
    cluster.takeOver();
    cluster.run(20 * SECOND);
    t.deepEqual(
      cluster.machine.queries.orphans("/web").map(({ isReady }) => isReady),
      isAccepted ? [true] : [],
    );
  });
}
