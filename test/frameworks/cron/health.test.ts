import test from "ava";
import { remove, runNow, setPaused } from "../../../src/frameworks/cron/machine/commands.ts";
import { measureJobs } from "../../../src/frameworks/cron/metrics.ts";
import { TaskState } from "../../../src/sdk/index.ts";
import { MINUTE, SimulatedCluster } from "./driver.ts";

test("a job's health and metrics follow its runs", async (t) => {
  const cluster = new SimulatedCluster();
  cluster.endOf = () => undefined;
  cluster.apply({ name: "a", retries: 1 });
  cluster.apply({ name: "b", parents: ["a"] });
  const health = (name = "a") => cluster.machine.view(name, cluster.now.wall).health;
  const run = () => cluster.change("a", (state, job) => runNow(state, job, {}));
  const end = (state) => {
    cluster.pass(2 * MINUTE);
    cluster.update(cluster.starts.at(-1), state, { message: "status 3" });
    cluster.pass(500);
  };
  cluster.hasOffers = false;
  run();
  t.is(health().state, "healthy");
  cluster.pass(5_000);
  t.is(health().state, "waiting");
  cluster.hasOffers = true;
  end(TaskState.TASK_FAILED);
  t.is(health().state, "degraded");
  end(TaskState.TASK_FAILED);
  run();
  t.deepEqual(health(), { state: "failing", reason: "run 1 failed: status 3" });
  end(TaskState.TASK_FINISHED);
  t.is(health().state, "healthy");

  const { endedAt, startedAt } = cluster.machine.view("a").last;
  const samples = (await measureJobs(cluster.machine)).filter(([, , attributes]) => attributes.cron_job === "a");
  t.deepEqual(Object.fromEntries(samples), {
    jobHealth: 1,
    jobFailures: 1,
    jobLastSuccess: endedAt / 1_000,
    jobLastDuration: (endedAt - startedAt) / 1_000,
  });
  cluster.change("a", remove);
  t.is(health("b").state, "down");
  cluster.change("b", (state, job) => setPaused(state, job, true));
  t.is(health("b").state, "suspended");
});
