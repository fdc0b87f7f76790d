/** The bounds on explaining a wait. The causes themselves are tested against a master in services/api/explain.test.ts. */
import test from "ava";
import { runToEnd } from "../../../src/frameworks/common/steps.ts";
import { describe, describeFor } from "../../../src/frameworks/common/waiting/describe.ts";
import { agentSnapshot, readSnapshot, SnapshotCache } from "../../../src/frameworks/common/waiting/snapshot.ts";
import { Trial } from "../../../src/frameworks/common/waiting/trial.ts";
import { scalarResource } from "../../../src/sdk/index.ts";

const cpus = (amount: number) => scalarResource("cpus", amount);
const demandOf = (...scalars) => ({ role: "*", scalars, ports: [] });

function sourceOf(pages: number) {
  const source = {
    pagesRead: 0,
    quotas: async () => [],
    *searchAgents({ limit }) {
      for (let page = 0; page < pages; page += 1) {
        source.pagesRead += 1;
        yield Array.from({ length: limit }, (_, index) => ({ id: `${page}-${index}`, confirmed: true, total: [cpus(1)], used: [] }));
      }
    },
  };
  return source;
}

test("the agents that are read and the comparisons of a trial are bounded, with a pause after each comparison", async (t) => {
  const trial = new Trial(await readSnapshot(sourceOf(Infinity)));
  t.regex(describe(runToEnd(trial.place(demandOf(cpus(2)), 1))).message, /\(2000 of the first 2000 agents\)$/);
  t.is([...trial.place(demandOf(cpus(0.001)), Infinity)].length, 8_000);
  t.is(runToEnd(trial.place(demandOf(cpus(2)), 1)), "unknown");
});

test("callers share a snapshot until it expires, and nothing is read without a leader", async (t) => {
  const source = sourceOf(1);
  let [now, isConnected] = [0, true];
  const cache = new SnapshotCache(source, { now: () => now }, () => isConnected);
  await Promise.all([cache.read(), cache.read()]);
  await cache.read();
  t.is(source.pagesRead, 1);
  [now, isConnected] = [1_000, false];
  t.is(await cache.read(), undefined);
  isConnected = true;
  await cache.read();
  t.is(source.pagesRead, 2);
});

test("revocable resources are counted apart from ordinary ones and from quota", (t) => {
  const revocable = { ...cpus(2), revocable: {} };
  const place = (total, count) => {
    const quotas = [{ role: "batch", limits: { cpus: 1 }, guarantees: {}, consumed: {} }];
    const trial = new Trial({ agents: [agentSnapshot({ confirmed: true, total, used: [] })], quotas });
    return runToEnd(trial.place({ ...demandOf(revocable), role: "batch" }, count));
  };
  t.regex(describe(place([cpus(8)], 1)).remedy, /--revocable-resources/);
  t.is(place([cpus(8), revocable], 1), "fits");
  t.is(describe(place([cpus(8), revocable], 2)).message, "not enough revocable CPUs: needs 2, with at most 0 free");
});

test("a wait is explained although the masters report no batch tasks and know no check for roles, as in release e87e5cc9", async (t) => {
  const trial = new Trial(await readSnapshot(sourceOf(1)));
  const shortfall = runToEnd(trial.place({ ...demandOf(cpus(2)), role: "shop", makesClaim: true }, 1));
  for (const mayViewRoles of [async () => [false], () => Promise.reject(new Error("unknown action"))]) {
    t.is((await describeFor({ mayViewRoles }, shortfall)).message, "not enough CPUs: needs 2 (100 of 100 agents)");
  }
});
