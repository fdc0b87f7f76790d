import test from "ava";
import { TaskState } from "../../../src/sdk/index.ts";
import { MINUTE, SimulatedCluster, START } from "./driver.ts";

/** The instance dies between storing and sending a launch. Returns the outcomes of that job. */
function interruptLaunch(cluster: SimulatedCluster, editState: (json: string) => string): string[] {
  cluster.hasOffers = false;
  cluster.apply({ name: "a", schedule: "R1//PT1H" });
  cluster.settle();
  const { takeOver, store } = cluster;
  cluster.takeOver = () => {
    store.set("state/a", editState(store.get("state/a")));
    takeOver.call(cluster);
  };
  Object.assign(cluster, { hasOffers: true, dieAfter: 1 });
  cluster.pass(MINUTE);
  return cluster.history("a").map(({ outcome }) => outcome);
}

function withFullHistory(): SimulatedCluster {
  const cluster = new SimulatedCluster();
  cluster.scenario.settings.historyPerFramework = 1;
  cluster.apply({ name: "earlier", schedule: "R2//PT1M" });
  cluster.pass(2 * MINUTE);
  return cluster;
}

test("10.10 an unsent launch runs although the master has forgotten earlier tasks", (t) => {
  const outcomes = interruptLaunch(withFullHistory(), (json) => json);
  t.deepEqual(outcomes, ["succeeded"]);
});

test("10.10 an unsent launch that release e87e5cc9 stored runs only if the master has forgotten nothing", (t) => {
  const withoutOffer = (json: string): string => json.replace(/,"offerId":"[^"]*"/, "");
  t.deepEqual(interruptLaunch(new SimulatedCluster(), withoutOffer), ["succeeded"]);
  t.deepEqual(interruptLaunch(withFullHistory(), withoutOffer), ["unknown"]);
});

test("I45 an attempt that ended before a restore may have had retries, unless it succeeded", (t) => {
  for (const [state, expected] of [
    [TaskState.TASK_FAILED, { outcome: "failed", mayHaveRetried: true }],
    [TaskState.TASK_FINISHED, { outcome: "succeeded", mayHaveRetried: undefined }],
  ]) {
    const cluster = new SimulatedCluster();
    cluster.endOf = () => undefined;
    cluster.apply({ name: "a", schedule: "R1//PT1H", retries: 1 });
    cluster.pass(MINUTE);
    cluster.update(cluster.starts[0], state);
    cluster.backUp()();
    cluster.pass(5 * MINUTE);
    t.like(cluster.history("a"), [expected]);
    t.is(cluster.starts.length, 1);
  }
});

/** Job `a` is running. A retry follows its failure, and job `child` its success. */
function withRunningParent(): SimulatedCluster {
  const cluster = new SimulatedCluster();
  cluster.endOf = () => (cluster.starts.length === 1 ? undefined : TaskState.TASK_FINISHED);
  cluster.apply({ name: "a", schedule: "R1//PT1H", retries: 1, retryDelay: 1 });
  cluster.apply({ name: "child", parents: ["a"] });
  cluster.pass(MINUTE);
  return cluster;
}

for (const [ending, state, expected] of [
  ["failure", TaskState.TASK_FAILED, ["a 1", "a 2", "child 1"]],
  ["success", TaskState.TASK_FINISHED, ["a 1", "child 1"]],
] as const) {
  const attemptsOf = ({ starts }: SimulatedCluster): string[] => starts.map(({ name, attempt }) => `${name} ${attempt}`);

  for (const aheadMs of [30_000, 60 * MINUTE]) {
    test(`I45 a restore does not repeat what followed a ${ending} on an agent whose clock is ${aheadMs} ms ahead`, (t) => {
      const cluster = withRunningParent();
      cluster.update(cluster.starts[0]!, state, { timestamp: (START + cluster.monotonic + aheadMs) / 1_000 });
      const restore = cluster.backUp();
      cluster.pass(10_000);
      restore();
      cluster.pass(5 * MINUTE);
      t.deepEqual(attemptsOf(cluster), [...expected]);
      t.deepEqual(cluster.machine.view("a")!.runs, []);
    });
  }

  test(`I45 a ${ending} that an agent dates in the future starts nothing after a restore`, (t) => {
    const cluster = withRunningParent();
    cluster.update(cluster.starts[0]!, state, { timestamp: (START + 60 * MINUTE) / 1_000 });
    cluster.backUp()();
    cluster.pass(5 * MINUTE);
    t.deepEqual(attemptsOf(cluster), ["a 1"]);
    t.is(cluster.history("a").length, 1);
  });

  test(`a ${ending} after a restore has its effects, even if a reconciliation overtakes the agent's update`, (t) => {
    const cluster = withRunningParent();
    cluster.backUp()();
    cluster.pass(MINUTE);
    cluster.update(cluster.starts[0]!, state);
    cluster.failOver();
    cluster.pass(5 * MINUTE);
    t.deepEqual(attemptsOf(cluster), [...expected]);
  });
}

test("a run ends if its agent loses the task after it has reported a failure to the master", (t) => {
  const cluster = new SimulatedCluster();
  const { onLaunch } = cluster;
  cluster.endOf = () => TaskState.TASK_FAILED;
  cluster.onLaunch = (task) => {
    onLaunch.call(cluster, task);
    // The repeated TASK_RUNNING update has TASK_FAILED as its latest state.
    task.agent.hear({ body: { $case: "resendUpdates", value: {} } });
    task.agent.receive();
    task.agent.held.clear();
    task.unacknowledged.length = 0;
    task.agent.connect();
  };
  cluster.apply({ name: "a", schedule: "R1//PT1H" });
  cluster.pass(10 * MINUTE);
  t.like(cluster.history("a"), [{ outcome: "failed", message: "The agent reported TASK_FAILED" }]);
});
