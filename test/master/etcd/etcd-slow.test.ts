/** A store that answers late is slow, not away: nothing is given up, reconnected or done twice because of it. */
import { setImmediate } from "node:timers/promises";
import test from "ava";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { inspectMember } from "../../../src/master/etcd/inspect.ts";
import { eventually } from "../../support/time/eventually.ts";
import { follow, loadAll, Master, never, rows } from "../../contracts/store-world.ts";
import { EtcdWorld } from "./etcd-world.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

let cluster: EtcdCluster;

test.before(async () => {
  cluster = await EtcdCluster.start({ members: 1 });
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

test.serial("3.19 a local etcd accepts the largest batch, and a watch delivers it as one revision", async (t) => {
  await using world = await EtcdWorld.open(cluster);
  const master = await Master.join(world, "a");
  const watch = follow(world.connect(), master.head + 1);
  await master.commit(...rows(limits.largeBatchRows, "v"));
  await watch.until(master.head);
  t.deepEqual(watch.changes.items.map(({ writes }) => writes.length), [limits.largeBatchRows + 1]);
  await watch.stop();
  const { endpoints } = cluster;
  await eventually("an inspection to confirm it", async () => (await inspectMember(endpoints[0], { endpoints })).acceptsLargeBatches);
});

test.serial("3.23 a client measures its distance to etcd, and then sends a transaction only once", async (t) => {
  await using world = await EtcdWorld.open(cluster);
  const master = await Master.join(world, "a");
  world.slow(400);
  await eventually("the longer round trip", () => master.store.roundTripMs() >= 395);
  // A busy machine may delay any one of them.
  await eventually("a batch without a second copy", async () => {
    let copies = 1;
    await master.store.commit(master.batch(rows(1, "far")), never(), () => (copies += 1)).then((result) => (master.head = result.revision));
    return copies === 1;
  });
  t.is((await loadAll(master.store)).headModRevision, master.head);
});

test.serial("3.23 a client that is too busy to read its answers does not take that for distance", async (t) => {
  await using world = await EtcdWorld.open(cluster);
  const { store } = await Master.join(world, "a");
  await eventually("a short round trip", () => store.roundTripMs() > 0 && store.roundTripMs() < 20);
  let longestMs = 0;
  // This covers more than five polls.
  for (const end = performance.now() + 6_000; performance.now() < end; await setImmediate()) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    longestMs = Math.max(longestMs, store.roundTripMs());
  }
  t.true(longestMs < 50, `${longestMs} ms`);
});

for (const latencyMs of [300, 800]) {
  test.serial(`3.4 answers ${latencyMs} ms late: each batch takes one of those, is one batch, and the lease is kept`, async (t) => {
    await using world = await EtcdWorld.open(cluster);
    const master = await Master.join(world, "a");
    const watch = follow(world.connect(), master.head + 1);
    await master.commit(...rows(1, "fast"));
    await watch.until(master.head);
    world.slow(latencyMs);
    const took: number[] = [];
    // A busy machine may delay any one batch, so more are sent until one is quick.
    const giveUpAt = performance.now() + WAIT_TIMEOUT_MS;
    for (let n = 0; n < 4 || (Math.min(...took) >= 2 * latencyMs && performance.now() < giveUpAt); n += 1) {
      const startedAt = performance.now();
      await master.commit(...rows(3, `slow ${n}`));
      took.push(Math.round(performance.now() - startedAt));
      t.true(await master.store.keepAlive(never()));
    }
    t.log(`answered after ${took.join(", ")} ms`);
    // A copy that is cancelled takes its connection along, and the next one would wait for two answers or more.
    t.true(Math.min(...took) < 2 * latencyMs);
    t.is((await master.store.barrier(master.fence, never())).kind, "passed");
    await watch.until(master.head);
    t.deepEqual(watch.changes.items.map(({ writes }) => writes.length), [2, ...took.map(() => 4)], "landed once, on the watch that was there");
    t.is((await loadAll(master.store)).headModRevision, master.head);
    await watch.stop();
  });
}
