/** Standbys ask the store less while nothing is wrong (2.6), and are as quick as ever when something is. */
import test from "ava";
import { Masters } from "../masters.ts";

async function restingTrio(options = {}) {
  const masters = new Masters();
  await masters.start(["m1", "m2", "m3"], options);
  await masters.run(5_000);
  return masters;
}

async function barriersIn(masters, name, ms) {
  const { store } = masters.node(name);
  const { barrier } = store;
  let count = 0;
  store.barrier = (...args) => ((count += 1), barrier.apply(store, args));
  await masters.run(ms);
  store.barrier = barrier;
  return count;
}

test("2.6 a standby at rest sends a barrier every 3 s, and keeps its place in the queue", async (t) => {
  await using masters = await restingTrio();
  t.is(await barriersIn(masters, "m2", 30_000), 10);
  masters.kill("m1");
  await masters.run(50);
  t.true(masters.node("m2").master.leading);
});

test("2.6 a standby that misses another master sends a barrier every second", async (t) => {
  await using masters = await restingTrio();
  masters.cut("m2", "m3");
  await masters.run(1_000);
  t.is(await barriersIn(masters, "m2", 6_000), 6);
});

test("2.6, 2.7 a standby with a short lease omits no barrier", async (t) => {
  await using masters = await restingTrio({ leaseTtlSeconds: 2 });
  t.is(await barriersIn(masters, "m2", 6_000), 6);
});

for (const phaseMs of [0, 700, 1_400, 2_100, 2_800]) {
  test(`2.6, 2.11 a leader that loses the store ${phaseMs} ms into the standbys' rest is replaced within 3 s`, async (t) => {
    await using masters = await restingTrio();
    await masters.run(phaseMs);
    masters.node("m1").store.link = "hung";
    await masters.run(3_000);
    t.true(masters.node("m2").master.leading);
  });
}
