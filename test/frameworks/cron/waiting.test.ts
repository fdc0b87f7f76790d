/** Busy parents, maintenance windows and remote regions make a run wait. */
import test from "ava";
import { remove, runNow } from "../../../src/frameworks/cron/machine/commands.ts";
import { TaskState } from "../../../src/sdk/index.ts";
import { MINUTE, SimulatedCluster, START } from "./driver.ts";

const { TASK_FINISHED, TASK_FAILED } = TaskState;

function withJobs(...jobs: object[]) {
  const cluster = new SimulatedCluster();
  cluster.endOf = () => undefined;
  for (const job of jobs) cluster.apply(job);
  return {
    cluster,
    run(name) {
      cluster.change(name, (state, job) => runNow(state, job, {}));
      cluster.pass(500);
    },
    end(name, state = TASK_FINISHED) {
      cluster.update(
        cluster.starts.findLast((start) => start.name === name),
        state,
      );
      cluster.pass(500);
    },
    order: () => cluster.starts.map(({ name }) => name).join(""),
    reason: (name) => cluster.machine.view(name).runs[0].message,
  };
}

test("an earlier success of a parent does not trigger a job while that parent runs or waits for a retry, also after a takeover", (t) => {
  const { cluster, run, end, order } = withJobs({ name: "a", retries: 1 }, { name: "b" }, { name: "c", parents: ["a", "b"] });
  run("a");
  end("a");
  run("a");
  run("b");
  end("b");
  cluster.takeOver();
  end("a", TASK_FAILED);
  cluster.pass(MINUTE);
  t.deepEqual([order(), cluster.machine.view("c").awaitedParents], ["aaba", ["a"]]);
  end("a");
  t.deepEqual([order(), cluster.machine.view("c").awaitedParents], ["aabac", ["a", "b"]]);
});

test("a run that was waiting for an offer, and a retry, wait for a parent that starts meanwhile, however it ends", (t) => {
  const { cluster, run, end, order, reason } = withJobs({ name: "a" }, { name: "c", parents: ["a"], retries: 1 });
  cluster.hasOffers = false;
  run("c");
  run("a");
  cluster.hasOffers = true;
  cluster.pass(MINUTE);
  t.deepEqual([order(), reason("c")], ["a", "a run of its parent a has not ended"]);
  end("a", TASK_FAILED);
  end("c", TASK_FAILED);
  run("a");
  cluster.pass(2 * MINUTE);
  t.is(order(), "aca");
  cluster.change("a", remove);
  cluster.settle();
  t.is(order(), "acac");
});

for (const [cpus, waitMs, expected] of [
  [1, 0, "aca"],
  [5_000, 2_000, "aa"],
]) {
  test(`a parent with a backlog lets a dependent job start between its runs, but waits only briefly: ${cpus} cpus`, (t) => {
    const { cluster, run, end, order } = withJobs({ name: "a" }, { name: "c", parents: ["a"], cpus });
    for (let i = 0; i < 3; i += 1) run("a");
    end("a");
    cluster.pass(waitMs);
    t.is(order(), expected);
  });
}

for (const [durationMs, expected] of [
  [2 * MINUTE, [1, 3.5, 4]],
  [undefined, [1]],
]) {
  test(`a host is avoided only during its maintenance window, ${durationMs ? "with" : "without"} a duration`, (t) => {
    const cluster = new SimulatedCluster();
    const time = (ms) => ms && { nanoseconds: BigInt(ms) * 1_000_000n };
    cluster.scheduleMaintenance(cluster.agents[0], { start: time(START + 1.5 * MINUTE), duration: time(durationMs) });
    cluster.apply({ name: "a", schedule: "* * * * *" });
    cluster.pass(3 * MINUTE);
    t.regex(cluster.machine.view("a").runs[0].message, /maintenance window/);
    cluster.pass(MINUTE);
    t.deepEqual(
      cluster.starts.map(({ at }) => at / MINUTE),
      expected,
    );
  });
}

test("only a job with a constraint on the region or zone runs in a remote region", (t) => {
  const { cluster, run, order, reason } = withJobs(
    { name: "a" },
    { name: "r", constraints: [["@region", "IS", "us"]] },
    { name: "z", constraints: [["@zone", "IS", "1"]] },
  );
  cluster.hasOffers = false;
  cluster.addAgent({ attributes: { region: "us" } });
  for (const name of "arz") run(name);
  t.is(order(), "rz");
  t.regex(reason("a"), /remote region us/);
});
