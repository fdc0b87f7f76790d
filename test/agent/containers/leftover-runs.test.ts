/** Real monitors whose directories are lost. Other tests have such monitors too, so each test looks only at its own. */
import test from "ava";
import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { identify } from "../../../src/agent/containers/host/process-identity.ts";
import { LeftoverRuns } from "../../../src/agent/containers/leftover-runs.ts";
import { parseOrigin, UNKNOWN_ORIGIN } from "../../../src/agent/containers/monitor/run-origin.ts";
import { Linux } from "../../support/prerequisites.ts";
import { eventually, ObservedRuns } from "./observed-runs.ts";
import { ProcessHost } from "./process-host.ts";

const ORIGIN = { clusterId: "cluster", agentId: "earlier", taskId: "web", ports: [31000, 31001] };

/** Starts a task that ignores SIGTERM, and stops its agent. */
async function leaveTask(t, origin, environment = {}) {
  const host = await ProcessHost.make({ originOf: () => origin });
  const spec = host.shell("trap '' TERM; echo \"ready $MESARCH_RUN_ORIGIN.\"; exec sleep 1000", { environment });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  await containers.start(spec);
  const { pid } = await runs.until(spec.runId, "running");
  const task = identify(pid);
  const isAlive = () => identify(pid)?.startTime === task.startTime;
  t.teardown(async () => {
    if (isAlive()) process.kill(pid, "SIGKILL");
    for (const path of [host.directory, `${host.directory}.old`]) await rm(path, { recursive: true, force: true, maxRetries: 10 });
  });
  await eventually(async () => (await host.output(spec.runId)).includes("ready ."), "a task that has not inherited the origin");
  return { host, runId: spec.runId, isAlive };
}

/** The next agent. Its clock runs a hundred times too fast. */
async function search(t, directory, runId, isKnown = () => false) {
  const after = (ms, act) => {
    const timer = setTimeout(() => act(), ms / 100);
    return () => clearTimeout(timer);
  };
  const clock = { now: () => performance.now() * 100, after };
  const leftovers = new LeftoverRuns({ runs: join(directory, "runs"), launched: join(directory, "launched"), clock, onProblem: () => {} });
  t.teardown(() => leftovers[Symbol.dispose]());
  let runs = await leftovers.find(isKnown, (remaining) => (runs = remaining));
  return { leftovers, found: () => runs.filter((run) => run.runId === runId) };
}

const losses = {
  deleted: (directory) => rm(directory, { recursive: true }),
  renamed: (directory) => rename(directory, `${directory}.old`).then(() => mkdir(directory)),
  "without its journal": async () => {},
};

for (const [loss, lose] of Object.entries(losses)) {
  test.serial.skipIf(Linux.missing)(`8.20 a task is found and ended when its work directory is ${loss}`, async (t) => {
    const { host, runId, isAlive } = await leaveTask(t, ORIGIN);
    await lose(host.directory);
    const { leftovers, found } = await search(t, host.directory, runId);
    t.is(found().length, 1);
    t.like(found()[0], { ...ORIGIN, isOfOwnPath: true });
    t.true(isAlive());
    leftovers.end([runId]);
    await eventually(() => found().length === 0, "the end of the task");
    t.false(isAlive());
  });
}

test.serial.skipIf(Linux.missing)("8.20 tasks in the agent's journal or in another agent's directory are not leftovers", async (t) => {
  const { host, runId } = await leaveTask(t, ORIGIN);
  t.deepEqual((await search(t, host.directory, runId, (id) => id === runId)).found(), []);
  t.deepEqual((await search(t, "/another/agent", runId)).found(), []);
  await losses.deleted(host.directory);
  t.like((await search(t, "/another/agent", runId)).found(), [{ ...ORIGIN, isOfOwnPath: false }]);
});

test.serial.skipIf(Linux.missing)("8.20 the task of an earlier release is identified by its environment", async (t) => {
  const { host, runId } = await leaveTask(t, undefined, { MESOS_AGENT_ID: "earlier", MESOS_TASK_ID: "web" });
  await losses.deleted(host.directory);
  t.like((await search(t, host.directory, runId)).found(), [{ agentId: "earlier", taskId: "web" }]);
});

test("an origin that is not valid counts as unknown", (t) => {
  const invalid = [{ agentId: 1 }, { ports: [1] }, { ports: [-1, 2] }, { ports: "ab" }].map((change) => JSON.stringify({ ...ORIGIN, ...change }));
  for (const text of ["{", "null", ...invalid]) t.is(parseOrigin(text), UNKNOWN_ORIGIN, text);
});
