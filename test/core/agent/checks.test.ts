import test from "ava";
import { stateName } from "../../../src/core/model/task-state.ts";
import type { ProbeResult } from "../../../src/core/interfaces/checks.ts";
import {
  CheckInfo,
  CheckInfo_Type as CheckType,
  ExecutorInfo_Type as ExecutorType,
  FrameworkInfo_Capability_Type as Capability,
  HealthCheck,
  HealthCheck_Type as HealthType,
  type TaskInfo,
  TaskStatus_Reason as Reason,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AGENT, AgentWorld, type FakeLink, exited, launchId, RUNNING } from "./agent-world.ts";

/** Short labels for update reasons. */
const [HEALTH, STATUS] = ["for its health", "for its check"];
const NAMES = new Map([
  [Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED, HEALTH],
  [Reason.REASON_TASK_CHECK_STATUS_UPDATED, STATUS],
]);

const PASSED: ProbeResult = { kind: "exited", status: 0 };
const FAILED: ProbeResult = { kind: "exited", status: 1 };

const healthCheck = (times: Partial<HealthCheck> = {}): HealthCheck =>
  HealthCheck.fromPartial({ type: HealthType.COMMAND, command: { value: "true" }, delaySeconds: 0, gracePeriodSeconds: 0, ...times } as object);
const httpCheck = (times: Partial<CheckInfo> = {}): CheckInfo =>
  CheckInfo.fromPartial({ type: CheckType.HTTP, http: { port: 80 }, delaySeconds: 0, ...times } as object);

/** Starts task 1 and acknowledges its TASK_RUNNING. */
function running(task: Partial<TaskInfo>, framework = {}): { world: AgentWorld; link: FakeLink } {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { task, framework });
  world.run(1, RUNNING);
  link.acknowledge(world.update());
  world.take();
  return { world, link };
}

/** Delivers a check result, acknowledges the resulting updates, and returns a summary of them. */
function deliverResult(world: AgentWorld, link: FakeLink, which: "check" | "health", finding: ProbeResult): string {
  world.outputs = [];
  world.step({ kind: "checked", launchId: launchId(1), which, finding });
  const summaries = world.said("update").map((update) => {
    const { state, healthy, checkStatus, reason } = update.status!;
    const status = checkStatus?.http?.statusCode ?? checkStatus?.command?.exitCode;
    return [stateName(state), healthy, status, reason === undefined ? undefined : NAMES.get(reason)].filter((part) => part !== undefined).join(" ");
  });
  for (const update of world.said("update")) link.acknowledge(update);
  return summaries.join(", ");
}

test("7.7 a check first runs after its delay, then one interval after each result, with the Mesos defaults", (t) => {
  const { world, link } = running({ healthCheck: HealthCheck.fromPartial({ type: HealthType.COMMAND, command: { value: "true" } }) });
  world.pass(14_999);
  t.deepEqual(world.take(), []);
  world.pass(1);
  const [check] = world.outputs;
  t.is(check?.kind === "check" && check.timeoutMs, 20_000);
  world.pass(50_000);
  t.deepEqual(world.take(), ["health 1"], "checks do not overlap");
  deliverResult(world, link, "health", PASSED);
  world.take();
  world.pass(9_999);
  t.deepEqual(world.take(), []);
  world.pass(1);
  t.deepEqual(world.take(), ["health 1"]);
});

test("7.7 the first success, every failure, and the first success after a failure are reported", (t) => {
  const { world, link } = running({ healthCheck: healthCheck({ consecutiveFailures: 9 }) });
  t.is(deliverResult(world, link, "health", PASSED), `TASK_RUNNING true ${HEALTH}`);
  t.is(deliverResult(world, link, "health", PASSED), "");
  t.is(deliverResult(world, link, "health", FAILED), `TASK_RUNNING false ${HEALTH}`);
  t.is(deliverResult(world, link, "health", { kind: "failed", reason: "no end within 20 s" }), `TASK_RUNNING false ${HEALTH}`);
  t.is(deliverResult(world, link, "health", { kind: "undone", reason: "no process left" }), "", "a check that could not run is not a failure");
  t.is(deliverResult(world, link, "health", PASSED), `TASK_RUNNING true ${HEALTH}`);
});

test("7.7 exit status 0, HTTP status 200 to 399, and a successful connection count as healthy", (t) => {
  const healthy: ProbeResult[] = [PASSED, { kind: "answered", code: 200 }, { kind: "answered", code: 399 }, { kind: "connected" }];
  const unhealthy: ProbeResult[] = [
    FAILED,
    { kind: "answered", code: 199 },
    { kind: "answered", code: 400 },
    { kind: "refused", reason: "no" },
    { kind: "failed", reason: "late" },
  ];
  for (const [findings, is] of [
    [healthy, true],
    [unhealthy, false],
  ] as const) {
    for (const finding of findings) {
      const { world, link } = running({ healthCheck: healthCheck() });
      t.is(deliverResult(world, link, "health", finding), `TASK_RUNNING ${is} ${HEALTH}`);
    }
  }
});

