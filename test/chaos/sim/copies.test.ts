/** Fixed plans in which services have standby copies. The planted bugs of copies use the same plans. */
import { readFileSync } from "node:fs";
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";
import type { Plan } from "../../../chaos/sim/plan.ts";

const PLANS: readonly (readonly [name: string, title: string, invariants: readonly string[]])[] = [
  ["moves", "21.4: a move loses no write, and going back loses only what it states", ["I67", "I68", "I69", "I70", "I72", "I74"]],
  ["fenced-writer", "21.6: a writer that is cut off from the masters has stopped before its copy starts", ["I67", "I69", "I72", "I89"]],
  ["isolated-writer", "21.6: the writes that a copy could not fetch are stated as lost, and kept", ["I67", "I70", "I71", "I72"]],
  ["restored-writer", "21.7: a restored backup does not start a writer that was replaced since", ["I68", "I70", "I71"]],
  ["lease-outages", "21.6: a lease outlasts an outage of the masters, and one of its copy", ["I73", "I74"]],
  ["hung-writer", "8.17: a lease outlasts a stall of all disks, and a writer whose disk hangs is recovered", ["I67", "I70", "I71", "I84"]],
  ["second-disk-writers", "I89: a writer on a failed second disk is recovered, and the writer beside it continues", ["I67", "I70", "I89"]],
  ["guests", "24.6: guests follow a recovery and a move, and end with a lease while their agent is down", ["I44", "I67", "I75", "I80"]],
];

for (const [name, title, invariants] of PLANS) {
  test.serial(title, async (t) => {
    const plan = JSON.parse(readFileSync(new URL(`../../../chaos/sim/plans/${name}.json`, import.meta.url), "utf8")) as Plan;
    const { flaws, tested } = await judge(plan);
    t.deepEqual(flaws, []);
    for (const invariant of invariants) t.true(tested[invariant]! > 0, invariant);
  });
}
