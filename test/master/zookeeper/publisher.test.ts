import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import type { ClientTls } from "../../../src/core/model/access/client-tls.ts";
import { readZooKeeperUrl, type ZooKeeperAccess } from "../../../src/core/model/zookeeper-url.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { Publisher } from "../../../src/master/zookeeper/publisher.ts";
import { eventually } from "../../support/time/eventually.ts";
import { FakeZooKeeper } from "../../support/fakes/fake-zookeeper.ts";
import { selfSigned } from "../../support/self-signed.ts";
import { TcpProxy } from "../../support/fakes/tcp-proxy.ts";
import { withDeadline } from "../../../src/util/async/abort.ts";

const fastClock: Clock = { ...systemClock, now: () => 3 * systemClock.now(), after: (ms, act) => systemClock.after(ms / 3, act) };

const httpOf = (master: number) => ({ hostname: `m${master}.example`, ip: `10.0.0.${master}`, port: 5050 });

/** Masters that publish in one ZooKeeper. */
class Masters implements AsyncDisposable {
  readonly logged: Record<string, any>[] = [];
  readonly #masters = new Map<number, { publisher: Publisher; stop: () => Promise<void> }>();
  readonly #url: ZooKeeperAccess;

  readonly #clock: Clock;

  constructor(url: string, clock = fastClock, tls?: ClientTls) {
    this.#clock = clock;
    const read = readZooKeeperUrl(url);
    if (!read.ok) throw new Error(read.error);
    this.#url = { ...read.value, tls };
  }

  start(...masters: readonly number[]): this {
    for (const master of masters) {
      const destination = { write: (line: string) => void this.logged.push(JSON.parse(line)) };
      const log = createLogger({ service: "mesarch-master", role: "master", name: `m${master}`, level: "info", destination });
      const publisher = new Publisher({ url: this.#url, self: httpOf(master), clock: this.#clock, random: seededRandom(master), log });
      const stopping = new AbortController();
      const done = publisher.run(stopping.signal);
      this.#masters.set(master, { publisher, stop: () => (stopping.abort(), done) });
    }
    return this;
  }

  /** Announces a leader to all running masters, or only to those in `knowing`. */
  lead(master: number, revision: number, knowing: readonly number[] = [...this.#masters.keys()]): this {
    for (const each of knowing) {
      this.#masters
        .get(each)
        ?.publisher.update({ clusterId: "c1", leader: { epoch: { generation: 1, revision }, isSelf: each === master, http: httpOf(master) } });
    }
    return this;
  }

  /** Notifies a master that there is no leader. */
  forget(master: number): void {
    this.#masters.get(master)?.publisher.update({ clusterId: "c1" });
  }

  async stop(master: number): Promise<void> {
    await this.#masters.get(master)?.stop();
    this.#masters.delete(master);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#masters.keys()].map((master) => this.stop(master)));
  }
}

/** Returns the published masters in the order in which clients see them. */
const found = (zooKeeper: FakeZooKeeper, path = "/mesos"): number[] =>
  zooKeeper.children(path).map(({ data }) => Number(/10\.0\.0\.(\d)/.exec(data)?.[1]));

async function finds(t: ExecutionContext, zooKeeper: FakeZooKeeper, leader: number, candidates: readonly number[]): Promise<void> {
  const all = [leader, ...candidates.toSorted()];
  await eventually(`masters ${all} are found`, () => {
    const [first, ...others] = found(zooKeeper);
    return String([first, ...others.toSorted()]) === String(all);
  });
  t.pass();
}

test("the leader is published first, in Mesos' format, and the standbys after it", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using _masters = new Masters(`zk://${zooKeeper.address}/a/mesos`).start(0, 1, 2).lead(1, 5);
  await eventually("all masters are published", () => found(zooKeeper, "/a/mesos").length === 3);
  const [first] = zooKeeper.children("/a/mesos");
  t.regex(first!.name, /^json\.info_\d{10}$/);
  const info = JSON.parse(first!.data);
  t.like(info, { ip: 0x0100_000a, port: 5050, pid: "master@10.0.0.1:5050", hostname: "m1.example", version: "1.11.0" });
  t.deepEqual(info.address, { hostname: "m1.example", ip: "10.0.0.1", port: 5050 });
  t.is(found(zooKeeper, "/a/mesos")[0], 1);
  t.deepEqual(zooKeeper.nodes.get("/a/mesos")!.access, ["31 world anyone"]);
});

test("with credentials, everyone may read the nodes but only masters may change them", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using _masters = new Masters(`zk://user:pass@word@${zooKeeper.address}/mesos`).start(0).lead(0, 5);
  await eventually("the master is published", () => found(zooKeeper).length === 1);
  t.deepEqual(zooKeeper.credentials, ["digest user:pass@word"]);
  for (const { access } of zooKeeper.nodes.values()) t.deepEqual(access, ["1 world anyone", "31 auth "]);
});

test("over TLS, both sides authenticate with certificates", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-zk-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const [certificate, key] = await selfSigned(directory);
  await using zooKeeper = await FakeZooKeeper.start({ cert: certificate, key, ca: certificate, requestCert: true, rejectUnauthorized: true });
  const url = `zk://${zooKeeper.address.replace("127.0.0.1", "localhost")}/mesos`;
  await using _known = new Masters(url, fastClock, { ca: certificate, certificate, key }).start(0).lead(0, 5);
  await eventually("the master is published", () => found(zooKeeper).length === 1);
  for (const [tls, expectedError] of [
    [{ ca: certificate }, /requires a valid client certificate/],
    [undefined, /closes the connection/],
  ] as const) {
    await using untrusted = new Masters(url, fastClock, tls).start(1);
    await eventually("the master logs why it cannot be published", () => untrusted.logged.some(({ error }) => expectedError.test(error?.chain[0])));
  }
  t.deepEqual(found(zooKeeper), [0]);
});

