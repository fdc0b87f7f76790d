import test from "ava";
import { Masters } from "./masters.ts";

test("an idle leader's writes are not among the commits that MesarchEtcdSlow reads", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"]);
  await masters.run(10_000);
  const { measurements } = masters.leader().telemetry;
  measurements.length = 0;
  await masters.run(20_000);
  t.true(measurements.some(({ name, value }) => name === "mesarch.registry.batch.rows" && value > 0));
  const commits = measurements.filter(({ name }) => name === "mesarch.registry.commit.duration");
  t.deepEqual(new Set(commits.map(({ attributes }) => attributes.outcome)), new Set(["passed"]));
});
