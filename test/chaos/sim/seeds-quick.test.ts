/** The seeds of the first tier. seeds.test.ts has more, and `npm run sim` runs long campaigns. */
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";
import { drawPlan } from "../../../chaos/sim/plan.ts";

for (const seed of [2, 3, 4]) {
  test.serial(`the simulated cluster of seed ${seed} keeps every invariant under its faults`, async (t) => {
    const { flaws, tested } = await judge(drawPlan(seed));
    t.deepEqual(flaws, []);
    t.true(tested["I1"] > 0 && tested["I4"] > 0, "I1 and I4 were tested");
  });
}
