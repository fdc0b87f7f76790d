import { readFileSync } from "node:fs";
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";

test("2.11 masters that are all starved for two minutes settle on a leader, and run tasks", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/starved-masters.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  t.true(tested["I1"] > 0);
});
