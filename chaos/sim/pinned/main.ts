/** `npm run sim:pin -- NAME [SEED]`: finds a plan in which a situation occurs, shrinks it, and stores it. */
import { existsSync } from "node:fs";
import { planOfSeed } from "../built-in/plan.ts";
import type { Plan } from "../plan.ts";
import { shrink } from "../shrink.ts";
import { pathOfPlan, readPinnedPlan, tryPlan, writePinnedPlan } from "./plans.ts";
import { type Situation, SITUATIONS } from "./situations.ts";

const VARIANTS = 50;
const FRESH_SEEDS = 500;
const SHRINK_RUNS = 150;
const USAGE = `usage: npm run sim:pin -- NAME [SEED]
  NAME: ${Object.keys(SITUATIONS).join(", ")}
  SEED: the first seed whose own plan is tried. Without it, the stored plan is tried first, with the random choices of other seeds

Exit code 0: the plan is stored. 1: none was found, or one is red. 2: usage.`;

process.exitCode = await main(process.argv.slice(2));

async function main([name = "", seed, ...rest]: readonly string[]): Promise<number> {
  if (!Object.hasOwn(SITUATIONS, name) || !/^\d+$/.test(seed ?? "1") || rest.length > 0) {
    console.error(USAGE);
    return 2;
  }
  const situation = SITUATIONS[name]!;
  const stored = seed === undefined && existsSync(pathOfPlan(name)) ? readPinnedPlan(name) : undefined;
  for (const plan of candidates(situation, stored, Number(seed ?? 1))) {
    const { flaws, hasOccurred } = await tryPlan(plan, situation);
    console.error(`seed ${plan.seed}, ${plan.faults.length} faults: the situation ${hasOccurred ? "occurs" : "does not occur"}`);
    if (!hasOccurred) continue;
    // The search stops at a red plan, because a later, green one would hide the failure.
    writePinnedPlan(name, flaws.length === 0 ? await shrinkPlan(plan, situation) : plan);
    for (const { kind, what } of flaws) console.log(`RED  ${kind}: ${what}`);
    console.log(`replay: npm run sim -- --plan ${pathOfPlan(name)} --trace`);
    return flaws.length === 0 ? 0 : 1;
  }
  console.error(`No plan reaches the situation. Write its faults and commands into ${pathOfPlan(name)}.`);
  return 1;
}

function* candidates({ kind }: Situation, stored: Plan | undefined, firstSeed: number): Generator<Plan> {
  if (stored !== undefined) for (let offset = 0; offset < VARIANTS; offset++) yield { ...stored, seed: stored.seed + offset };
  for (let offset = 0; offset < FRESH_SEEDS; offset++) yield planOfSeed(firstSeed + offset, kind);
}

function shrinkPlan(plan: Plan, situation: Situation): Promise<Plan> {
  return shrink(plan, {
    isRed: async (smaller) => {
      const { flaws, hasOccurred } = await tryPlan(smaller, situation);
      return hasOccurred && flaws.length === 0;
    },
    budget: SHRINK_RUNS,
    onProgress: ({ faults }, runs) => console.error(`  run ${runs}: ${faults.length} faults`),
  });
}
