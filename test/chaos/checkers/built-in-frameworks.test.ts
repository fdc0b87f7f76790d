import test from "ava";
import type { CronEntry, FrameworkObservations } from "../../../chaos/history/framework-events.ts";
import { calm } from "../history-builder.ts";
import { accepted, excused, rejected, untested, verdictOn } from "../verdicts.ts";

type History = ReturnType<typeof calm>;

const instance = (history: History, task: string, more: Partial<FrameworkObservations["serviceProcess"]> = {}): History =>
  history.observe("serviceProcess", `witness/${task}`, { task, service: "web", release: "1", isBroken: false, ...more });
const outcomeOf = ({ events }: History, invariant: string): string => verdictOn(events, invariant).outcome;
const listed = (history: History, ...tasks: readonly string[]): History =>
  history.observe("serviceListed", "operator/services", { service: "web", release: "1", instances: 1, tasks });

test("I43: an instance that is duplicated, forgotten or outdated is a violation", (t) => {
  untested(t, calm(), "I43");
  accepted(t, listed(instance(instance(calm(), "a", { endedAt: 0 }), "b"), "b"), "I43");
  rejected(t, listed(instance(instance(calm(), "a", { endedAt: 0 }), "a"), "a"), "I43", /a started 2 times/);
  rejected(t, listed(instance(instance(calm(), "a"), "b"), "b"), "I43", /a runs, but the framework does not list it/);
  rejected(t, listed(calm(), "a"), "I43", /a is listed, but does not run/);
  rejected(t, listed(instance(calm(), "a", { release: "0" }), "a"), "I43", /release 0 instead of 1/);
});

test("I44: too many instances, or a stop without a ready replacement, is a violation", (t) => {
  const stoppedAt = 1e9;
  const updating = (): History =>
    instance(calm(), "old", { signalledAt: stoppedAt, endedAt: stoppedAt }).observe("serviceCapacity", "operator/services", {
      service: "web",
      minReady: 1,
      maxTotal: 2,
    });
  accepted(t, instance(updating(), "new"), "I44");
  rejected(t, instance(instance(updating(), "new"), "extra"), "I44", /extra is one of 3 instances/);
  rejected(t, instance(updating(), "new", { isBroken: true }), "I44", /stopping old left 0 ready/);
  rejected(t, instance(updating(), "new", { endedAt: stoppedAt - 1 }), "I44", /stopping old left 0 ready/);
});

test("I44: a stop is judged when it is decided, and counts the other stops of its term", (t) => {
  const running = (): History =>
    instance(calm(), "old").observe("serviceCapacity", "operator/services", { service: "web", minReady: 1, maxTotal: 2 });
  const stop = (history: History, task: string, term = "1-1"): History =>
    history.observe("instanceStopping", "framework/services", { task, term, listed: [] });
  accepted(t, stop(instance(running(), "new"), "old"), "I44");
  rejected(t, instance(stop(running(), "old"), "new"), "I44", /stopping old left 0 ready/);
  rejected(t, stop(stop(instance(running(), "new"), "old"), "new"), "I44", /stopping new left 0 ready/);
  accepted(t, stop(stop(instance(running(), "new"), "old"), "new", "1-2"), "I44");
});

test("I44: after a restore, only an instance whose launch was lost may exceed the maximum", (t) => {
  const replaced = (backup: number): History => {
    const history = calm().observe("serviceCapacity", "operator/services", { service: "web", minReady: 0, maxTotal: 1 });
    return instance(instance(history.running("old"), "old").restored(backup), "new");
  };
  accepted(t, replaced(calm().revision), "I44");
  rejected(t, replaced(calm().running("old").revision), "I44", /new is one of 2 instances/);
});

test("I45: a run that is repeated, unrecorded or recorded wrongly is a violation", (t) => {
  const job = (starts: readonly number[], ...entries: readonly Partial<CronEntry>[]): History => {
    const history = calm();
    for (const dueAt of starts) history.observe("cronProcess", "witness/run", { task: "run", job: "j", dueAt, attempt: 1, status: 0 });
    const complete = entries.map((entry) => ({ dueAt: 1_000, attempt: 1, trigger: "schedule", outcome: "succeeded", ...entry }));
    return history.observe("cronHistory", "operator/cron", { job: "j", dueTimes: [1_000, 2_000, 3_000], entries: complete });
  };
  const rest = { dueAt: 2_000, lastDueAt: 3_000, attempt: 0 };
  accepted(t, job([1_000], {}, { ...rest, outcome: "missed" }), "I45");
  accepted(t, job([1_000, 3_000], {}, { ...rest, outcome: "unknown" }), "I45");
  rejected(t, job([1_000, 1_000], {}, { ...rest, outcome: "missed" }), "I45", /started 2 times/);
  rejected(t, job([1_000], {}), "I45", /has 0 entries/);
  rejected(t, job([], {}, { ...rest, outcome: "missed" }), "I45", /recorded as succeeded/);
  rejected(t, job([1_000, 2_000], {}, { ...rest, outcome: "missed" }), "I45", /ran, but the history/);
});

