/** Services with a primary check, on the pure machine. The tests decide which instance passes it. */
import test from "ava";
import { SHORT_TCP_TIMEOUTS_LABEL } from "../../../../../src/core/model/containers/sysctls.ts";
import { labelOf } from "../../../../../src/core/model/labels.ts";
import { writeApp } from "../../../../../src/frameworks/services/definitions/write-app.ts";
import { resolve } from "../../../../../src/frameworks/services/features/names/dns/answers.ts";
import { ServiceNames } from "../../../../../src/frameworks/services/features/names/dns/service-names.ts";
import { searchDomainOf } from "../../../../../src/frameworks/services/launch/tenant.ts";
import { CheckInfo_Type } from "../../../../../src/sdk/index.ts";
import { definitions } from "../../definitions.ts";
import type { SimulatedTask } from "../../driver.ts";
import { TableReader } from "../../features/routes/table-reader.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const MINUTE = 60_000;
const STATELESS = {
  id: "db",
  instances: 3,
  aliases: ["sql"],
  routes: [{ publicPort: 5432 }],
  healthChecks: [{ protocol: "TCP" }],
  primaryCheck: { path: "/primary" },
};
const DB = { ...STATELESS, constraints: [["hostname", "UNIQUE"]], container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };
const indexOf = ({ env }: SimulatedTask): number => Number(env["MESARCH_INSTANCE_INDEX"]);

class Database extends SilentCluster {
  readonly reader = new TableReader(this);

  static running(definition: object = DB, primary: number | undefined = 2, agents = 3): Database {
    const cluster = new Database(
      Array.from({ length: agents }, (_, at) => ({ resources: `cpus:4;mem:4096;disk:4096;ports:[${31_000 + 100 * at}-${31_099 + 100 * at}]` })),
    );
    cluster.apply(definition);
    cluster.run(MINUTE);
    for (const task of cluster.liveTasks("/db")) if (task.info.check !== undefined) cluster.answer(task, indexOf(task) === primary ? 200 : 503);
    return cluster;
  }

  task(index: number): SimulatedTask {
    return this.liveTasks("/db").findLast((task) => indexOf(task) === index)!;
  }

  answer(task: SimulatedTask, statusCode: number): void {
    this.report(task, { checkStatus: { type: CheckInfo_Type.HTTP, http: { statusCode } } });
    this.run(0);
  }

  primary(): number | undefined {
    return this.instances("/db").find(({ isPrimary }) => isPrimary)?.index;
  }

  /** Returns the indexes of the instances that the name leads to. */
  async named(name: string): Promise<number[]> {
    const names = new ServiceNames({ queries: this.machine.queries, subscribe: () => {} });
    const zones = { domains: ["services.mesarch"], server: "10.9.9.9", lookUp: async (each) => JSON.parse(JSON.stringify(names.lookUp(each))) };
    const { code, answers = [] } = await resolve({ name: name.includes("services.mesarch") ? name : `${name}.services.mesarch`, type: "SRV" }, zones);
    if (code !== "NOERROR") throw new Error(`${name}: ${code}`);
    return this.#indexesAt(answers.map(({ data }) => data.port));
  }

  routed(): number[] {
    return this.#indexesAt(this.reader.backends("/db").map(({ port }) => port));
  }

  /** Lets a rollout finish. When the primary has ended, the lowest other index is promoted. Returns the indexes in the order of their kills. */
  roll(): { killed: number[]; promotions: number } {
    const killed = new Set<SimulatedTask>();
    let [primary, promotions] = [this.liveTasks("/db").find(({ status }) => status.checkStatus?.http?.statusCode === 200), 0];
    for (let step = 0; step < 300; step++) {
      this.run(250);
      for (const task of this.tasks.values()) if (task.killedAt !== undefined) killed.add(task);
      if (primary === undefined || this.live.has(primary)) continue;
      primary = this.liveTasks("/db").find(({ status, killedAt }) => status.healthy === true && killedAt === undefined);
      if (primary === undefined) continue;
      promotions += 1;
      this.answer(primary, 200);
    }
    return { killed: [...killed].map(indexOf), promotions };
  }

  /** All agents have the same address, so the ports identify the instances. */
  #indexesAt(listed: readonly number[]): number[] {
    return this.instances("/db")
      .flatMap(({ index, ports }) => (listed.includes(ports[0]?.hostPort) ? [index] : []))
      .sort();
  }
}