test("the next leader becomes first immediately, before the dead leader's session expires", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0, 1, 2).lead(0, 5);
  await finds(t, zooKeeper, 0, [1, 2]);
  const firsts = new Set<number | undefined>();
  const remove = zooKeeper.remove.bind(zooKeeper);
  // Only removals can change the first node. All removals of one request happen before any client can read.
  zooKeeper.remove = (path) => {
    remove(path);
    queueMicrotask(() => firsts.add(found(zooKeeper)[0]));
  };
  masters.lead(2, 9, [1, 2]);
  await finds(t, zooKeeper, 2, [0, 1]);
  t.deepEqual([...firsts], [2], "no standby was first in between");
  masters.lead(0, 5, [0]);
  await finds(t, zooKeeper, 2, [0, 1]);
});

test("a broken connection changes nothing; an expired session is replaced by another", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using _masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0, 1).lead(0, 5);
  await finds(t, zooKeeper, 0, [1]);
  const before = zooKeeper.children("/mesos");
  const lists = () => zooKeeper.requests.filter((each) => each === "list /mesos").length;
  const listsBefore = lists();
  zooKeeper.drop();
  await eventually("both masters have reconnected", () => lists() >= listsBefore + 2);
  t.deepEqual(zooKeeper.children("/mesos"), before);
  const old = zooKeeper.sessions;
  zooKeeper.expire(...old);
  await finds(t, zooKeeper, 0, [1]);
  t.false(zooKeeper.sessions.some((session) => old.includes(session)));
});

test("a standby publishes a leader that cannot reach ZooKeeper, until the leader can", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(1, 2).lead(0, 5);
  await eventually("the leader is first", () => found(zooKeeper)[0] === 0);
  masters.start(0).lead(0, 5, [0]);
  await finds(t, zooKeeper, 0, [1, 2]);
  await masters.stop(0);
  t.not(found(zooKeeper)[0], 0, "a stopped master is removed immediately");
});

test("standbys remove their nodes when there is no leader", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0, 1, 2).lead(0, 5);
  await finds(t, zooKeeper, 0, [1, 2]);
  for (const each of [1, 2]) masters.forget(each);
  await masters.stop(0);
  await eventually("no master is published", () => found(zooKeeper).length === 0);
  t.pass();
});

/** Returns each warning as its error code and message. */
const warnings = ({ logged }: Masters): string[] =>
  logged.filter(({ level }) => level === "warn").map(({ error }) => `${error.code ?? ""}: ${error.chain[0]}`);

const waitForWarning = (masters: Masters, text: string) =>
  eventually(`a warning: ${text}`, () => warnings(masters).some((each) => each.includes(text)));

test("servers that are down, unresponsive or send garbage cause one warning, and publishing resumes when one recovers", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using proxy = await TcpProxy.start(Number(zooKeeper.address.split(":")[1]));
  const [closedPort] = await freePorts(1);
  zooKeeper.fault = "silent";
  await using masters = new Masters(`zk://127.0.0.1:${closedPort},127.0.0.1:${proxy.port}/mesos`).start(0).lead(0, 5);
  await waitForWarning(masters, `unavailable: 127.0.0.1:${closedPort} refuses connections; 127.0.0.1:${proxy.port} does not answer`);
  const random = seededRandom(7);
  for (let i = 0; i < 20; i += 1) {
    zooKeeper.fault = { says: Buffer.from(random.hex(1 + i * 3), "hex") };
    proxy.cut();
    proxy.heal();
    await delay(10);
  }
  zooKeeper.fault = undefined;
  proxy.cut();
  proxy.heal();
  await eventually("the master is published", () => found(zooKeeper).length === 1);
  await eventually("the recovery is logged", () => masters.logged.some(({ msg }) => msg.includes("again")));
  t.is(warnings(masters).length, 1, "once");
});