test("I37, I38: two instances in one term, or a confirmed change that is lost, is a violation", (t) => {
  const terms = (second: number): History =>
    calm()
      .observe("frameworkTerm", "framework/cron-1", { framework: "cron", term: 1 })
      .observe("frameworkTerm", "framework/cron-2", { framework: "cron", term: second });
  accepted(t, terms(2), "I37");
  rejected(t, terms(1), "I37", /active in term 1/);
  const read = (...keys: readonly string[]): History =>
    calm()
      .observe("frameworkWrite", "framework/cron-1", { framework: "cron", key: "a" })
      .observe("frameworkRead", "operator/cron", { framework: "cron", keys });
  accepted(t, read("a", "unconfirmed"), "I38");
  rejected(t, read("unconfirmed"), "I38", /confirmed a, which cron no longer has/);
});

test("I45: a retry without an entry needs mayHaveRetried, and still starts only once", (t) => {
  const job = (attempts: readonly number[], mayHaveRetried?: true): History => {
    const history = calm();
    for (const attempt of attempts) history.observe("cronProcess", "witness/run", { task: "run", job: "j", dueAt: 1_000, attempt, status: 1 });
    const entries = [{ dueAt: 1_000, attempt: 1, trigger: "schedule", outcome: "failed", mayHaveRetried }];
    return history.observe("cronHistory", "operator/cron", { job: "j", dueTimes: [1_000], entries });
  };
  accepted(t, job([1, 2], true), "I45");
  rejected(t, job([1, 2]), "I45", /ran, but the history/);
  rejected(t, job([1, 2, 2], true), "I45", /started 2 times/);
});

test("I44: bounds that end still apply before their end", (t) => {
  const stopped = (until: number): History =>
    instance(calm(), "old", { signalledAt: 1e9, endedAt: 1e9 }).observe("serviceCapacity", "operator/services", {
      service: "web",
      minReady: 1,
      maxTotal: 2,
      until,
    });
  untested(t, stopped(1e9), "I44");
  rejected(t, stopped(1e9 + 1), "I44", /left 0 ready/);
});

test("I44: below the minimum, only a broken instance may be stopped", (t) => {
  const stopped = (isBroken: boolean): History => {
    const history = calm().observe("serviceCapacity", "operator/services", { service: "web", minReady: 2, maxTotal: 3 });
    return instance(instance(history, "kept"), "stopped", { isBroken, signalledAt: 1e9, endedAt: 1e9 });
  };
  accepted(t, stopped(true), "I44");
  rejected(t, stopped(false), "I44", /left 1 ready instances instead of 2/);
});

test("I44: an instance may be stopped below the minimum until it is ready, even if its signal arrives later", (t) => {
  const starting = (more = {}): History => {
    const history = calm().observe("serviceCapacity", "operator/services", { service: "web", minReady: 1, maxTotal: 2, ...more });
    return instance(history.launched("new"), "new", { signalledAt: 1e9, endedAt: 1e9 });
  };
  const reported = (history: History): History => history.told("new", { state: "TASK_RUNNING" });
  const stopped = (history: History): History => history.observe("instanceStopping", "framework/services", { task: "new", term: "1-1", listed: [] });
  const startupMs = 2_000;
  t.is(outcomeOf(stopped(reported(starting({ startupMs })).after(1_900)), "I44"), "held");
  t.is(outcomeOf(stopped(reported(starting({ startupMs }).after(5_000))), "I44"), "held");
  t.is(outcomeOf(stopped(starting({ startupMs }).after(5_000)), "I44"), "held");
  rejected(t, stopped(reported(starting({ startupMs })).after(2_100)), "I44", /stopping new left 0 ready/);
  rejected(t, reported(starting({ startupMs })), "I44", /stopping new left 0 ready/);
  rejected(t, stopped(reported(starting())), "I44", /stopping new left 0 ready/);
});