test("names, aliases and routes lead only to the primary, and the standbys stay ready", async (t) => {
  const cluster = Database.running();
  const search = searchDomainOf("/web", { principal: "" }, () => undefined, "services.mesarch");
  for (const name of ["db", `db.${search}`, `sql.${search}`]) t.deepEqual(await cluster.named(name), [2], name);
  for (const name of ["standby.db", `standby.db.${search}`]) t.deepEqual(await cluster.named(name), [0, 1], name);
  t.deepEqual([await cluster.named("0.db"), await cluster.named("2.db"), cluster.routed()], [[0], [2], [2]]);
  t.true(cluster.reader.read().services["/db"].pools[0].isPrimary);
  cluster.reader.report();
  t.like(cluster.service("/db"), { health: { state: "healthy" }, counts: { ready: 3, healthy: 3 } });

  cluster.answer(cluster.task(2), 503);
  for (const name of ["db", `sql.${search}`]) t.deepEqual(await cluster.named(name), [], name);
  t.deepEqual(cluster.routed(), []);
  t.like(cluster.service("/db"), { health: { state: "down" }, counts: { ready: 3, healthy: 3 } });
  t.regex(cluster.service("/db").health.reason, /no primary/);

  cluster.answer(cluster.task(0), 200);
  t.deepEqual([await cluster.named("db"), cluster.routed()], [[0], [0]]);
  const events = cluster.machine.queries.events("/db").filter(({ kind }) => kind === "primary");
  t.deepEqual(
    events.map(({ indexes }) => indexes),
    [[2], [0]],
  );
});

test("a primary on a silent host is unlisted, and its stale result does not displace its successor, even after a takeover", async (t) => {
  for (const successor of [0, 2]) {
    const cluster = Database.running(DB, 1);
    const { agent } = cluster.task(1);
    cluster.cutOff(agent.id);
    t.deepEqual([await cluster.named("db"), await cluster.named("standby.db"), cluster.routed()], [[], [0, 2], []]);
    cluster.answer(cluster.task(successor), 200);
    cluster.reconnect(agent.id);
    cluster.run(MINUTE);
    t.deepEqual([await cluster.named("db"), cluster.routed()], [[successor], [successor]]);
    const events = cluster.machine.queries.events("/db").filter(({ kind }) => kind === "primary");
    cluster.takeOver();
    cluster.sendList();
    cluster.run(MINUTE);
    t.deepEqual([await cluster.named("db"), cluster.routed()], [[successor], [successor]]);
    t.deepEqual(
      cluster.machine.queries.events("/db").filter(({ kind }) => kind === "primary"),
      events,
    );
  }
});

test("the results that an agent delivers after its return do not displace the primary", (t) => {
  const cluster = Database.running();
  const old = cluster.task(2);
  cluster.cutOff(old.agent.id);
  cluster.answer(cluster.task(0), 200);
  cluster.reconnect(old.agent.id);
  for (const code of [503, 200]) cluster.answer(old, code);
  t.is(cluster.primary(), 0);
  cluster.answer(cluster.task(0), 503);
  t.is(cluster.primary(), 2);
});

test("a primary that returns before another is promoted is listed again", (t) => {
  const cluster = Database.running();
  const { id } = cluster.task(2).agent;
  cluster.cutOff(id);
  cluster.reconnect(id);
  t.deepEqual(cluster.routed(), [2]);
});

test("a takeover finds the primary that was promoted while no framework was active", (t) => {
  const cluster = Database.running();
  cluster.report(cluster.task(0), { checkStatus: { type: CheckInfo_Type.HTTP, http: { statusCode: 200 } } });
  cluster.takeOver(5_000);
  cluster.run(MINUTE);
  t.is(cluster.primary(), 0);
});

const STRATEGIES = {
  "with volumes": DB,
  "that may lack all instances": { ...DB, upgradeStrategy: { minimumHealthCapacity: 0 } },
  "without volumes": STATELESS,
  "with one extra instance": { ...STATELESS, upgradeStrategy: { maxSurge: 1 } },
};

for (const [name, definition] of Object.entries(STRATEGIES)) {
  test(`the update of a service ${name} takes the primary last, and changes it once`, (t) => {
    for (const primary of [0, 1, 2]) {
      const cluster = Database.running(definition, primary);
      cluster.apply({ ...definition, cmd: "next" });
      const { killed, promotions } = cluster.roll();
      t.deepEqual([killed.length, killed.at(-1), promotions], [3, primary, 1]);
      t.like(cluster.service("/db"), { status: "running", counts: { updated: 3 } });
    }
  });
}

test("an update whose standbys never become ready leaves the primary alone", (t) => {
  const definition = STRATEGIES["that may lack all instances"];
  const cluster = Database.running(definition);
  cluster.apply({ ...definition, cmd: "sick" });
  t.is(cluster.roll().promotions, 0);
  t.deepEqual(cluster.routed(), [2]);
});

