/** The decisions of cron, in virtual time. */
import test from "ava";
import * as fc from "fast-check";
import { remove, runNow, setPaused } from "../../../src/frameworks/cron/machine/commands.ts";
import { TaskState } from "../../../src/sdk/index.ts";
import { runs } from "../../support/property-runs.ts";
import { MINUTE, SimulatedCluster, START } from "./driver.ts";

const { TASK_FINISHED, TASK_FAILED, TASK_RUNNING, TASK_GONE } = TaskState;
const EVERY_MINUTE = { name: "a", schedule: "* * * * *" };
const outcomes = (cluster: SimulatedCluster, name: string = "a"): string[] => cluster.history(name).map(({ outcome }) => outcome);
const at = (minutes: number): number => START + minutes * MINUTE;

function withLongRuns(job: object): SimulatedCluster {
  const cluster = new SimulatedCluster();
  cluster.endOf = () => undefined;
  cluster.apply({ ...EVERY_MINUTE, ...job });
  return cluster;
}

for (const [overlap, started, ended] of [
  ["skip", [1], ["skipped", "succeeded"]],
  ["queue", [1, 2], ["succeeded"]],
  ["replace", [1, 2, 3], ["killed", "killed", "succeeded"]],
  ["allow", [1, 2, 3], ["succeeded"]],
] as const) {
  test(`the overlap policy ${overlap} decides what a due run does while another is running`, (t) => {
    const cluster = withLongRuns({ overlap });
    cluster.pass(3.5 * MINUTE);
    cluster.update(cluster.starts.at(-1)!, TASK_FINISHED);
    cluster.settle();
    t.deepEqual([cluster.minutes("a"), outcomes(cluster)], [started, ended]);
  });
}

for (const [policy, started, lastMissed] of [
  [{ catchUp: "latest" }, [1_000], 999],
  [{ catchUp: "none", epsilon: "PT10S" }, [], 1_000],
  [{ catchUp: "all", epsilon: "PT3M" }, [998, 999, 1_000], 997],
  [{ catchUp: "all" }, [991, 992, 993, 994, 995, 996, 997, 998, 999, 1_000], 990],
] as const) {
  test(`after an outage, ${JSON.stringify(policy)} makes up ${started.length} runs and records the others as missed`, (t) => {
    const cluster = new SimulatedCluster();
    cluster.apply({ ...EVERY_MINUTE, ...policy });
    cluster.takeOver(1_000.5 * MINUTE);
    cluster.pass(1_000);
    t.deepEqual(cluster.minutes("a"), [...started]);
    t.like(cluster.history("a")[0], { outcome: "missed", dueAt: at(1), lastDueAt: at(lastMissed) });
  });
}

test("a run that ended during an outage does not make the next one count as an overlap", (t) => {
  const cluster = withLongRuns({});
  cluster.pass(MINUTE);
  cluster.update(cluster.starts[0]!, TASK_FAILED, { message: "out of memory" });
  cluster.takeOver(MINUTE);
  cluster.pass(1_000);
  t.deepEqual(cluster.minutes("a"), [1, 2]);
  t.like(cluster.history("a"), [{ outcome: "failed", message: "out of memory" }, undefined]);
});

test("a run that gets no offer within epsilon is missed, with the reason", (t) => {
  const cluster = withLongRuns({ epsilon: "PT30S", cpus: 5_000 });
  cluster.pass(1.9 * MINUTE);
  t.regex(cluster.history("a")[0]!.message!, /epsilon: not enough cpus available to it$/);
});

test("a launch that was stored but never sent starts after the takeover, and one that was lost does not", (t) => {
  for (const [dieAfter, expected] of [
    [1, "succeeded"],
    [Infinity, "unknown"],
  ] as const) {
    const cluster = new SimulatedCluster();
    cluster.hasOffers = false;
    cluster.apply({ name: "a", schedule: "R1//PT1H", retries: 2 });
    cluster.settle();
    Object.assign(cluster, { hasOffers: true, dieAfter });
    if (expected === "unknown") {
      // The instance dies before it has stored that the task started, and the task is then lost.
      cluster.endOf = () => void (cluster.dieAfter = 0);
      const { takeOver } = cluster;
      cluster.takeOver = () => {
        cluster.agents[0]!.held.clear();
        cluster.failOver();
        takeOver.call(cluster);
      };
    }
    cluster.pass(5 * MINUTE);
    t.deepEqual([cluster.starts.length, outcomes(cluster)], [1, [expected]]);
  }
});

