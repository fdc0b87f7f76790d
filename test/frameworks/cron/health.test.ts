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

/** The job is due every minute, and its runs last until the test ends them. */
function everyMinute(fields: object = {}) {
  const cluster = new SimulatedCluster();
  cluster.endOf = () => undefined;
  cluster.apply({ name: "a", schedule: "* * * * *", ...fields });
  const passUntilStart = (): void => {
    for (const { length } = cluster.starts; cluster.starts.length === length;) cluster.pass(1_000);
  };
  const healthAfter = (ms: number) => {
    cluster.pass(ms);
    return cluster.machine.view("a", cluster.now.wall).health;
  };
  passUntilStart();
  return { cluster, passUntilStart, healthAfter };
}

for (const fields of [{ overlap: "skip" }, { overlap: "queue" }, { overlap: "queue", epsilon: "PT10S" }]) {
  test(`${JSON.stringify(fields)}: a first run that holds back two later ones makes its job failing, also after a takeover`, (t) => {
    const { cluster, healthAfter } = everyMinute(fields);
    t.is(healthAfter(1.5 * MINUTE).state, "healthy");
    cluster.takeOver();
    const { state, reason } = healthAfter(MINUTE);
    t.is(state, "failing");
    t.regex(reason, /^run 1 seems to hang: .* never succeeded/);
    t.like(cluster.machine.view("a", cluster.now.wall).runs[0], { run: 1, state: "running" });
    cluster.update(cluster.starts[0], TaskState.TASK_FINISHED);
    t.is(healthAfter(1_000).state, "healthy");
  });
}

test("a job whose runs usually cause skips is failing only when one lasts far longer", (t) => {
  const { cluster, passUntilStart, healthAfter } = everyMinute();
  cluster.pass(3.5 * MINUTE);
  cluster.update(cluster.starts[0], TaskState.TASK_FINISHED);
  passUntilStart();
  t.is(healthAfter(10 * MINUTE).state, "healthy");
  t.regex(healthAfter(MINUTE).reason, /seems to hang: .* far longer/);
});

test("a long run that holds back no other is healthy", (t) => {
  t.is(everyMinute({ overlap: "allow" }).healthAfter(5 * MINUTE).state, "healthy");
});
