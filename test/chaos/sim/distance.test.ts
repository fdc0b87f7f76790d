import { readFileSync } from "node:fs";
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";

for (const ms of [80, 150]) {
  test.serial(`3.23 leaders that are ${ms} ms from etcd run tasks and fail over without a stall`, async (t) => {
    const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL(`../../../chaos/sim/plans/distance-${ms}.json`, import.meta.url), "utf8")));
    t.deepEqual(flaws, []);
    t.true(tested["I1"] > 0);
  });
}
