/** Model frameworks go through the faults and the trials on a virtual clock, and the resulting history is judged. */
import test from "ava";
import { Evidence } from "../../../chaos/checkers/evidence.ts";
import { activityOf } from "../../../chaos/real/user-framework/activity.ts";
import { churnOf } from "../../../chaos/real/user-framework/churn.ts";
import { longRunningOf } from "../../../chaos/real/user-framework/long-running.ts";
import { nextStep } from "../../../chaos/real/user-framework/trials.ts";
import { calm } from "../history-builder.ts";

/** The seconds at which the faults come. */
const PLANS = { one: [4], frequent: [9, 14, 21, 26, 33], sparse: [9, 100, 190] };

/** `behaviours` get the run once, and register what the framework does. All times are in seconds. */
function play(faults, behaviours, kind = "failover") {
  const story = calm().framework("mine", "subscribed");
  const timers = new Map();
  const reactions = [];
  const workers = [];
  let [now, serial, epoch, trials] = [0, 0, 5, 0];
  const write = (id, state, killed = false) =>
    story.commit({ table: "task", id, task: { task: id, framework: "mine", agent: "s1", state, latest: state, killed, resources: {} } });
  const run = {
    story,
    after: (seconds, act) => timers.set(now + seconds, [...(timers.get(now + seconds) ?? []), act]),
    onInterruption: (act) => reactions.push(act),
    addWorkers(count) {
      for (let i = 0; i < count; i++) write(workers[workers.push(`w${(serial += 1)}`) - 1], "TASK_RUNNING");
    },
    endWorker: (state, killed) => write(workers.shift(), state, killed),
    addJob(seconds) {
      const id = `j${(serial += 1)}`;
      write(id, "TASK_RUNNING");
      run.after(seconds, () => write(id, "TASK_FINISHED"));
    },
  };
  function advanceTo(second) {
    while (now < second) {
      now += 1;
      story.after(now * 1_000 - story.now).framework("f1", "subscribed");
      for (const act of timers.get(now) ?? []) act();
    }
  }
  function interrupt() {
    if (kind === "failover") story.failsOver("m2", `1-${(epoch += 1)}`);
    else story.fault("kill-user-framework", "framework/user").over("kill-user-framework", "framework/user");
    story.framework("mine", "subscribed");
    for (const act of reactions) act();
    advanceTo(now + 4);
  }
  const activity = () => activityOf(new Evidence(story.events), ["mine"], story.now);

  for (const behaviour of behaviours) behaviour(run);
  for (const second of faults) {
    advanceTo(second);
    interrupt();
  }
  const faultsEndedAt = story.now;
  for (;;) {
    const seen = activity();
    const next = nextStep(seen, longRunningOf(seen), kind, faultsEndedAt);
    if (next.step === "done") break;
    if (next.step === "wait") advanceTo(Math.min(Math.floor(next.untilAt / 1_000) + 1, now + 5));
    else if ((trials += 1) > 4) throw new Error("the trials do not end");
    else interrupt();
  }
  const extraSeconds = now - faults.at(-1) - 4;
  advanceTo(now + 12);
  return { ...churnOf(activity()), trials, extraSeconds };
}

const keeps = (count) => (run) => run.addWorkers(count);
const every = (seconds, act, times = Infinity) =>
  function schedule(run, done = 0) {
    if (done === times) return;
    run.after(seconds, () => {
      act(run, done);
      schedule(run, done + 1);
    });
  };
const jobs = (seconds, lengths) => every(seconds, (run, done) => run.addJob(lengths[done % lengths.length]));
const scales = (seconds, count, times) => every(seconds, (run) => run.addWorkers(count), times);
const leaks =
  (count, delay = 1) =>
  (run) =>
    run.onInterruption(() => run.after(delay, () => run.addWorkers(count)));
const replacesWorker = (run, state, killed) => {
  run.endWorker(state, killed);
  run.after(1, () => run.addWorkers(1));
};

const GROWTH = /it added long-running tasks after the failovers at \d+ s and \d+ s, but none in the rest before each, so that \d+ became \d+/;