test("failures are retried after the delay, also across a takeover, and then let dependent jobs run only with softError", (t) => {
  for (const softError of [false, true]) {
    const cluster = new SimulatedCluster();
    cluster.endOf = ({ name }) => (name === "a" ? TASK_FAILED : TASK_FINISHED);
    cluster.apply({ name: "a", schedule: "R1//PT1H", retries: 2, retryDelay: 30, softError });
    cluster.apply({ name: "b", parents: ["a"] });
    cluster.pass(10_000);
    cluster.takeOver();
    cluster.pass(5 * MINUTE);
    t.deepEqual(
      cluster.starts.map((start) => `${start.name}${start.attempt} at ${start.at}`),
      ["a1 at 0", "a2 at 30000", "a3 at 60000", ...(softError ? ["b1 at 60000"] : [])],
    );
  }
});

test("a run on an agent that stays unreachable becomes unknown, and its job continues", (t) => {
  const cluster = withLongRuns({ retries: 2 });
  cluster.pass(1.5 * MINUTE);
  cluster.setReachable(cluster.agents[0]!, false);
  cluster.addAgent();
  cluster.pass(16 * MINUTE);
  t.deepEqual(
    [cluster.minutes("a"), outcomes(cluster)],
    [
      [1, 17],
      ["skipped", "unknown"],
    ],
  );
});

test("a dependent job waits for all parents, and cannot form a cycle or be triggered by another principal's job of the same name", (t) => {
  const cluster = new SimulatedCluster();
  const run = (name: string): number => (
    cluster.change(name, (state, job) => runNow(state, job, {})),
    cluster.pass(1_000),
    cluster.minutes("c").length
  );
  for (const name of ["a", "b"]) cluster.apply({ name }, "bob");
  cluster.apply({ name: "c", parents: ["a", "b"] }, "bob");
  t.deepEqual(["a", "a", "b", "b", "a"].map(run), [0, 0, 1, 1, 2]);
  t.throws(() => cluster.apply({ name: "a", parents: ["c"] }, "bob"), { message: /c depends on a/ });
  t.throws(() => cluster.apply({ name: "d", parents: ["x"] }), { message: /'x' not found/ });
  cluster.change("a", remove);
  cluster.apply({ name: "a" }, "eve");
  t.deepEqual(["a", "b"].map(run), [2, 2]);
  t.deepEqual(cluster.machine.view("c")!.removedParents, ["a"]);
});

test("applying a job again, repeating a request for a run, and resuming start nothing twice", (t) => {
  const cluster = new SimulatedCluster();
  const once = { name: "once", schedule: "R1//PT24H" };
  for (const job of [once, once, { ...once, command: "other" }, EVERY_MINUTE]) (cluster.apply(job), cluster.pass(1_000));
  cluster.change("a", (state, job) => setPaused(state, job, true));
  const request = (): number => cluster.change("a", (state, job) => runNow(state, job, { key: "k" }));
  t.is(request(), 1);
  cluster.takeOver(5 * MINUTE);
  t.is(request(), 1);
  cluster.change("a", (state, job) => setPaused(state, job, false));
  cluster.pass(MINUTE);
  t.deepEqual([cluster.minutes("once").length, cluster.minutes("a").map(Math.floor)], [1, [0, 6]]);
});

test("removing a job kills its task and leaves nothing in the store, wherever the instance dies", (t) => {
  for (const dieAfter of [1, Infinity]) {
    const cluster = withLongRuns({});
    cluster.pass(2 * MINUTE);
    cluster.dieAfter = dieAfter;
    cluster.change("a", remove);
    cluster.settle();
    t.deepEqual([[...cluster.store.keys()], [...cluster.tasks.values()][0].status.state], [["generation"], TaskState.TASK_KILLED]);
  }
});

test("after a restore, a task that began since the backup keeps running and holds up its job", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ ...EVERY_MINUTE, name: "a b.c" });
  const restore = cluster.backUp();
  cluster.endOf = ({ dueAt }) => (dueAt === at(3) ? undefined : TASK_FINISHED);
  cluster.pass(3.5 * MINUTE);
  restore();
  cluster.pass(MINUTE);
  cluster.update(cluster.starts[2]!, TASK_FINISHED);
  cluster.pass(MINUTE);
  t.deepEqual(cluster.minutes("a b.c"), [1, 2, 3, 5]);
  t.like(cluster.history("a b.c"), [{ outcome: "unknown", dueAt: at(1), lastDueAt: at(3) }, { outcome: "skipped" }, { trigger: "recovered" }]);
});

