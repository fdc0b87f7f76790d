import { readFileSync } from "node:fs";
import test from "ava";
import { planOfSeed } from "../../../chaos/sim/built-in/plan.ts";
import { Chance } from "../../../chaos/sim/world/chance.ts";
import { SimHostProber } from "../../../chaos/sim/hosts/prober.ts";
import { judge } from "../../../chaos/sim/judge.ts";
import { Network } from "../../../chaos/sim/world/network.ts";
import { SimProcess, VirtualTime } from "../../../chaos/sim/world/virtual-time.ts";

/**
 * 3 cuts the leader off, and 5 stops surplus instances. 9 and 10 lose a host together with the leader and the active frameworks.
 * In 10, it is the host that those frameworks have named.
 */
const SEEDS = [3, 5, 9, 10];

test.serial("services keep all invariants while hosts are lost, and each invariant about hosts is tested", async (t) => {
  const results = [];
  for (const seed of SEEDS) results.push(await judge(planOfSeed(seed, "hosts")));
  for (const { flaws, plan } of results) t.deepEqual(flaws, [], `seed ${plan.seed}`);
  const invariants = ["I49", "I50", "I51", "I52", "I53", "I54", "I55", "I56", "I87"];
  const untested = invariants.filter((name) => results.every(({ tested }) => tested[name] === 0));
  t.deepEqual(untested, []);
});

test.serial("8.17: a stall of all disks ends nothing, and a host whose disk fails is replaced, also across a failover", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/failed-disks.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  for (const invariant of ["I53", "I83", "I84"]) t.true(tested[invariant] > 0, invariant);
});

test.serial("I89: failed disks stop no bystander, and unlist no instance before its replacement is ready", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/second-disk.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  for (const invariant of ["I22", "I83", "I89"]) t.true(tested[invariant] > 0, invariant);
});

test.serial("8.23: an agent with a hung disk obeys the kills of a new leader", async (t) => {
  const path = new URL("../../../chaos/sim/plans/kills-without-disk.json", import.meta.url);
  const { flaws, tested } = await judge(JSON.parse(readFileSync(path, "utf8")));
  t.deepEqual(flaws, []);
  t.true(tested.I83 > 0);
});

test.serial("I92: an instance with a log directory leaves a host that another service has filled", async (t) => {
  const { flaws, tested } = await judge(JSON.parse(readFileSync(new URL("../../../chaos/sim/plans/full-home.json", import.meta.url), "utf8")));
  t.deepEqual(flaws, []);
  t.true(tested["I92"] > 0);
});

test("an eighth of the seeds lose hosts, and the seeds of the core's planted bugs have no host checks", (t) => {
  const seeds = Array.from({ length: 16 }, (_, index) => 1e6 + index);
  t.is(seeds.filter((seed) => planOfSeed(seed).zones !== undefined).length, 2);
  t.false(seeds.some((seed) => planOfSeed(seed, "tasksOnly").hostChecks));
});

test.serial("a simulated probe is answered like a TCP connection attempt", async (t) => {
  const time = new VirtualTime(new Chance(1, "ties").random);
  const network = new Network(time, new Chance(1, "network"), { latencyMs: 1, keepaliveMs: 30_000 });
  const agent = new SimProcess(time, "agent", "a");
  network.listen("a:1", agent, () => {});
  const prober = new SimHostProber(network, new SimProcess(time, "master", "m"));
  const probe = async (meanwhile = (_controller) => {}) => {
    const controller = new AbortController();
    const outcome = prober.connect("a:1", 1_250, controller.signal);
    time.after(500, () => meanwhile(controller));
    await time.runUntil(time.now + 2_000);
    return outcome;
  };
  agent.freeze();
  t.is(await probe(), "accepted");
  network.cut("a", "m");
  t.is(await probe(), "unanswered");
  t.is(await probe((controller) => controller.abort()), "unknown");
  t.is(await probe(() => network.healAll()), "accepted");
  agent.kill();
  t.is(await probe(), "refused");
  network.darken("a");
  t.is(await probe(), "unanswered");
});