test("I48: an earlier release starts only as a fallback, in its own index or after a scaling", (t) => {
  const change = (history: History, number: number, more = {}): History =>
    history
      .observe("serviceChange", "framework/services", { change: number, service: "web", release: String(number), volumes: [], ...more })
      .observe("serviceChangeStored", "framework/services", { change: number });
  const updated = (more = {}): History => change(instance(change(calm(), 1), "a", { index: 0 }), 2, more);
  const restarted = (history: History, index = 0): History => instance(history, "b", { index });
  accepted(t, restarted(updated()), "I48");
  rejected(t, restarted(updated(), 1), "I48", /never ran in index 1/);
  accepted(t, restarted(change(updated(), 3, { release: "2", isScaling: true }), 1), "I48");
  rejected(t, restarted(updated({ leaves: "1" })), "I48", /a rollback had left it/);
  rejected(t, restarted(updated({ release: undefined })), "I48", /had been stopped/);
  rejected(t, restarted(updated().observe("serviceDeployed", "framework/services", { change: 2 })), "I48", /had been deployed/);
});

test("I48: a stop that the old term confirms after a restore counts, unless it only repeats a lost stop", (t) => {
  const change = (history: History, number: number, more = {}): History =>
    history
      .observe("serviceChange", "framework/services", { change: number, service: "web", volumes: [], ...more })
      .observe("serviceChangeStored", "framework/services", { change: number });
  const restored = (): History => {
    const history = change(calm(), 1, { release: "1" });
    const { revision } = history;
    return change(history.commit(), 2).restored(revision);
  };
  const loaded = (history: History): History =>
    history.observe("frameworkTerm", "framework/services", { framework: "services", term: 2, generation: 2 });
  accepted(t, instance(loaded(change(restored(), 3, { isUnchanged: true })), "a"), "I48");
  rejected(t, instance(loaded(change(restored(), 3)), "a"), "I48", /had been stopped/);
  rejected(t, instance(change(loaded(restored()), 3, { isUnchanged: true }), "a"), "I48", /had been stopped/);
});

test("I37: a call that succeeds after a later term has begun is a violation", (t) => {
  const history = calm().observe("frameworkUnfenced", "framework/cron", { framework: "cron", term: 1, call: "launch" });
  rejected(t, history, "I37", /a launch of cron in term 1 succeeded after a later term had begun/);
});

test("I37: the number of a term repeats only in another generation", (t) => {
  const terms = (generation: number): History =>
    calm()
      .observe("frameworkTerm", "framework/cron-1", { framework: "cron", term: 1, generation: 1 })
      .observe("frameworkTerm", "framework/cron-2", { framework: "cron", term: 1, generation });
  untested(t, terms(2), "I37");
  rejected(t, terms(1), "I37", /active in term 1/);
});

test("I93: a release gets further instances only after its promotion, and a working one is not rolled back", (t) => {
  const record = (history: History, op, more = {}): History => history.observe(op, "framework/services", { release: "1", ...more });
  const start = (history: History, index, more = {}): History => record(history, "canaryProcess", { task: `t${index}`, index, ...more });
  const canary = (more = {}): History => start(record(calm(), "canaryRelease", { instances: 1, isFaulty: false, ...more }), 0);
  accepted(t, start(canary(), 0, { task: "replacement" }), "I93");
  rejected(t, start(canary(), 1), "I93", /one of 2 instances of the unpromoted release 1/);
  accepted(t, start(record(canary(), "canaryPromote"), 1), "I93");
  accepted(t, start(record(canary({ seconds: 0 }), "canaryServed"), 1), "I93");
  rejected(t, start(canary({ seconds: 0 }), 1), "I93", /unpromoted/);
  rejected(t, start(record(canary({ seconds: 3_600 }), "canaryServed"), 1), "I93", /unpromoted/);
  accepted(t, record(canary({ isFaulty: true }), "canaryRejected"), "I93");
  rejected(t, record(canary(), "canaryRejected"), "I93", /working release 1 was rolled back/);
});

