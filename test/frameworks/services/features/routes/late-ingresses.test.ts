/** Kills wait for ingresses that are late, also through takeovers and outages (I64). */
import test from "ava";
import { scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { stopInstance } from "../../../../../src/frameworks/services/machine/instances/instances.ts";
import { lateIngressHosts } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { routingKeys } from "../../../../../src/frameworks/services/features/routes/machine/routing-records.ts";
import { pollRoutingTable } from "../../../../../src/frameworks/services/features/routes/ingress-polls.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { SilentCluster } from "../../silent-cluster.ts";
import { TableReader } from "./table-reader.ts";

const SECOND = 1_000;
const WEB = { instances: 2, routes: [{ host: "shop.example" }] };

class Site extends SilentCluster {
  readonly #reader = new TableReader(this);

  constructor(fields: object = {}) {
    super();
    this.apply({ ...WEB, ...fields });
    this.run(4 * SECOND);
    this.follow("a");
  }

  /** The ingress on this host applies the current table. */
  follow(host: string, id: string = host, status: object = {}): void {
    this.#reader.read();
    this.#reader.report({ id, host, ...status });
  }

  replaceTerm(): void {
    this.takeOver();
    this.run(0);
  }

  stopFirst(): void {
    this.command((state) => stopInstance(state, state.instances.byTaskId.get(this.liveTasks()[0].id), "requested"));
  }

  /** `arrivals` has the second from which each ingress follows the table. */
  secondsUntilKill(arrivals: Record<string, number>): number {
    const tasks = this.liveTasks();
    for (let second = 0; second < 60; second++) {
      for (const [host, from] of Object.entries(arrivals)) if (second >= from) this.follow(host);
      this.run(SECOND);
      if (tasks.some(({ killedAt }) => killedAt !== undefined)) return second + 1;
    }
    return Infinity;
  }

  takeOverAndStop(arrivals: Record<string, number>): number {
    this.replaceTerm();
    this.stopFirst();
    return this.secondsUntilKill(arrivals);
  }
}

test("after a takeover, a kill waits for an ingress that is 10 s late, and no longer than needed", (t) => {
  const site = new Site();
  site.follow("b");
  t.is(site.takeOverAndStop({ a: 0, b: 10 }), 11);
  site.run(5 * SECOND);
  t.is(site.takeOverAndStop({ a: 0, b: 0 }), 3);
});

test("a late ingress is awaited through several takeovers, and recognized after a restart of its daemon", (t) => {
  const site = new Site();
  site.replaceTerm();
  site.run(20 * SECOND);
  site.replaceTerm();
  site.stopFirst();
  site.run(20 * SECOND);
  t.is(site.instances().filter(({ stopReason }) => stopReason !== undefined).length, 1);
  site.follow("a", "another process");
  t.is(site.secondsUntilKill({}), 1);
});

test("an ingress that is gone for good delays the kills of one term only", (t) => {
  const site = new Site();
  site.follow("gone");
  t.is(site.takeOverAndStop({ a: 0 }), 30);
  site.run(5 * SECOND);
  t.is(site.takeOverAndStop({ a: 0 }), 3);
});

test("without a stored list, kills wait for the limit of a drain, and the next launch stores the list", (t) => {
  const site = new Site();
  site.store.delete(routingKeys.ingresses);
  t.is(site.takeOverAndStop({ a: 0 }), 30);
  site.run(5 * SECOND);
  t.is(site.takeOverAndStop({ a: 0 }), 3);
});

test("after a restore, a kill waits for an ingress that the backup lacks", (t) => {
  const site = new Site();
  const restore = site.backUp();
  site.follow("b");
  restore();
  site.run(11 * SECOND);
  site.stopFirst();
  t.true(site.secondsUntilKill({ a: 0, b: 10 }) > 10);
});

test("reports are not written, and no ingress makes the store grow", (t) => {
  const site = new Site();
  const record = site.store.get(routingKeys.ingresses);
  site.secondsUntilKill({ a: 0 });
  t.is(site.store.get(routingKeys.ingresses), record);
  site.follow("b");
  t.notDeepEqual(site.store.get(routingKeys.ingresses), record);
  t.is(site.store.get(routingKeys.ingresses).length, record.length);

  for (let number = 0; number < 100; number++) site.follow(`host${number}`);
  t.false(site.store.has(routingKeys.ingresses));
  site.command((state) => scale(state, "/web", 3, {}));
  site.run(SECOND);
  t.is(JSON.parse(new TextDecoder().decode(site.store.get(routingKeys.ingresses))).ingresses.length, 102);
});

test("a new ingress gets its first table when it is stored, or after 5 s", async (t) => {
  const site = new Site();
  const clock = new ManualClock();
  const writes = [];
  const read = (run) => site.machine.command(site.now, run);
  const machine = { clock, read, readBetweenCommands: read, command: () => new Promise((resolve) => writes.push(resolve)), watchers: new Set() };
  const served = [];
  for (const host of ["a", "b", "c"]) {
    void pollRoutingTable(machine, { id: host, host, httpPort: 80, httpsPort: 443 }, new AbortController().signal).then(() => served.push(host));
  }
  const after = async (action) => [action(), await new Promise(setImmediate), served.join()].at(-1);
  t.is(await after(() => {}), "a");
  t.is(await after(writes[0]), "a,b");
  t.is(await after(() => clock.advance(5 * SECOND)), "a,b,c");
});

test("a pause of the framework does not count against an ingress", (t) => {
  const site = new Site();
  site.stopFirst();
  site.skip(60 * SECOND);
  t.is(site.secondsUntilKill({ a: 10 }), 11);
});

test("the time without a master does not count against an ingress", (t) => {
  const site = new Site();
  site.stopFirst();
  site.machine.handle({ type: "disconnected", leader: undefined, reason: "no leader" }, site.now);
  site.run(60 * SECOND);
  site.failOver();
  t.is(site.secondsUntilKill({ a: 10 }), 11);
});

test("a kill waits for the ingress while the other instance is listed but not ready, and not when that has ended", (t) => {
  const site = new Site({ healthChecks: [{ protocol: "TCP" }], upgradeStrategy: { maximumOverCapacity: 0, minimumHealthCapacity: 0.5 } });
  const [first, second] = site.liveTasks();
  site.stopFirst();
  site.report(second, { healthy: false });
  site.run(10 * SECOND);
  t.is(first.killedAt, undefined);
  site.crash(second);
  site.run(250);
  t.not(first.killedAt, undefined);
});

test("an instance that only the previous term has listed is drained too", (t) => {
  const site = new Site({ healthChecks: [{ protocol: "TCP" }] });
  const [first, second] = site.liveTasks();
  site.report(first, { healthy: false });
  site.run(0);
  site.replaceTerm();
  // The order of the replies decides whether the failing instance is listed for a moment.
  site.command((state) => (state.instances.byTaskId.get(first.id).wasReady = false));
  site.stopFirst();
  t.deepEqual([site.secondsUntilKill({ a: 10 }), second.killedAt], [11, undefined]);
});

test("a kill waits for an ingress that may have a route which was removed just before a takeover", (t) => {
  const site = new Site();
  site.apply({ instances: 2 });
  t.is(site.takeOverAndStop({ a: 10 }), 11);
});

const CLOSED = { httpPort: undefined, httpsPort: undefined };

test("an ingress whose ports were closed for a moment is not awaited as a second one", (t) => {
  const site = new Site();
  site.follow("a", "a", CLOSED);
  site.stopFirst();
  t.is(site.secondsUntilKill({ a: 0 }), 3);
});

test("an ingress whose ports were closed until a takeover is not awaited as a second one", (t) => {
  const site = new Site();
  site.follow("a", "a", CLOSED);
  site.run(5 * SECOND);
  t.is(site.takeOverAndStop({ a: 0 }), 3);
});

test("an ingress is late from a change of the service until it confirms that, also after it was given up", (t) => {
  const site = new Site();
  const late = (onlyAbsent) => site.command((state) => lateIngressHosts(state, "/web", onlyAbsent));
  site.follow("b");
  t.deepEqual(late(), []);
  site.stopFirst();
  t.deepEqual([late(), late(true)], [["a", "b"], []]);
  site.run(60 * SECOND);
  site.follow("a");
  t.deepEqual([late(), late(true)], [["b"], ["b"]]);
  site.follow("b");
  t.deepEqual(late(), []);
});