test("a request that ZooKeeper rejects is logged and retried", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  zooKeeper.isLocked = true;
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0).lead(0, 5);
  await waitForWarning(masters, "the credentials do not allow it");
  zooKeeper.isLocked = false;
  await eventually("the master is published", () => found(zooKeeper).length === 1);
  t.pass();
});

test("foreign nodes are not removed, and cause a warning if clients would follow them", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  zooKeeper.put("/mesos", "");
  for (const [name, data] of [
    ["log_replicas", ""],
    ["json.info_-000000001", "no JSON"],
    ["json.info_0000000099", "null"],
  ] as const)
    zooKeeper.put(`/mesos/${name}`, data);
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0, 1).lead(0, 5);
  await eventually("both masters are published", () => zooKeeper.nodes.size === 6);
  await waitForWarning(masters, "conflict: /mesos/json.info_-000000001 was not written by a master of this cluster");
  t.pass();
});

const MESOS_NODE = "/mesos/json.info_0000000099";
const MESOS_INFO = JSON.stringify({ id: "7b1bb3c5-1f1a-4b3f-8a6e-0d3b5c5e0a11", pid: "master@10.0.0.9:5050" });

test("masters stay out of a path while a Mesos master has a node there", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  zooKeeper.put("/mesos", "");
  zooKeeper.put(MESOS_NODE, MESOS_INFO);
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0, 1).lead(0, 5);
  const warnings = () => masters.logged.filter((line) => JSON.stringify(line).includes("the masters stay out of ZooKeeper"));
  await eventually("both masters warn", () => warnings().length === 2);
  t.deepEqual(
    zooKeeper.requests.filter((each) => each.startsWith("create")),
    [],
  );
  zooKeeper.remove(MESOS_NODE);
  await finds(t, zooKeeper, 0, [1]);
});

test("masters leave a path when a Mesos master joins it behind them", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using _masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0, 1, 2).lead(0, 5);
  await finds(t, zooKeeper, 0, [1, 2]);
  zooKeeper.put(MESOS_NODE, MESOS_INFO);
  await finds(t, zooKeeper, 9, []);
});

test("a path with a thousand numbered nodes is not read", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  zooKeeper.put("/mesos", "");
  for (let i = 0; i < 1_000; i += 1) zooKeeper.put(`/mesos/x_${i}`, "");
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0).lead(0, 5);
  await waitForWarning(masters, "has 1000 numbered nodes");
  t.false(zooKeeper.requests.some((each) => each.startsWith("read")));
});

test("a stopping leader stays first until its successor is published, so that clients are never sent to a standby", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  const clock = new ManualClock();
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`, clock).start(0, 1).lead(0, 5);
  const afterTick = <T>(check: () => T) => (clock.advance(10), check());
  await eventually("both masters are published", () => afterTick(() => found(zooKeeper).length === 2));
  const hadSuccessor: boolean[] = [];
  const remove = zooKeeper.remove.bind(zooKeeper);
  zooKeeper.remove = (path) => {
    hadSuccessor.push(zooKeeper.children("/mesos").some(({ data }) => data.includes("1-6-c1")));
    remove(path);
  };
  const requestsBefore = zooKeeper.requests.length;
  let isStopped = false;
  const stopped = masters.stop(0).then(() => (isStopped = true));
  // The clock does not advance here, so the stopping leader does not time out.
  await eventually("the leader checks for a successor", () => isStopped || zooKeeper.requests.length > requestsBefore);
  t.deepEqual(found(zooKeeper), [0, 1]);
  masters.lead(1, 6);
  await eventually("the next leader is first", () => afterTick(() => found(zooKeeper)[0] === 1));
  await eventually("the old leader has stopped", () => afterTick(() => isStopped));
  await stopped;
  t.deepEqual(found(zooKeeper), [1]);
  t.deepEqual([...new Set(hadSuccessor)], [true]);
});

test("a master stops promptly even if ZooKeeper does not respond", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  await using masters = new Masters(`zk://${zooKeeper.address}/mesos`).start(0).lead(0, 5);
  await eventually("the master is published", () => found(zooKeeper).length === 1);
  zooKeeper.fault = "silent";
  masters.lead(0, 6);
  await eventually("a request is pending", () => zooKeeper.ignoredChunks > 0);
  using limit = withDeadline(undefined, 3_000, fastClock);
  await masters.stop(0);
  t.false(limit.signal.aborted);
});

test("all servers are tried before the first backoff delay", async (t) => {
  await using zooKeeper = await FakeZooKeeper.start();
  const others = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  // The clock does not advance, so a backoff delay would never end.
  await using _masters = new Masters(`zk://${[...others, zooKeeper.address].join(",")}/mesos`, new ManualClock()).start(0).lead(0, 5);
  await eventually("the master is published", () => found(zooKeeper).length === 1);
  t.pass();
});