test("due times that were missed while the clock was ahead run when it is corrected, even if a later one has run", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ name: "a", schedule: "*/10 * * * *", catchUp: "none" });
  cluster.pass(15 * MINUTE);
  cluster.skewMs = 1_000 * MINUTE;
  cluster.pass(10 * MINUTE);
  cluster.skewMs = 0;
  cluster.pass(20 * MINUTE);
  t.deepEqual(cluster.minutes("a"), [10, 1_020, 30, 40]);
});

for (const hasTakeover of [false, true]) {
  test(`a clock that was a day ahead repeats no run and blocks none${hasTakeover ? ", when another instance takes over" : ""}`, (t) => {
    const cluster = new SimulatedCluster();
    cluster.apply({ name: "a", schedule: "0 */6 * * *" });
    cluster.skewMs = 24 * 60 * MINUTE;
    cluster.pass(MINUTE);
    cluster.skewMs = 0;
    if (hasTakeover) cluster.takeOver();
    for (let hours = 0; hours < 30; hours += 1) (cluster.skip(60 * MINUTE), cluster.settle());
    t.deepEqual(
      cluster.minutes("a").map((minutes) => minutes / 60),
      [24, 6, 12, 18, 30],
    );
  });
}

test("principals share the launch rate, and runs that fit nowhere do not block others", (t) => {
  const cluster = new SimulatedCluster({ launchRate: 20, maxOffered: 4, maxJobsPerPrincipal: 100 });
  for (let i = 0; i < 100; i += 1) cluster.apply({ ...EVERY_MINUTE, name: `eve-${i}`, historyLimit: 1, cpus: i < 2 ? 5_000 : 1 }, "eve");
  t.throws(() => cluster.apply({ name: "more" }, "eve"), { code: "exhausted", message: /principal 'eve' may have at most 100 jobs/ });
  cluster.apply(EVERY_MINUTE, "bob");
  cluster.pass(MINUTE + 1_000);
  t.deepEqual(
    cluster.starts.map(({ name }) => name),
    ["a"],
  );
  cluster.pass(30_000);
  t.is(cluster.starts.length, 99);
  t.true(cluster.starts.at(-1)!.at >= MINUTE + 9_000);
});

test("an idle tick does no work, and a due job writes only its own state, however many jobs there are", (t) => {
  const measure = (count: number): number[] => {
    const cluster = new SimulatedCluster();
    for (let i = 0; i < count; i += 1) cluster.apply({ name: `job-${i}`, schedule: "0 3 * * *" });
    cluster.apply(EVERY_MINUTE);
    cluster.settle();
    let steps = 0;
    const { machine } = cluster;
    const advance = machine.advance.bind(machine);
    machine.advance = (now) => ((steps += 1), advance(now));
    cluster.dieAfter = 1e6;
    cluster.pass(2 * MINUTE);
    return [steps, 1e6 - cluster.dieAfter, cluster.starts.length];
  };
  t.deepEqual(measure(1_000), measure(1));
});

const fault = fc.oneof(
  { weight: 5, arbitrary: fc.record({ type: fc.constant("die"), after: fc.nat(25) }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant("end"), state: fc.constantFrom(TASK_FINISHED, TASK_FAILED, TASK_GONE) }) },
  fc.record({ type: fc.constant("outage"), ms: fc.nat(200_000) }),
  fc.record({ type: fc.constant("skew"), ms: fc.integer({ min: -25_000, max: 25_000 }) }),
  fc.record({ type: fc.constantFrom("failover", "offers", "backup", "restore") }),
);
const policies = fc.record({
  overlap: fc.constantFrom("skip", "queue", "replace", "allow"),
  catchUp: fc.constantFrom("none", "latest", "all"),
  epsilon: fc.constantFrom(undefined, "PT5S", "PT1M"),
  retries: fc.nat(2),
});

