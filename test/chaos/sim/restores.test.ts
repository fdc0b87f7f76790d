import { readFileSync } from "node:fs";
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";
import { RESTORE_PLANS, restorePlan } from "../../../chaos/sim/restores/matrix.ts";
import { parseSimulation } from "../../../chaos/sim/usage.ts";

test("--restores runs every plan of the matrix once, and the manual states their number", (t) => {
  t.like(parseSimulation(["--restores"]), { kind: "many", count: RESTORE_PLANS, planKind: "restores" });
  const titles = Array.from({ length: RESTORE_PLANS }, (_, index) => restorePlan(index + 1).title);
  t.is(new Set(titles).size, RESTORE_PLANS);
  t.true(readFileSync(new URL("../../../docs/internals/testing.md", import.meta.url), "utf8").includes(`${RESTORE_PLANS} plans`));
});

test("a plan of the matrix passes only if its command was stored", async (t) => {
  const plan = restorePlan(1);
  t.deepEqual((await judge(plan)).flaws, []);
  const { flaws } = await judge({ ...plan, builtIn: { ...plan.builtIn, commands: [] } });
  t.like(flaws, [{ what: `the command at ${plan.storesAt} ms stored nothing` }]);
});
