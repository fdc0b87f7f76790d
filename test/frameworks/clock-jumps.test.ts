/** Tests that both frameworks keep their deadlines when a host's clock is set (11.3). It must find the bugs in chaos/bugs/tests/clocks.ts. */
import { setImmediate } from "node:timers/promises";
import test from "ava";
import { ClockWatch } from "../../src/frameworks/services/assembly/clock-watch.ts";
import { Catalog } from "../../src/frameworks/services/features/images/catalog.ts";
import { lineageOf, startOf } from "../../src/frameworks/services/lineage.ts";
import { remove } from "../../src/frameworks/services/machine/commands/commands.ts";
import { findOutdatedServices } from "../../src/frameworks/services/machine/secrets/secret-history.ts";
import { putSecret } from "../../src/frameworks/services/machine/secrets/secrets.ts";
import { MemoryStore, TaskState, type Term } from "../../src/sdk/index.ts";
import { ManualClock } from "../support/time/manual-clock.ts";
import { SimulatedCluster as CronCluster } from "./cron/driver.ts";
import { SimulatedCluster } from "./services/driver.ts";
import { CopyCluster } from "./services/machine/volumes/copies/copy-cluster.ts";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };

function running(fields: object, { errorMs = 0, hasClusterClock = true } = {}): SimulatedCluster {
  const cluster = new SimulatedCluster(2, { volumeRetentionMs: DAY });
  cluster.hasClusterClock = hasClusterClock;
  cluster.takeOverWithClock(errorMs);
  cluster.command((state) => putSecret(state, "", "key", Buffer.from("first")));
  cluster.apply(fields, { isAdmin: true });
  cluster.run(MINUTE);
  cluster.hasClusterClock = true;
  return cluster;
}

function pass(cluster: SimulatedCluster, ms: number): void {
  cluster.run(SECOND);
  cluster.skip(ms);
  cluster.run(10 * SECOND);
}

const volumeCount = (cluster: SimulatedCluster): number => cluster.agents.flatMap(({ total }) => total.volumes()).length;

for (const hasClusterClock of [true, false]) {
  const records = hasClusterClock ? "" : ", with records of release 0.6.0";

  test(`running instances stay ready when the clock is set back${records} (11.3)`, (t) => {
    for (const errorMs of [2 * HOUR, ...(hasClusterClock ? [59 * SECOND] : [])]) {
      const cluster = running({ instances: 2 }, { errorMs, hasClusterClock });
      cluster.takeOverWithClock(0);
      cluster.run(0);
      t.like(cluster.instances(), [{ isReady: true }, { isReady: true }]);
    }
  });

  for (const days of [3, -3]) {
    test(`a removed service keeps its volume for a day across jumps of ${days} days${records} (11.3)`, (t) => {
      const cluster = running(VOLUME, { hasClusterClock });
      cluster.command((state) => remove(state, "/web", {}));
      for (const jumps of [1, 2, 3]) {
        cluster.takeOverWithClock(jumps * days * DAY);
        pass(cluster, 8 * HOUR - MINUTE);
        t.is(volumeCount(cluster), 1);
      }
      t.is(Math.ceil((cluster.machine.queries.removals()[0]!.keptUntil! - cluster.now) / MINUTE), 3);
      pass(cluster, 3 * MINUTE);
      t.is(volumeCount(cluster), 0);
    });
  }
}

test("a new term with another clock stops no instance (11.3)", (t) => {
  const cluster = running({ ...VOLUME, instances: 2 });
  const before = cluster.instances().map(({ taskId }) => ({ taskId, isReady: true }));
  t.is(before.length, 2);
  for (const errorMs of [365 * DAY, -365 * DAY, 0]) {
    cluster.takeOverWithClock(errorMs);
    cluster.run(MINUTE);
    t.like(cluster.instances(), before);
  }
});

test("a retention that an earlier release has begun again does not end at its old stamp (11.3)", (t) => {
  const cluster = running(VOLUME);
  cluster.command((state) => remove(state, "/web", {}));
  pass(cluster, 23 * HOUR);
  const [key, value] = [...cluster.store].find(([each]) => each.startsWith("removed/"))!;
  cluster.store.set(key, Buffer.from(JSON.stringify({ ...JSON.parse(Buffer.from(value).toString()), keptUntil: cluster.now + DAY })));
  cluster.takeOver();
  pass(cluster, 23 * HOUR);
  t.is(volumeCount(cluster), 1);
});