test("through takeovers at every point, each attempt starts at most once, and each due time is recorded as run, missed or unknown", async (t) => {
  const PERIOD = 10_000;
  const steps = fc.array(fc.tuple(fault, fc.nat(15_000)), { minLength: 10, maxLength: 40 });
  const property = fc.property(policies, steps, fc.boolean(), (policy, faults: any, hasRestores) => {
    const cluster = new SimulatedCluster();
    const endings = [TASK_FINISHED, undefined, TASK_FAILED, TASK_FINISHED, undefined];
    cluster.endOf = ({ name }) => (name === "child" ? TASK_FINISHED : endings[cluster.starts.length % endings.length]);
    cluster.apply({ name: "a", schedule: "*/10 * * * * *", retryDelay: 3, ...policy });
    cluster.apply({ name: "child", parents: ["a"], overlap: "queue" });
    const live = () => cluster.starts.filter(({ status }) => status.state === TASK_RUNNING);
    let restore = cluster.backUp();
    for (const [{ type, after, state, ms }, pauseMs] of faults) {
      if (type === "die") cluster.dieAfter = after;
      else if (type === "end") for (const start of live().slice(0, 1)) cluster.update(start, state);
      else if (type === "outage") cluster.takeOver(ms);
      else if (type === "skew" && !hasRestores) ((cluster.skewMs = ms), cluster.takeOver());
      else if (type === "failover") cluster.failOver();
      else if (type === "offers") cluster.hasOffers = !cluster.hasOffers;
      else if (type === "backup") restore = cluster.backUp();
      else if (type === "restore" && hasRestores) restore();
      cluster.pass(pauseMs);
      if (policy.overlap !== "allow" && !hasRestores) t.true(live().length <= 1, "runs overlap");
    }
    Object.assign(cluster, { dieAfter: Infinity, hasOffers: true, skewMs: 25_000, endOf: () => TASK_FINISHED });
    cluster.change("a", (state, job) => setPaused(state, job, true));
    const lastDue = Math.floor(cluster.now.wall / PERIOD) * PERIOD;
    for (const start of live()) cluster.update(start, TASK_FINISHED);
    cluster.pass(MINUTE);

    const own = cluster.starts.filter(({ name }) => name === "a");
    const entries = [...cluster.recorded].filter(([key]) => key.startsWith("history/a/")).map(([, entry]) => entry);
    t.deepEqual(cluster.machine.view("a")!.runs, []);
    t.is(new Set(own.map(({ dueAt, attempt }) => `${dueAt}/${attempt}`)).size, own.length, "an attempt started twice");
    for (let due = START + PERIOD; due <= lastDue; due += PERIOD) {
      const covering = entries.filter(({ dueAt, lastDueAt = dueAt, attempt }) => attempt <= 1 && dueAt <= due && due <= lastDueAt);
      const hasStarted = own.some(({ dueAt }) => dueAt === due);
      t.true(hasRestores ? covering.length >= 1 : covering.length === 1, `${covering.length} entries for ${due}`);
      if (!hasRestores && covering[0]!.outcome !== "unknown") t.is(hasStarted, !["missed", "skipped"].includes(covering[0]!.outcome));
    }
    const [successes, children] = [entries.filter(({ outcome }) => outcome === "succeeded").length, cluster.minutes("child").length];
    t.true(children <= own.length);
    if (!hasRestores) t.true(children <= successes && children >= Math.min(1, successes));
  });
  await fc.assert(property, runs(60));
});

test("a job that could only fail at launch is refused, unless its task is already stored", (t) => {
  const cluster = new SimulatedCluster();
  const withParameter = (key) => ({ name: "a", container: { image: "i", parameters: [{ key, value: "x" }] } });
  t.throws(() => cluster.apply({ name: "a", uris: ["relative.tgz"] }), { code: "invalid", message: /fetch\[0\]/ });
  t.throws(() => cluster.apply(withParameter("no-such")), { code: "invalid", message: /container.parameters/ });
  cluster.apply(withParameter("label"));
  cluster.store.set("job/a", cluster.store.get("job/a").replace("label", "no-such"));
  cluster.takeOver();
  t.is(cluster.apply({ ...withParameter("no-such"), schedule: "@daily" }), "updated");
  const portMappings = [0, 65_535].map((hostPort, i) => ({ hostPort, containerPort: 80 + i }));
  t.is(cluster.apply({ name: "b", container: { image: "i", networkInfos: [{ name: "n", portMappings }] } }), "created");
});

test("two large principals leave jobs for a third", (t) => {
  const cluster = new SimulatedCluster({ maxJobs: 40, maxJobsPerPrincipal: 20 });
  const add = (principal: string, count: number): void => {
    for (let i = 0; i < count; i += 1) cluster.apply({ name: `${principal}-${i}` }, principal);
  };
  add("eve", 20);
  t.throws(() => add("bob", 20), { code: "exhausted", message: /keeps the rest for principals with fewer jobs/ });
  t.notThrows(() => add("ann", 2));
});

test("a large principal can change its job although cron is nearly full", (t) => {
  const cluster = new SimulatedCluster({ maxBytes: 50_000, maxJobs: 10, maxJobsPerPrincipal: 10 });
  cluster.apply({ name: "large", historyLimit: 1 }, "eve");
  cluster.apply({ name: "large", historyLimit: 1, command: "x".repeat(45_000) }, "eve");
  t.throws(() => cluster.apply({ name: "other", historyLimit: 1 }, "eve"), { message: /keeps the rest/ });
});
