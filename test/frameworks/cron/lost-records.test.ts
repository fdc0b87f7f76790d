import test from "ava";
import { TaskState } from "../../../src/sdk/index.ts";
import { MINUTE, SimulatedCluster } from "./driver.ts";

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
