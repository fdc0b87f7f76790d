/** The definitions of one owner do not hold up those of another. */
import test from "ava";
import { SimulatedCluster } from "../driver.ts";

test("after a takeover, another owner's service starts before all stored patterns have been matched, and their owner's starts too", (t) => {
  const cluster = new SimulatedCluster(1);
  const apps = Array.from({ length: 40 }, (_, i) => {
    const patterns = Array.from({ length: 15 }, (_, k) => ["hostname", "LIKE", `(.?){300}|${i}-${k}`]);
    return { id: `s${10 + i}`, cmd: "serve", constraints: [...patterns, ["hostname", "LIKE", i === 39 ? ".*" : "none"]] };
  });
  cluster.apply({ id: "ads", apps }, { owner: { principal: "ads" } });
  cluster.apply({ id: "web" }, { owner: { principal: "pay" } });
  cluster.takeOver();
  cluster.run(0);
  t.deepEqual([cluster.liveTasks("/web").length, cluster.liveTasks("/ads/s49").length], [1, 0]);
  cluster.run(120_000);
  t.is(cluster.liveTasks("/ads/s49").length, 1);
});

test("a caller can run the launch checks of a document outside of the command's step", (t) => {
  const checks: (() => void)[] = [];
  new SimulatedCluster(1).apply({ fetch: [{ uri: "relative/path" }] }, { dryRun: true, deferLaunchCheck: (check) => checks.push(check) });
  t.throws(checks[0], { message: /could not be launched/ });
});
