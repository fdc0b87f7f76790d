/** A fixed plan with stable addresses and `restartPolicy`. Their planted bugs use the same plan. */
import { readFileSync } from "node:fs";
import test from "ava";
import { judge } from "../../../chaos/sim/judge.ts";
import { STABLE_SERVICES } from "../../../chaos/sim/stable/services.ts";
import { stableAddressOf } from "../../../src/frameworks/services/features/names/machine/addresses.ts";

test("I78 and I79: addresses, drains and successes outlast a takeover that the agents learn of late", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/stable-addresses.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  for (const invariant of ["I78", "I79"]) t.true(tested[invariant] > 0, invariant);
});

test("the ids of two simulated services give the same address", (t) => {
  t.is(new Set(STABLE_SERVICES.map(stableAddressOf)).size, STABLE_SERVICES.length - 1);
});