test("a primary is killed in the step in which it is unlisted, because no successor is elected before that", (t) => {
  const cluster = Database.running();
  const task = cluster.task(2);
  cluster.apply({ ...DB, cmd: "next" });
  for (let step = 0; step < 800 && cluster.primary() === 2; step++) cluster.run(250);
  t.not(task.killedAt, undefined);
});

test("scaling down keeps the primary, and scaling to 0 stops it last", (t) => {
  for (const definition of [DB, STATELESS]) {
    const cluster = Database.running(definition);
    cluster.apply({ ...definition, instances: 2 });
    t.deepEqual(cluster.roll(), { killed: [1], promotions: 0 });
    cluster.apply({ ...definition, instances: 0 });
    t.deepEqual(cluster.roll(), { killed: [1, 0, 2], promotions: 0 });
    cluster.apply(definition);
    cluster.run(MINUTE);
    t.is(cluster.service("/db").counts.ready, 3);
  }
});

test("a safe drain of two hosts moves the primary last", (t) => {
  for (const [primary, other] of [
    [0, 1],
    [1, 0],
  ]) {
    const cluster = Database.running({ ...STATELESS, constraints: DB.constraints }, primary, 5);
    for (const index of [other, primary]) cluster.drain(cluster.task(index).agent, "safe");
    t.deepEqual(cluster.roll(), { killed: [other, primary], promotions: 1 });
  }
});

test("instances from before the check was added keep their traffic until there is a primary", async (t) => {
  const cluster = Database.running({ ...DB, primaryCheck: undefined });
  cluster.apply(DB);
  while (cluster.service("/db").counts.updated === 0) cluster.run(250);
  t.deepEqual(
    [await cluster.named("db"), cluster.routed()],
    [
      [0, 1],
      [0, 1],
    ],
  );
  cluster.answer(cluster.task(2), 200);
  t.deepEqual([await cluster.named("db"), cluster.routed()], [[2], [2]]);
});

test("after a restore of etcd has lost the service, its name still leads only to the primary", async (t) => {
  const cluster = new Database(3);
  const restore = cluster.backUp();
  cluster.apply(DB);
  cluster.run(MINUTE);
  for (const task of cluster.liveTasks()) cluster.answer(task, indexOf(task) === 1 ? 200 : 503);
  restore();
  cluster.run(MINUTE);
  const orphans = cluster.machine.queries.orphans("/db");
  t.deepEqual([orphans.length, orphans.flatMap(({ index, isReady }) => (isReady ? [index] : []))], [3, [1]]);
});

test("only the neighbors and the dependents of a service with a primary get short TCP timeouts", (t) => {
  const cluster = new Database(3);
  const app = (id: string, more: object = {}) => ({ id, cmd: "serve", cpus: 0.1, mem: 32, networks: [{ name: "cluster" }], ...more });
  cluster.apply(app("/shop/db", { primaryCheck: { command: "is-primary" } }));
  for (const each of [app("/shop/web"), app("/blog/web"), app("/reports/daily", { dependencies: ["/shop/db"] })]) cluster.apply(each);
  cluster.run(MINUTE);
  const limited = cluster.liveTasks().filter(({ info }) => labelOf(info.container.networkInfos[0], SHORT_TCP_TIMEOUTS_LABEL) === "true");
  t.is(cluster.liveTasks().length, 4);
  t.deepEqual(limited.map(({ env }) => env["MARATHON_APP_ID"]).sort(), ["/reports/daily", "/shop/db", "/shop/web"]);
});

test("a primary check is a path or a command, and needs the agent's second check", (t) => {
  const read = (fields: object) => definitions({ id: "db", cmd: "serve", ...fields }).apps[0];
  for (const primaryCheck of [{ path: "/primary", port: 8008 }, { path: "/primary" }, { command: "is-primary", intervalSeconds: 1 }]) {
    const app = read({ primaryCheck });
    t.deepEqual(read(JSON.parse(JSON.stringify(writeApp(app)))).primaryCheck, app.primaryCheck);
    t.like(app.primaryCheck, { timeoutSeconds: 10, path: primaryCheck.path, port: primaryCheck.port });
  }
  const primaryCheck = { path: "/primary" };
  const refusals = [
    [{ primaryCheck: { port: 8008 } }, /neither path nor command/],
    [{ primaryCheck: { path: "/", command: "true" } }, /cannot be combined with command/],
    [{ primaryCheck, healthChecks: [{ protocol: "TCP" }, { path: "/" }] }, /second health check/],
    [{ primaryCheck, portDefinitions: [{ name: "http-api" }], readinessChecks: [{}] }, /readiness check/],
    [{ primaryCheck, everyHost: true }, /everyHost/],
  ];
  for (const [fields, message] of refusals) t.throws(() => read(fields), { message });
});
