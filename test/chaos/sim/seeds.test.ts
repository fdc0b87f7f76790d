/** A fixed set of seeds, so that each change meets them; long campaigns are `npm run sim`. */
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";
import { drawPlan } from "../../../chaos/sim/plan.ts";
import { defaultMasterOptions } from "../../../src/master/options.ts";

/** 65 has found a bug; 211 has a restore, and 209 cores that have to do alone. */
const SEEDS = [65, 205, 209, 211, 214, 217, 5, 6, 106, 239, 250];
const digests = new Map<number, string>();

test("at least three of the seeds run several masters with the default heartbeat", (t) => {
  const plans = SEEDS.map((seed) => drawPlan(seed));
  t.true(plans.filter(({ masters, heartbeatMs }) => masters > 1 && heartbeatMs === defaultMasterOptions.heartbeatMs).length >= 3);
});

for (const seed of SEEDS) {
  test.serial(`seed ${seed} is not red, under all faults it draws`, async (t) => {
    const { flaws, tested, digest } = await judge(drawPlan(seed));
    digests.set(seed, digest);
    t.deepEqual(flaws.map(({ kind, what }) => `${kind}: ${what}`), []);
    t.true(tested["I1"]! > 0 && tested["I4"]! > 0, "it exercised something");
  });
}

test.serial("the same seed gives the same history, event for event", async (t) => {
  const again = async (): Promise<string> => (await judge(drawPlan(SEEDS[0]!))).digest;
  t.is(await again(), digests.get(SEEDS[0]!) ?? (await again()));
  t.is(new Set(digests.values()).size, digests.size);
});