test("7.7 consecutive failures kill the task with its own grace period, and TASK_KILLED gives the reason", (t) => {
  const killPolicy = { gracePeriod: { nanoseconds: 7_000_000_000n } };
  const { world, link } = running(
    { healthCheck: healthCheck({ consecutiveFailures: 2 }), killPolicy },
    { capabilities: [{ type: Capability.TASK_KILLING_STATE }] },
  );
  deliverResult(world, link, "health", FAILED);
  deliverResult(world, link, "health", PASSED);
  deliverResult(world, link, "health", FAILED);
  t.false(
    world.take().some((output) => output.startsWith("kill")),
    "the failures were not consecutive",
  );
  world.step({ kind: "checked", launchId: launchId(1), which: "health", finding: { kind: "answered", code: 503 } });
  t.deepEqual(world.take(), ["update 1.5 TASK_RUNNING", "kill 1 7000"]);
  world.pass(60_000);
  t.false(
    world.take().some((output) => output.startsWith("health")),
    "checks have stopped",
  );
  world.restart({ 1: RUNNING });
  world.confirmed(6);
  world.run(1, exited(143, true));
  const { updates } = world.machine.state.tasks.get(launchId(1))!;
  t.deepEqual(
    updates.map(({ status }) => [stateName(status!.state), status!.healthy]),
    [
      ["TASK_RUNNING", false],
      ["TASK_KILLING", false],
      ["TASK_KILLED", false],
    ],
  );
  t.is(
    updates.at(-1)!.status!.message,
    "Killed, because its health check failed 2 times in a row: the response has HTTP status 503. Command exited with status 143 (signal 15)",
  );
});

test("7.7 in the grace period failures do not count, until the task was healthy once", (t) => {
  const { world, link } = running({ healthCheck: healthCheck({ gracePeriodSeconds: 30, consecutiveFailures: 1 }) });
  t.is(deliverResult(world, link, "health", FAILED), "");
  world.pass(10_000);
  t.is(deliverResult(world, link, "health", PASSED), `TASK_RUNNING true ${HEALTH}`);
  t.is(deliverResult(world, link, "health", FAILED), `TASK_RUNNING false ${HEALTH}`);
  t.true(world.machine.state.tasks.get(launchId(1))!.killGraceMs !== undefined);
});

test("7.7 after an agent restart a task keeps its health, and failures count only after a new grace period", (t) => {
  const times = { delaySeconds: 5, intervalSeconds: 10, gracePeriodSeconds: 15, consecutiveFailures: 2 };
  const { world, link } = running({ healthCheck: healthCheck(times), check: httpCheck() });
  deliverResult(world, link, "health", PASSED);
  deliverResult(world, link, "check", { kind: "answered", code: 200 });
  deliverResult(world, link, "health", FAILED);
  world.now = 1_000_000;
  world.restart({ 1: { ...RUNNING, startedAt: 0 } as typeof RUNNING });
  const again = world.confirmed(6);
  t.is(world.machine.state.tasks.get(launchId(1))!.updates.length, 0, "the restart causes no update");
  world.pass(4_999);
  t.deepEqual(world.take(), ["check 1"]);
  world.pass(1);
  t.deepEqual(world.take(), ["health 1"], "the original schedule is kept");
  t.is(deliverResult(world, again, "health", FAILED), "");
  world.pass(10_000);
  t.is(deliverResult(world, again, "health", FAILED), `TASK_RUNNING false 200 ${HEALTH}`);
  t.is(deliverResult(world, again, "health", PASSED), `TASK_RUNNING true 200 ${HEALTH}`);
});

test("7.7 a check result is reported when it changes, and every update carries both the result and the health", (t) => {
  const { world, link } = running({ check: httpCheck(), healthCheck: healthCheck() });
  t.is(deliverResult(world, link, "check", { kind: "answered", code: 500 }), `TASK_RUNNING 500 ${STATUS}`);
  t.is(deliverResult(world, link, "check", { kind: "answered", code: 500 }), "");
  t.is(deliverResult(world, link, "health", PASSED), `TASK_RUNNING true 500 ${HEALTH}`);
  t.is(deliverResult(world, link, "check", { kind: "answered", code: 200 }), `TASK_RUNNING true 200 ${STATUS}`);
  t.is(deliverResult(world, link, "check", { kind: "failed", reason: "no answer" }), `TASK_RUNNING true ${STATUS}`, "the previous result is cleared");
  world.run(1, exited(0));
  const { status } = world.update();
  t.is(status!.healthy, true);
  t.deepEqual({ ...status!.checkStatus, _unknownFields: undefined }.type, CheckType.HTTP);
});

test("7.7 a task's first update has an empty check status and no health", (t) => {
  const world = AgentWorld.started();
  world.confirmed().launch(1, { task: { check: httpCheck(), healthCheck: healthCheck() } });
  world.run(1, RUNNING);
  const { healthy, checkStatus } = world.update().status!;
  t.is(healthy, undefined);
  t.is(checkStatus?.type, CheckType.HTTP);
  t.not(checkStatus?.http, undefined);
  t.is(checkStatus?.http?.statusCode, undefined);
});