test("I93: an instance that is stopping, lost or ended does not count, and an index counts once", (t) => {
  const start = (history: History, task: string, index: number, more = {}): History =>
    history.launched(task).observe("canaryProcess", "framework/services", { release: "1", task, index, ...more });
  const canary = (more = {}): History =>
    start(calm().observe("canaryRelease", "framework/services", { release: "1", instances: 1, isFaulty: false }), "first", 0, more);
  const stop = (history: History, task: string): History =>
    history.observe("instanceStopping", "framework/services", { task, term: "1-1", listed: [] });
  const tooMany = /second is one of 2 instances/;

  accepted(t, start(stop(canary(), "first"), "second", 1), "I93");
  rejected(t, stop(start(canary(), "second", 1), "first"), "I93", tooMany);
  rejected(t, start(stop(canary(), "other"), "second", 1), "I93", tooMany);

  for (const state of ["TASK_UNREACHABLE", "TASK_GONE_BY_OPERATOR", "TASK_UNKNOWN"] as const) {
    t.is(outcomeOf(start(canary().toldByMaster("first", state), "second", 1), "I93"), "held", state);
    rejected(t, start(canary(), "second", 1).toldByMaster("first", state), "I93", tooMany);
  }
  rejected(t, start(canary().toldByMaster("first", "TASK_RUNNING"), "second", 1), "I93", tooMany);

  accepted(t, start(canary({ endedAt: 1_000 }).after(2_000), "second", 1), "I93");

  const replaced = (): History => start(canary(), "replacement", 0);
  accepted(t, replaced(), "I93");
  rejected(t, start(stop(replaced(), "first"), "second", 1), "I93", tooMany);
});

test("I93: after a restore, an instance that the backup lacks may run, but serves only an index that has no other", (t) => {
  const store = (history: History, task: string): History => history.commit({ table: "meta", id: `services/instance/${task}` });
  const run = (history: History, task: string, index: number): History =>
    history.launched(task).observe("canaryProcess", "framework/services", { release: "1", task, index });
  const start = (history: History, task: string, index: number): History => run(store(history, task), task, index);
  const release = (): History => calm().observe("canaryRelease", "framework/services", { release: "1", instances: 1, isFaulty: false });
  const losing = (history: History, write: (history: History) => History): History => {
    const { revision } = history;
    return write(history).restored(revision);
  };
  const orphaned = (): History => losing(release(), (history) => start(history, "first", 1));
  const tooMany = /second is one of 2 instances/;

  accepted(t, start(orphaned(), "second", 0), "I93");
  const restoredTwice = losing(orphaned(), (history) => start(history, "second", 0));
  accepted(t, start(restoredTwice, "third", 2), "I93");
  rejected(t, start(start(orphaned(), "second", 0), "third", 2), "I93", /third is one of 2 instances/);

  const route = (history: History, ...web: string[]): History =>
    history.observe("ingressTable", "framework/services", { backends: { web }, fetchedAt: history.now, generation: 2, ready: {}, stopping: [] });
  const beside = (index: number): History =>
    start(orphaned(), "second", 0).launched("old").observe("canaryProcess", "framework/services", { release: "0", task: "old", index });
  accepted(t, route(beside(1), "second", "old"), "I93");
  excused(t, route(beside(2), "first", "second", "old"), /serves an index that has no other/);
  rejected(t, route(beside(1), "first", "second", "old"), "I93", /2 instances of the unpromoted release 1 get requests/);

  const spreadBeforeRestore = losing(release(), (history) => start(start(history, "first", 1), "second", 0));
  rejected(t, spreadBeforeRestore, "I93", tooMany);
  const onlyLaunchLost = losing(store(release(), "first"), (history) => run(store(history, "first"), "first", 1));
  rejected(t, start(onlyLaunchLost, "second", 0), "I93", tooMany);
});

test("I58: a step needs an attempt of its own, and an instance needs a step of its release that has succeeded", (t) => {
  const attempt = (history: History): History => history.observe("releaseAttempt", "framework/services", { release: "1" });
  const start = (history: History, more = {}): History =>
    history.observe("releaseProcess", "framework/services", { task: "a", release: "1", isStep: false, ...more });
  const step = (history: History, more = {}): History => start(history, { isStep: true, status: 0, endedAt: 0, ...more });
  untested(t, calm(), "I58");
  accepted(t, start(step(attempt(step(attempt(calm()), { status: 1 })))), "I58");
  rejected(t, step(step(attempt(calm()))), "I58", /started 2 times/);
  rejected(t, start(step(attempt(calm()), { status: 1 })), "I58", /before the step/);
  rejected(t, start(step(attempt(calm()), { endedAt: 1e9 })), "I58", /before the step/);
  rejected(t, start(step(attempt(calm())), { release: "2" }), "I58", /before the step/);
});
