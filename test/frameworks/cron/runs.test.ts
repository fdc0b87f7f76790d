/** The views, counters and limits of a job. */
import test from "ava";
import { markSucceeded, remove, runNow, setPaused } from "../../../src/frameworks/cron/machine/commands.ts";
import { LaunchQueue } from "../../../src/frameworks/cron/machine/launch-queue.ts";
import { stopRuns } from "../../../src/frameworks/cron/machine/runs.ts";
import { defaultSettings } from "../../../src/frameworks/cron/machine/settings.ts";
import { TaskState, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { MINUTE, SimulatedCluster, START } from "./driver.ts";

const { TASK_FINISHED, TASK_FAILED, TASK_KILLED, TASK_GONE, TASK_DROPPED } = TaskState;

function withJob(job = {}, settings = {}, principal = "") {
  const cluster = new SimulatedCluster(settings);
  cluster.endOf = () => undefined;
  cluster.apply({ name: "a", ...job }, principal);
  return {
    cluster,
    view: () => cluster.machine.view("a"),
    run(name = "a") {
      cluster.change(name, (state, found) => runNow(state, found, {}));
      cluster.pass(1_000);
    },
    end(state, more = {}) {
      cluster.update(cluster.starts.at(-1), state, more);
      cluster.settle();
    },
  };
}

test("a job counts its successes and errors, but not the attempts that are retried", (t) => {
  const { cluster, view, run, end } = withJob({ retries: 1, retryDelay: 1 });
  run();
  end(TASK_FAILED);
  t.like(view(), { errorCount: 0, runs: [{ attempt: 2, message: "the retry is delayed" }] });
  cluster.pass(2_000);
  end(TASK_FAILED);
  t.like(view(), { successCount: 0, errorCount: 1, errorsSinceLastSuccess: 1, lastErrorAt: START + 3_000 });
  run();
  end(TASK_FINISHED);
  t.like(view(), { successCount: 1, errorCount: 1, errorsSinceLastSuccess: 0, lastSuccessAt: START + 4_000, durations: [1_000] });
  t.deepEqual(cluster.events, ["launched", "run_failed", "launched", "run_failed", "launched", "run_succeeded"]);
});

for (const [what, job, state, reason, outcome, willRetry] of [
  ["times out", {}, TASK_FAILED, Reason.REASON_MAX_COMPLETION_TIME_REACHED, "timed_out", true],
  ["is drained", {}, TASK_KILLED, Reason.REASON_AGENT_DRAINING, "killed", true],
  ["is preempted", {}, TASK_KILLED, Reason.REASON_CONTAINER_PREEMPTED, "killed", true],
  ["is preempted without retries", { retries: 0 }, TASK_KILLED, Reason.REASON_CONTAINER_PREEMPTED, "killed", undefined],
  ["is killed", {}, TASK_KILLED, undefined, "killed", undefined],
  ["is lost", {}, TASK_GONE, undefined, "unknown", undefined],
  ["is lost with retryUnknown", { retryUnknown: true }, TASK_GONE, undefined, "unknown", true],
]) {
  test(`an attempt that ${what} is recorded as ${outcome}, and is ${willRetry ? "" : "not "}retried`, (t) => {
    const { view, run, end } = withJob({ retries: 1, ...job });
    run();
    end(state, { reason, message: "why" });
    t.like(view().last, { outcome, willRetry, message: "why", host: "agent0", startedAt: START });
  });
}

test("a kill that was stored but not sent is carried out after the takeover", (t) => {
  const { cluster, view, run } = withJob({ retries: 1 });
  run();
  run();
  t.like(view().runs, [{ state: "running" }, { state: "waiting", message: "an earlier run has not ended" }]);
  cluster.dieAfter = 1;
  cluster.change("a", (state, job) => stopRuns(state, job, "enough"));
  t.like(view().runs, [{ state: "killing", message: "enough" }, undefined]);
  cluster.settle();
  t.like(cluster.history("a"), [{ outcome: "skipped" }, { outcome: "killed", message: "enough" }]);
});

test("launches that keep being dropped back off, and use up no attempt", (t) => {
  const { cluster, view, run } = withJob();
  const times = [];
  cluster.onLaunch = (task) => {
    times.push(cluster.monotonic);
    cluster.report(task, { state: TASK_DROPPED });
  };
  run();
  t.deepEqual(times, [0, 0, 0, 0, 500]);
  t.like(view().runs, [{ attempt: 1, message: "its launches keep being dropped" }]);
  t.true(cluster.events.includes("launch_dropped"));
});

test("a changed definition applies to waiting runs, the schedule, the history and the parents, but keeps its owner", (t) => {
  const { cluster, view, run } = withJob({ cpus: 5_000, schedule: "0 3 * * *" }, {}, "bob");
  cluster.apply({ name: "c", parents: ["a"] }, "bob");
  for (let i = 0; i < 2; i++) cluster.change("a", markSucceeded);
  cluster.settle();
  run();
  cluster.apply({ name: "c" }, "bob");
  cluster.apply({ name: "a", schedule: "0 4 * * *", historyLimit: 1 }, "eve");
  cluster.settle();
  t.like(cluster.starts, [{ name: "c" }, { name: "a" }]);
  t.like(view(), { owner: { principal: "bob" }, nextDueAt: START + 240 * MINUTE, successCount: 2 });
  t.deepEqual([cluster.history("a").length, cluster.machine.hasDependents("a")], [1, false]);
});

test("a paused job does not make up for the runs of its parent, and a definition can pause it", (t) => {
  const { cluster } = withJob();
  const child = { name: "c", parents: ["a"], disabled: true };
  t.deepEqual([cluster.apply(child), cluster.apply(child)], ["created", "unchanged"]);
  cluster.change("a", markSucceeded);
  cluster.settle();
  t.is(cluster.apply({ ...child, disabled: false }), "updated");
  cluster.takeOver();
  cluster.settle();
  cluster.apply({ ...child, command: "other" });
  t.deepEqual([cluster.starts.length, cluster.machine.view("c").isPaused], [0, true]);
});

test("pausing or rescheduling does not swallow a run that is already due", (t) => {
  for (const isPaused of [true, false]) {
    const { cluster } = withJob({ schedule: "* * * * *" });
    cluster.skip(MINUTE);
    if (isPaused) cluster.change("a", (state, job) => setPaused(state, job, true));
    else cluster.apply({ name: "a", schedule: "0 3 * * *" });
    cluster.settle();
    t.deepEqual(cluster.minutes("a"), [1]);
  }
});

test("runs are bounded for a job, for an owner and in total, until one ends", (t) => {
  for (const settings of [{ maxRunsPerJob: 2 }, { maxJobsPerPrincipal: 1, maxJobs: 10 }, { maxJobs: 1 }]) {
    const { run, end } = withJob({}, settings, "bob");
    run();
    run();
    t.throws(run, { code: "exhausted" });
    end(TASK_FINISHED);
    t.notThrows(run);
  }
});

test("at the limit of jobs or bytes, a job can be changed, and removing it makes room", (t) => {
  for (const settings of [{ maxJobs: 1 }, { maxBytes: 30_000 }]) {
    const { cluster } = withJob({ schedule: "* * * * *" }, settings);
    t.throws(() => cluster.apply({ name: "b" }), { code: "exhausted" });
    t.is(cluster.apply({ name: "a", schedule: "* * * * *", command: "other" }), "updated");
    cluster.change("a", remove);
    cluster.pass(MINUTE);
    t.is(cluster.apply({ name: "b" }), "created");
  }
});

test("a full store keeps one entry of a history, whose message is bounded in bytes", (t) => {
  const { cluster, run, end } = withJob();
  cluster.change("a", markSucceeded);
  cluster.machine.isStoreFull = true;
  run();
  end(TASK_FAILED, { message: "ü".repeat(400) });
  t.like(cluster.history("a"), [{ message: "ü".repeat(150) }, undefined]);
});

test("cron subscribes to the roles of its runs, and leaves those that it no longer needs", (t) => {
  const { cluster, run } = withJob();
  for (let i = 0; i < 12; i++) {
    cluster.apply({ name: `job${i}`, role: `role${i}` });
    run(`job${i}`);
  }
  run("a");
  t.is(cluster.starts.length, 13);
  t.true(cluster.scenario.tables.frameworks.get("cron").info.roles.length <= 8);
});

test("the launch queue serves principals in turn and high priority first, and ends a turn only for a waiting run", (t) => {
  const queue = new LaunchQueue({ ...defaultSettings, maxOffered: 3 });
  queue.add("a1", "a", "normal");
  queue.add("a2", "a", "high");
  queue.add("b1", "b", "normal");
  t.deepEqual([queue.next(0), queue.next(0), queue.next(0), queue.wakeAt()], ["a2", "b1", "a1", Infinity]);
  queue.add("c1", "c", "normal");
  t.deepEqual([queue.next(0), queue.wakeAt(), queue.stalled(1_999), queue.stalled(2_000)], [undefined, 2_000, undefined, "a2"]);
  queue.delete("a2");
  queue.pauseUntil("c", 500);
  t.deepEqual([queue.wakeAt(), queue.next(499), queue.next(500)], [500, undefined, "c1"]);
});

test("a launch that fails on its agent shows its cause from the first attempt until the run starts", (t) => {
  const { cluster, view, run } = withJob();
  const start = cluster.onLaunch;
  const launches = [];
  cluster.onLaunch = (task) => void launches.push(task);
  run();
  const drop = () =>
    cluster.report(launches.at(-1), {
      state: TASK_DROPPED,
      source: Source.SOURCE_AGENT,
      reason: Reason.REASON_CONTAINER_LAUNCH_FAILED,
      message: "no group",
    });
  drop();
  cluster.settle();
  t.is(launches.length, 2);
  t.regex(view().runs[0].launchFailure, /^its launch failed on .*: no group$/);
  t.regex(view().health.reason, /^run 1 has not started: .*no group$/);

  cluster.onLaunch = start;
  drop();
  cluster.pass(1_000);
  t.like(view(), { health: { state: "healthy" }, runs: [{ attempt: 1, state: "running", launchFailure: undefined }] });
});

test("a run replaces only the earlier run of its own job", (t) => {
  const { cluster, run } = withJob({ overlap: "replace" });
  cluster.apply({ name: "b", overlap: "replace" });
  for (const name of ["a", "b", "a"]) run(name);
  t.deepEqual(
    ["a", "b"].map((name) => cluster.history(name)[0]?.outcome),
    ["killed", undefined],
  );
  t.like(cluster.machine.view("b").runs, [{ state: "running" }]);
});
