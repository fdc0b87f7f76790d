import { readFileSync } from "node:fs";
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";

test.serial("I57: subnets stay unique and routed through a full range, returning agents, failovers and a restore", async (t) => {
  const plan = JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/cluster-network.json", import.meta.url), "utf8"));
  const { flaws, tested } = await judge(plan);
  t.deepEqual(flaws, []);
  t.is(tested["I57"], 4);
});
