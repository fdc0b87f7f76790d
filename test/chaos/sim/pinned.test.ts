import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import test from "ava";
import { pathOfPlan, readPinnedPlan, tryPlan } from "../../../chaos/sim/pinned/plans.ts";
import { SITUATIONS } from "../../../chaos/sim/pinned/situations.ts";

/** A change of the product can shift the timing of a run. A plan then gets the random choices of the next seeds. */
const VARIANTS = 10;

for (const [name, situation] of Object.entries(SITUATIONS)) {
  test.serial(`all invariants hold when ${situation.title}`, async (t) => {
    const plan = readPinnedPlan(name);
    for (let offset = 0; offset < VARIANTS; offset++) {
      const { flaws, hasOccurred } = await tryPlan({ ...plan, seed: plan.seed + offset }, situation);
      t.deepEqual(flaws, [], `with the seed ${plan.seed + offset}`);
      if (hasOccurred) return;
    }
    t.fail(`the plan no longer reaches its situation; renew it with: npm run sim:pin -- ${name}`);
  });
}

test("every pinned plan has a situation", (t) => {
  const files = readdirSync(dirname(pathOfPlan("any"))).filter((file) => file.endsWith(".json"));
  const expected = Object.keys(SITUATIONS).map((name) => `${name}.json`);
  t.deepEqual(files.sort(), expected.sort());
});

test.serial("no situation occurs in a plan without faults and commands", async (t) => {
  const occurs = (evidence, judged): boolean => {
    const found = Object.keys(SITUATIONS).filter((name) => SITUATIONS[name].occurs(evidence, judged));
    return t.deepEqual(found, []);
  };
  for (const name of ["late-kill", "gone-table", "purged-copies"]) {
    const plan = readPinnedPlan(name);
    const builtIn = { ...plan.builtIn, commands: [], copies: plan.builtIn.copies && [] };
    await tryPlan({ ...plan, faults: [], orders: [], builtIn }, { ...SITUATIONS[name], occurs });
  }
});
