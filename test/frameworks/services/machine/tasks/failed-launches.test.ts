/** A launch that its agent cannot start shows its cause from the first attempt on. */
import test from "ava";
import { followRollout } from "../../../../../src/cli/services/rollout.ts";
import { TaskState, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import { SimulatedCluster } from "../../driver.ts";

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

/** Each poll of `apply` sees one failed launch, until `drops` have failed. Returns what it prints. */
async function applyWithDrops(definition: object, drops: number): Promise<string> {
  const cluster = new SimulatedCluster(1);
  const { changes } = cluster.apply(definition);
  const call = async () => {
    cluster.run(0);
    while (drops > 0 && cluster.liveTasks().length === 0) cluster.run(50);
    if (drops-- > 0) cluster.report(cluster.liveTasks()[0], FAILED);
    cluster.run(drops < 0 ? 12_000 : 0);
    return { body: [cluster.service()] };
  };
  const lines: string[] = [];
  const note = (line: string): void => void lines.push(line);
  const options = { waitMs: Infinity, signal: new AbortController().signal, note, operator: { async *logs() {} } };
  await followRollout({ call } as any, { changes } as any, options).catch((error: Error) => note(error.message));
  return lines.join("\n");
}

test("apply prints the cause of the first failed launch, and gives up only after the sixth", async (t) => {
  for (const drops of [1, 5]) t.regex(await applyWithDrops({}, drops), /no group[^]*1\/1 ready$/);
  t.regex(await applyWithDrops({}, 6), /keeps failing: .*no group$/);
});

test("apply outlasts the failed launches of a release step", async (t) => {
  t.regex(await applyWithDrops({ releaseStep: "exit 0" }, 4), /no group[^]*1\/1 ready$/);
});

test("a release step that keeps failing to launch leaves the earlier events in the history", (t) => {
  const cluster = dropFirstLaunch({ releaseStep: "migrate" });
  const rollouts = () => cluster.machine.queries.events(cluster.service().id).filter(({ kind }) => kind === "rollout");
  const before = rollouts();
  t.true(before.some((event) => event.message.endsWith(message)));
  for (let attempt = 0; attempt < 60; attempt++) {
    while (cluster.liveTasks().length === 0) cluster.run(50);
    cluster.report(cluster.liveTasks()[0], { ...FAILED, message: `cause ${attempt}` });
    cluster.run(0);
  }
  t.is(cluster.service().lastFailure.message, "cause 59");
  t.deepEqual(rollouts(), before);
});
