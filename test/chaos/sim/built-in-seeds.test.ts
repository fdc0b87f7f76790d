/** Fixed seeds in which the services and cron frameworks run against the real masters and agents. */
import { readFileSync } from "node:fs";
import test from "ava";
import { planOfSeed } from "../../../chaos/sim/built-in/plan.ts";
import { judge } from "../../../chaos/sim/judge.ts";

/** 6 fills the frameworks' stores, 8 has most kinds of commands, 10 drains agents, and 17 restores etcd. */
const SEEDS = [17, 6, 8, 10];
const digests = new Map();

for (const seed of SEEDS) {
  test.serial(`services and cron keep all invariants and converge in seed ${seed}`, async (t) => {
    const { flaws, tested, digest } = await judge(planOfSeed(seed, "builtIn"));
    digests.set(seed, digest);
    t.deepEqual(flaws, []);
    for (const invariant of ["I37", "I38", "I43", "I45", "I47", "I48", "I63"]) t.true(tested[invariant] > 0, invariant);
    t.is(tested["I62"] > 0, seed % 3 === 2, "every third seed has a service on every host");
  });
}

test.serial("I58: release steps start once through takeovers and a restore", async (t) => {
  const { flaws, tested } = await judge(planOfSeed(27, "releases"));
  t.deepEqual(flaws, []);
  t.true(tested["I58"] > 0);
});

test.serial("I59 to I61: services and cron converge on a cluster that is full of batch tasks", async (t) => {
  const { flaws, tested } = await judge(planOfSeed(15, "priorities"));
  t.deepEqual(flaws, []);
  for (const invariant of ["I59", "I60", "I61"]) t.true(tested[invariant] > 0, invariant);
});

test.serial("a seed with services and cron gives the same history twice", async (t) => {
  const run = async () => (await judge(planOfSeed(SEEDS[0], "builtIn"))).digest;
  t.is(await run(), digests.get(SEEDS[0]) ?? (await run()));
});

test("half of the seeds have services, but none that was pinned without them", (t) => {
  const hasThem = (seed) => planOfSeed(seed).builtIn !== undefined;
  t.is(Array.from({ length: 48 }, (_, index) => 1e6 + index).filter(hasThem).length, 24);
  t.deepEqual([3, 211, 239, 545810552, 303362042, 712898646, 708094849].filter(hasThem), []);
});

test.serial("I63 and I64: a service that a restored backup lacks keeps its route, and is drained when it is replaced", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/restored-routes.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  for (const invariant of ["I63", "I64"]) t.true(tested[invariant] > 0, invariant);
});

test.serial("I64: updates wait for an ingress that is paused, with and without a takeover", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/late-ingress.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  t.true(tested["I64"] >= 4);
});

test.serial("I81: another service gets an address only after a stopped agent's table has dropped it, also through a takeover", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/held-addresses.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  t.true(tested["I81"] > 0);
});
