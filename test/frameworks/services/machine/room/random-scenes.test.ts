/** Random services beside a database that needs room. `TightCluster` checks their ready instances at every step. */
import test from "ava";
import * as fc from "fast-check";
import { runs } from "../../../../support/property-runs.ts";
import { MINUTE, SECOND } from "../volumes/copies/copy-cluster.ts";
import { AUTOMATIC, TightCluster } from "./tight-cluster.ts";

const workers = fc.record({
  instances: fc.integer({ min: 1, max: 3 }),
  share: fc.constantFrom(0.6, 0.9),
  principal: fc.constantFrom("", "", "bob"),
  priority: fc.constantFrom("normal", "normal", "critical"),
  maxUnavailable: fc.constantFrom(0, 1, 3),
  maxSurge: fc.constantFrom(0, 1),
});
const scene = fc.record({
  services: fc.tuple(workers, workers),
  further: fc.constantFrom(0, 1),
  act: fc.constantFrom("automatic", "declared", "move"),
  takeoverAt: fc.integer({ min: 0, max: 60 }),
});

test("I86: making way respects minimums, owners and priorities, comes to an end, and succeeds where the forecast predicts it", async (t) => {
  const property = fc.property(scene, async ({ services, further, act, takeoverAt }) => {
    const untouched: string[] = [];
    const prepare = (cluster: TightCluster) => {
      for (const [position, { instances, share, principal, priority, maxUnavailable, maxSurge }] of services.entries()) {
        const id = `w${position}`;
        const mayStop = principal === "" && priority === "normal" && act !== "move";
        const upgradeStrategy = { maxUnavailable, maxSurge: maxUnavailable === 0 ? 1 : maxSurge };
        const floor = mayStop ? Math.max(1, instances - maxUnavailable) : instances;
        cluster.crowd({ id, instances, cpus: share / instances, priority, upgradeStrategy }, { principal, floor });
        if (priority === "critical" || (principal !== "" && act === "move")) untouched.push(`/${id}`);
      }
    };
    const cluster = TightCluster.start(act === "automatic" ? AUTOMATIC : {}, prepare, further);
    const launches = (ids: string[]) => ids.map((id) => cluster.launchesOf(id));
    const before = launches(untouched);
    await cluster.forecast();
    const isWarned = cluster.service().shortages !== undefined;
    if (act === "move") cluster.move();
    else cluster.loseWriter();
    if (act === "declared") cluster.recover({ isHostOff: true });
    cluster.run(takeoverAt * SECOND);
    cluster.takeOver();
    cluster.run(2 * MINUTE);
    const settled = launches(["/w0", "/w1"]);
    cluster.run(75 * SECOND);
    t.deepEqual([launches(untouched), launches(["/w0", "/w1"])], [before, settled], "I86: an instance was launched without need or right");
    if (act !== "move") t.deepEqual([cluster.hostsOf("/web"), cluster.problems("unrecovered").length], isWarned ? ["", 1] : ["1", 0]);
  });
  await fc.assert(property, runs(20));
});