test("7.7, 13.4 a flapping task queues only a few unacknowledged updates", (t) => {
  const { world } = running({ check: httpCheck(), healthCheck: healthCheck({ consecutiveFailures: 1_000 }) });
  for (let round = 0; round < 100; round += 1) {
    world.step({ kind: "checked", launchId: launchId(1), which: "health", finding: round % 2 === 0 ? PASSED : FAILED });
    world.step({ kind: "checked", launchId: launchId(1), which: "check", finding: { kind: "answered", code: 200 + round } });
  }
  world.run(1, exited(0));
  world.restart({ 1: exited(0) });
  const { updates } = world.machine.state.tasks.get(launchId(1))!;
  t.deepEqual(
    updates.map(({ status }) => [stateName(status!.state), status!.healthy, status!.checkStatus?.http?.statusCode]),
    [
      ["TASK_RUNNING", true, undefined],
      ["TASK_RUNNING", false, 298],
      ["TASK_RUNNING", false, 299],
      ["TASK_FINISHED", false, 299],
    ],
  );
});

test("7.7 a check result is ignored if the task has ended or is being killed", (t) => {
  const { world, link } = running({ healthCheck: healthCheck({ consecutiveFailures: 1 }), maxCompletionTime: { nanoseconds: 5_000_000_000n } });
  world.pass(5_000);
  t.true(world.take().includes("kill 1 3000"), "the maximum completion time has passed");
  t.is(deliverResult(world, link, "health", FAILED), "");
  world.run(1, exited(143, true));
  t.is(world.update().status!.reason, Reason.REASON_MAX_COMPLETION_TIME_REACHED);
  t.is(deliverResult(world, link, "health", FAILED), "");
  world.take();
  world.pass(30_000);
  t.false(world.take().some((output) => output.startsWith("health")));
});

test("7.7 a task of a group is checked, and killing it as unhealthy kills its group", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  const executor = { executorId: { value: "e" }, type: ExecutorType.DEFAULT, resources: [] };
  const group = { id: launchId(1), size: 2 };
  link.launch(9, { task: { taskId: undefined, command: undefined, executor } });
  link.launch(1, { run: 9, group, task: { executor, healthCheck: healthCheck({ consecutiveFailures: 1 }) } });
  link.launch(2, { run: 9, group, task: { executor } });
  for (const n of [1, 2]) world.run(n, RUNNING);
  world.take();
  world.pass(1);
  t.true(world.take().includes("health 1"));
  world.step({ kind: "checked", launchId: launchId(1), which: "health", finding: FAILED });
  t.true(world.take().includes("kill 1 3000"));
  world.run(1, exited(143, true));
  t.true(world.take().includes("kill 2 3000"));
});

test("7.7 a task's health is reported again after a restore, but not after a failover", (t) => {
  const { world, link } = running({ healthCheck: healthCheck() });
  deliverResult(world, link, "health", PASSED);
  const reportedTo = (revision: number, generation: number) => {
    world.outputs = [];
    link.lead(revision, { generation });
    link.say({ $case: "confirm", value: { agentId: AGENT, term: world.term } }, { generation });
    return world.said("update").map(({ status }) => status.healthy);
  };
  t.deepEqual(reportedTo(20, 1), []);
  t.deepEqual(reportedTo(30, 2), [true]);
});

test("7.7 a service's instance without checks reports its address again after a restore", (t) => {
  const { world, link } = running({
    command: {
      value: "serve",
      uris: [],
      arguments: [],
      environment: { variables: [{ name: "MESARCH_HOST_ADDRESS", value: AgentWorld.started().ip }] },
    },
  });
  world.outputs = [];
  link.lead(30, { generation: 2 });
  link.say({ $case: "confirm", value: { agentId: AGENT, term: world.term } }, { generation: 2 });
  t.deepEqual(
    world.said("update").map(({ status }) => status.containerStatus.networkInfos.length),
    [1],
  );
});

test("7.7 on request, a health check is repeated after its delay until it passes or the grace period ends", (t) => {
  const labels = { labels: [{ key: "mesarch.start_interval", value: "true" }] };
  const pauses = (task: Partial<TaskInfo>, findings: ProbeResult[]) => {
    const { world, link } = running({ healthCheck: healthCheck({ delaySeconds: 2, intervalSeconds: 20, gracePeriodSeconds: 5 }), ...task });
    world.pass(2_000);
    return findings.map((finding) => {
      deliverResult(world, link, "health", finding);
      world.take();
      let seconds = 0;
      for (; !world.take().includes("health 1") && seconds < 60; seconds++) world.pass(1_000);
      return seconds;
    });
  };
  t.deepEqual(pauses({ labels }, [FAILED, FAILED, FAILED]), [2, 2, 20]);
  t.deepEqual(pauses({ labels }, [FAILED, PASSED, FAILED]), [2, 20, 20]);
  t.deepEqual(pauses({}, [FAILED]), [20]);
});
