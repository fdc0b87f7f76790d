/** A launch that its agent cannot start shows its cause from the first attempt on. */
import test from "ava";
import { TaskState, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { SimulatedCluster } from "./driver.ts";

const message = "Could not be started: no group";
const FAILED = { state: TaskState.TASK_DROPPED, source: Source.SOURCE_AGENT, reason: Reason.REASON_CONTAINER_LAUNCH_FAILED, message };

function dropFirstLaunch(definition: object, status: object = FAILED): SimulatedCluster {
  const cluster = new SimulatedCluster(1);
  cluster.apply(definition);
  cluster.run(0);
  cluster.report(cluster.liveTasks()[0], status);
  cluster.run(0);
  return cluster;
}

test("the first failed launch of an instance is in the service's health and last failure, and is repeated immediately", (t) => {
  const cluster = dropFirstLaunch({});
  t.like(cluster.service(), { lastFailure: { state: "TASK_DROPPED", message }, health: { reason: `instance #0 is restarting: ${message}` } });
  t.is(cluster.liveTasks().length, 1);
  cluster.run(12_000);
  t.is(cluster.service().health.state, "healthy");
});

test("a launch that lost a race for resources is no failure", (t) => {
  const cluster = dropFirstLaunch({}, { ...FAILED, reason: Reason.REASON_RESOURCES_UNKNOWN });
  t.is(cluster.service().lastFailure, undefined);
  t.is(cluster.liveTasks().length, 1);
});

test("the first failed launch of a release step is in the service's health, until the step runs", (t) => {
  const cluster = dropFirstLaunch({ releaseStep: "migrate" });
  t.like(cluster.service().lastFailure, { isStep: true, message });
  t.regex(cluster.service().health.reason, /^the release step did not start on .*: Could not be started: no group$/);
  cluster.run(12_000);
  t.deepEqual(cluster.service().health, { state: "deploying", reason: "the release step is running" });
});
