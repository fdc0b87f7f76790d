/** Instances of a framework share a store and take over from each other, on a cluster of real processes. */
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import {
  type Campaign,
  campaign,
  type CampaignOptions,
  type FrameworkStore,
  MemoryStore,
  storeLimits,
  type Term,
  WritePipeline,
} from "../../../src/sdk/index.ts";
import { loseData, restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { EtcdGateway } from "../../support/clusters/etcd-gateway.ts";
import { eventually } from "../../support/time/eventually.ts";
import { MesarchProcess } from "../../support/clusters/mesarch-process.ts";
import type { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { sharedCluster } from "../shared-cluster.ts";

const shared = sharedCluster({ masters: 2, agents: 1, etcd: { members: 1 } });

class Counter extends MesarchProcess {
  constructor(t: ExecutionContext, address: string, takeoverAfterMs: number) {
    super([shared().addresses.join(","), address, String(takeoverAfterMs)], {}, [
      "--disable-warning=ExperimentalWarning",
      "test/support/counting-instance.ts",
    ]);
    this.start();
    t.teardown(() => this.end("SIGKILL").then(() => {}));
  }

  /** The fields of the complete lines that begin with `event`. */
  lines(event: string): string[][] {
    const complete = this.text.split("\n").slice(0, -1);
    return complete.filter((line) => line.startsWith(`${event} `)).map((line) => line.split(" ").slice(1));
  }

  async printed(event: string, count = 1): Promise<string[]> {
    return eventually(`"${event}" of ${this.args[1]}`, async () => this.lines(event)[count - 1]);
  }

  async countsOn(): Promise<void> {
    await this.printed("count", this.lines("count").length + 20);
  }
}

function newInstance(t: ExecutionContext, name: string, options: Partial<CampaignOptions> = {}): Campaign {
  const instance = campaign({ masters: shared().addresses, framework: { name }, ...options });
  t.teardown(() => instance.close());
  return instance;
}

async function nextTerm(instance: Campaign): Promise<Term> {
  return (await instance[Symbol.asyncIterator]().next()).value as Term;
}

async function textOf(store: FrameworkStore, key: string): Promise<string | undefined> {
  const entry = await store.get(key);
  return entry && Buffer.from(entry.value).toString();
}

async function launch(cluster: ProcessCluster, { session }: Term, id: string): Promise<void> {
  for await (const event of session.events) {
    if (event.type !== "offers") continue;
    await session.launch(event.offers[0]!, [cluster.witnesses.task(id)]);
    break;
  }
  await cluster.witnesses.started([id]);
}

test.serial(
  "18.2, 18.6, 18.7, I37, I38 a counter loses and repeats nothing through leader kills, an outage of etcd, SIGSTOP, SIGKILL and SIGTERM",
  async (t) => {
    const cluster = shared();
    const a = new Counter(t, "a", 10_000);
    const [, frameworkId] = await a.printed("active");
    // Only a closed stream can end the terms of these two within the test's time.
    const b = new Counter(t, "b", 600_000);
    t.deepEqual(await b.printed("standby"), ["a"]);

    const leader = await cluster.leader();
    await cluster.kill(leader);
    await a.countsOn();
    leader.start();
    await cluster.whole();
    await cluster.etcd.kill(0);
    await eventually("the end of the leadership", () =>
      cluster.operator.status({ timeoutMs: 300 }).then(
        () => false,
        ({ code }) => code === "no_leader",
      ),
    );
    await cluster.etcd.restart(0);
    await a.countsOn();
    t.deepEqual([a.lines("active").length, b.lines("active").length], [1, 0], "no takeover so far");

    await cluster.whole();
    a.pause();
    await cluster.kill(await cluster.leader());
    t.deepEqual((await b.printed("active")).slice(0, 2), ["2", frameworkId]);
    await b.countsOn();
    a.resume();
    t.deepEqual(await a.printed("ended"), ["1", "FrameworkFailedOverError"]);
    t.deepEqual(await a.printed("standby"), ["b"]);

    await cluster.kill(b);
    t.deepEqual((await a.printed("active", 2)).slice(0, 2), ["3", frameworkId]);
    const c = new Counter(t, "c", 600_000);
    await c.printed("standby");
    a.pause();
    t.is((await c.printed("active"))[0], "4");
    a.resume();
    await a.printed("standby", 2);
    t.like(await c.end("SIGTERM"), { code: 0 });
    t.is((await a.printed("active", 3))[0], "5");
    await a.countsOn();

    // Each write raises the value and the version by one, so they differ as soon as one is lost or applied twice.
    const counts = [a, b, c].flatMap((each) => each.lines("count"));
    t.deepEqual(
      counts.filter(([value, version]) => value !== version),
      [],
    );
    t.is(new Set(counts.map(([value]) => value)).size, counts.length);
    t.is((await cluster.operator.frameworks()).filter(({ record }) => record?.info?.name === "counter").length, 1);
  },
);

test.serial("18.6, I9 a graceful stop hands over a running task, and the old instance's calls are rejected", async (t) => {
  const cluster = shared();
  const options = { takeoverAfterMs: 600_000, framework: { name: "graceful", failoverTimeoutSeconds: 0 } };
  const [a, b] = ["a", "b"].map((address) => newInstance(t, "graceful", { ...options, address })) as [Campaign, Campaign];
  const first = await nextTerm(a);
  await launch(cluster, first, "handed-over");
  const next = nextTerm(b);
  await eventually("a standby", async () => b.activeAddress === "a");
  await a.close();
  const second = await next;
  t.deepEqual([first.signal.aborted, second.session.frameworkId, b.activeAddress], [true, first.session.frameworkId, "b"]);
  await t.throwsAsync(first.store.write([{ key: "k", value: "late" }]), { code: "cancelled" });
  t.deepEqual(await cluster.witnesses.disturbed(["handed-over"]), []);
  await second.session.kill("handed-over");
  await cluster.witnesses.ended(["handed-over"]);
});

/** Returns the outcome of each call, for comparison. */
async function exercise(store: FrameworkStore): Promise<unknown[]> {
  const largest = Array.from({ length: storeLimits.writeChanges }, (_, i) => ({
    key: `p/${i}`,
    value: "x".repeat(6_000),
    secret: true,
    ifVersion: 0,
  }));
  const calls: (() => Promise<unknown>)[] = [
    () => store.get("a"),
    () =>
      store.write([
        { key: "a", value: "é", ifVersion: 0 },
        { key: "empty", value: new Uint8Array() },
      ]),
    () =>
      store.write([
        { key: "b", value: "2" },
        { key: "a", value: "2", ifVersion: 7 },
      ]),
    () => store.write([{ key: "", value: "2" }]),
    () => store.write(largest),
    () =>
      store.write([
        { key: "p/0", value: null },
        { key: "missing", value: null },
      ]),
    () => store.write([]),
    () => store.get("empty"),
    () => store.list({ prefix: "p/1", after: "p/10", limit: 3 }),
    () => Array.fromAsync(store.entries()),
    () => Promise.all([1, 2, 3].map((i) => store.write([{ key: "a", value: String(i) }]))),
    () => store.get("a"),
    async () => store.usage,
  ];
  const outcomes: unknown[] = [];
  for (const call of calls) outcomes.push(await call().catch(({ code, message }) => `${code}: ${message}`));
  return outcomes;
}

test.serial("18.2 the store in memory behaves like the store in the masters", async (t) => {
  const outcomes = await exercise((await nextTerm(newInstance(t, "contract"))).store);
  t.deepEqual(outcomes.slice(0, 5), [undefined, 1, "conflict: the key 'a' is at version 1, not at version 7", "invalid: a key must not be empty", 2]);
  t.deepEqual(outcomes, await exercise(new MemoryStore()));
});

test.serial("18.9 operators list a store with its size, and delete it once its instance has stopped", async (t) => {
  const cluster = shared();
  const instance = newInstance(t, "listed", { address: "http://a:80" });
  const pipeline = new WritePipeline((await nextTerm(instance)).store);
  await Promise.all(Array.from({ length: 1_500 }, (_, i) => pipeline.write([{ key: `k${i}`, value: "v" }])));
  t.regex((await cluster.command("store", "list")).out, /listed +- +1500 +\d+KiB +1 .* http:\/\/a:80/);
  t.regex((await cluster.command("store", "delete", "listed", "--yes")).err, /is in use/);
  await instance.close();
  t.regex((await cluster.command("store", "delete", "listed")).err, /not confirmed.*1500 keys/);
  const { id } = (await cluster.operator.stores()).find(({ name }) => name === "listed")!;
  t.is((await cluster.command("store", "delete", "listed", "--yes")).code, 0);
  t.is((await cluster.command("store", "delete", "listed", "--yes")).code, 3);
  await eventually("the deletion of its rows", async () => (await cluster.operator.stores()).every((store) => store.id !== id));
  t.is(await new EtcdGateway(cluster.etcd).count(`mesarch/k/${id}/`), 0);
});

async function restoreRegistry(cluster: ProcessCluster, ...args: string[]): Promise<void> {
  const command = ["registry", "restore", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`, "--yes", ...args];
  await eventually("registry restore", async () => (await cluster.command(...command)).code === 0);
  for (const master of cluster.masters) master.start();
}

test.serial("18.8 a restore and a loss of etcd each end the term, and the next term has a new generation and the same framework", async (t) => {
  const cluster = shared();
  const instance = newInstance(t, "restored");
  const first = await nextTerm(instance);
  await launch(cluster, first, "through-restores");
  await first.store.write([{ key: "k", value: "in the backup" }]);
  const backup = join(cluster.directory, "backup");
  await saveData(cluster.etcd, backup);
  await first.store.write([{ key: "k", value: "after the backup" }]);
  const { clusterId } = await cluster.operator.status();

  await cluster.kill(...cluster.masters);
  const pending = t.throwsAsync(first.store.write([{ key: "k", value: "pending" }]), { message: /the registry was restored/ });
  await restoreData(cluster.etcd, backup);
  await restoreRegistry(cluster);
  await pending;
  const second = await nextTerm(instance);
  t.true(second.generation > first.generation);
  t.is(await textOf(second.store, "k"), "in the backup");

  await cluster.kill(...cluster.masters);
  await loseData(cluster.etcd);
  await restoreRegistry(cluster, "--empty", `--cluster=${clusterId}`);
  await t.throwsAsync(second.store.get("k"), { message: /the registry was restored/ });
  const third = await nextTerm(instance);
  t.true(third.generation > second.generation);
  t.deepEqual([await textOf(third.store, "k"), third.session.frameworkId], [undefined, first.session.frameworkId]);
  await cluster.whole();
  t.deepEqual(await cluster.witnesses.disturbed(["through-restores"]), []);
});