test("an unreachable instance is replaced after its delay, whatever the clocks of the leader and the framework show (11.3)", (t) => {
  const cluster = running({ unreachableStrategy: { inactiveAfterSeconds: 3_600 } }, { errorMs: DAY });
  const [{ agentId }] = cluster.instances();
  const hasReplacement = (): boolean => cluster.instances().some((each) => each.agentId !== agentId);
  cluster.setReachable(
    cluster.agents.find(({ id }) => id === agentId)!,
    false,
  );
  pass(cluster, 30 * MINUTE);
  cluster.takeOverWithClock(2 * DAY);
  pass(cluster, 25 * MINUTE);
  t.false(hasReplacement());
  pass(cluster, 10 * MINUTE);
  t.true(hasReplacement());
});

test("only a change of its secret makes an instance outdated after the clock is set back (11.3)", (t) => {
  const cluster = running({ secrets: { key: { source: "key" } }, env: { KEY: { secret: "key" } } }, { errorMs: DAY });
  const outdated = (): string[] =>
    cluster.command((state) => {
      const steps = findOutdatedServices(state, "", ["key"]);
      for (let step = steps.next(); ; step = steps.next()) if (step.done) return [...step.value.get("key")!];
    });
  cluster.takeOverWithClock(0);
  t.deepEqual(outdated(), []);
  cluster.command((state) => putSecret(state, "", "key", Buffer.from("second")));
  t.deepEqual(outdated(), ["/web"]);
});

test("a stand-in keeps the hours that only it has when all clocks jump ahead (11.3)", (t) => {
  const cluster = CopyCluster.running({ durability: { everySeconds: 300 } });
  cluster.powerOff(cluster.agents[1]);
  cluster.run(2 * HOUR + 11 * MINUTE);
  cluster.takeOverWithClock(30 * DAY);
  cluster.setReachable(cluster.agents[1], true);
  cluster.run(20 * MINUTE);
  t.deepEqual(cluster.volumeHosts, ["agent0", "agent1", "agent2"]);
});

test("an image from before a restore is kept for a week of the cluster clock (11.3)", async (t) => {
  let clusterMs = 0;
  const term = { generation: 2, store: new MemoryStore(), clusterClockMs: () => clusterMs } as unknown as Term;
  const lineage = await lineageOf(term, () => "lineage2", 100 * DAY);
  clusterMs += DAY;
  for (const now of [50 * DAY, 200 * DAY]) {
    const catalog = new Catalog(startOf(term, lineage, now));
    catalog.report({ url: "http://a", images: [{ owner: "", digest: "d", storedAt: 99 * DAY }] } as never, now, Infinity);
    t.deepEqual([catalog.expired(now + 5 * DAY).length, catalog.expired(now + 7 * DAY).length], [0, 1]);
  }
});

test("a jump of the clock ends the term, but not without a leader, and at most once in five minutes (11.3)", async (t) => {
  const clock = new ManualClock();
  const watch = new ClockWatch(clock);
  let ends = 0;
  const session = { leader: "m1" as string | undefined, close: async () => void (ends += 1) };
  const beginTerm = (): void => void watch.watch({ session, signal: new AbortController().signal } as never, { warn: () => {} });
  async function endsAfter(jumpMs: number, waitMs: number = 2 * SECOND): Promise<number> {
    clock.setWall(clock.wall() + jumpMs);
    clock.advance(waitMs);
    await setImmediate();
    return ends;
  }
  beginTerm();
  t.is(await endsAfter(20 * SECOND), 0);
  session.leader = undefined;
  t.is(await endsAfter(-HOUR), 0);
  session.leader = "m1";
  t.is(await endsAfter(0), 1);
  beginTerm();
  t.is(await endsAfter(HOUR, 4 * MINUTE), 1);
  t.is(await endsAfter(0, MINUTE), 2);
});

test("cron keeps the pause before a retry across a takeover with another clock (11.3)", (t) => {
  for (const skewMs of [HOUR, -HOUR]) {
    const cluster = new CronCluster();
    cluster.endOf = () => TaskState.TASK_FAILED;
    cluster.apply({ name: "a", schedule: "R1//PT1H", retries: 1, retryDelay: 30 });
    cluster.pass(10 * SECOND);
    cluster.skewMs = skewMs;
    cluster.takeOver();
    cluster.pass(15 * SECOND);
    t.is(cluster.starts.length, 1);
    cluster.pass(10 * SECOND);
    t.is(cluster.starts.length, 2);
  }
});

test("an interval that was defined while the clock was ahead keeps running after the correction (11.3)", (t) => {
  const cluster = new CronCluster();
  cluster.skewMs = DAY;
  cluster.apply({ name: "a", schedule: "R//PT10M" });
  cluster.pass(MINUTE);
  cluster.skewMs = 0;
  cluster.pass(30 * MINUTE);
  t.deepEqual(cluster.minutes("a"), [1_440, 10, 20, 30]);
});