test("long-running tasks that grow with the failovers are a violation, whatever else the framework runs", (t) => {
  const faulty = {
    "starts all workers again, and runs jobs": [keeps(5), leaks(5), jobs(10, [1])],
    "leaks one worker": [keeps(5), leaks(1)],
    "leaks one worker, and always has jobs running": [keeps(5), leaks(1), jobs(2, [3, 12, 7])],
    "leaks one worker, and has jobs of a steady 40 s": [keeps(5), leaks(1), (run) => run.addJob(40), jobs(40, [40])],
    "leaks one worker after it has scaled up": [keeps(1), scales(7, 1, 4), leaks(1)],
  };
  for (const [plan, faults] of Object.entries(PLANS)) {
    for (const [name, behaviours] of Object.entries(faulty)) t.regex(play(faults, behaviours).violations.join(), GROWTH, `${name}; ${plan}`);
  }
});

test("a leak is found if it comes only when the framework's reconciliation has timed out", (t) => {
  for (const faults of [PLANS.frequent, PLANS.sparse]) t.regex(play(faults, [keeps(5), leaks(1, 15)]).violations.join(), GROWTH);
});

test("killing a few workers at each failover is a violation", (t) => {
  const killsTwo = (run) => run.onInterruption(() => [1, 2].forEach(() => replacesWorker(run, "TASK_KILLED", true)));
  t.regex(play(PLANS.frequent, [keeps(5), killsTwo, jobs(10, [1])]).violations.join(), /^it killed long-running tasks after the failovers at/);
});

test("a restart of the framework is judged like a failover", (t) => {
  t.regex(play(PLANS.one, [keeps(5), leaks(1)], "restart").violations.join(), /^it added long-running tasks after the restarts at/);
  const sound = play(PLANS.one, [keeps(5)], "restart");
  t.deepEqual([sound.violations, sound.lines], [[], ["Restart at 4 s, with 5 tasks: it killed 0 and launched 0."]]);
});

test("a sound framework with short jobs passes without a trial", (t) => {
  const catchesUp = (run) => run.onInterruption(() => [1, 2, 3].forEach(() => run.addJob(2)));
  for (const faults of Object.values(PLANS)) {
    for (const more of [[], [jobs(10, [1])], [jobs(2, [3, 12, 7])], [jobs(10, [1]), catchesUp]]) {
      const { violations, trials } = play(faults, [keeps(5), ...more]);
      t.deepEqual([violations, trials], [[], 0]);
    }
  }
  t.is(play(PLANS.frequent, [keeps(5)]).extraSeconds, 0);
});

test("a framework that scales up passes at any pace, whether or not it finishes during the run", (t) => {
  for (const [plan, faults] of Object.entries(PLANS)) {
    for (const seconds of [3, 7, 10, 12, 15, 20, 30, 45, 70, 100]) {
      for (const times of [2, 4, 40]) {
        t.deepEqual(play(faults, [keeps(2), scales(seconds, 2, times)]).violations, [], `${times} steps, every ${seconds} s; ${plan}`);
      }
    }
  }
});

test("the summary states whether the growth was tested", (t) => {
  const finished = play(PLANS.frequent, [keeps(1), scales(10, 1, 3)]);
  t.deepEqual([finished.trials, finished.lines.at(-1)], [1, "It added long-running tasks, but not after a failover that followed a rest."]);
  const ongoing = play(PLANS.frequent, [keeps(1), scales(10, 1)]);
  t.deepEqual([ongoing.trials, ongoing.notJudged], [0, ["whether it added long-running tasks because of the failovers"]]);
  t.true(ongoing.extraSeconds < 60);
});

test("replacing workers that fail or that it retires on a schedule is no violation", (t) => {
  for (const [state, killed] of [
    ["TASK_FAILED", false],
    ["TASK_KILLED", true],
  ]) {
    for (const seconds of [8, 25, 70]) {
      t.deepEqual(play(PLANS.frequent, [keeps(5), every(seconds, (run) => replacesWorker(run, state, killed))]).violations, []);
    }
  }
});

test("growth after a fault of a worker's agent is not blamed on the failover", (t) => {
  const replacesUnreachable = (run) =>
    [102, 252].forEach((second) =>
      run.after(second, () => {
        run.story.fault("cut-agent", "link/agent/h-s1~master/m1").over("cut-agent", "link/agent/h-s1~master/m1");
        run.after(8, () => run.addWorkers(1));
      }),
    );
  t.deepEqual(play([100, 250], [keeps(5), replacesUnreachable]).violations, []);
});
