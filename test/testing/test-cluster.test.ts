import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "ava";
import { commandTask, connectScheduler, OperatorClient, TaskState, TaskTracker, TrackerDriver } from "../../src/sdk/index.ts";
import { startTestCluster, type TestCluster } from "../../src/testing/index.ts";
import { eventually } from "../support/time/eventually.ts";
import { thriftyMaster } from "../support/clusters/mesarch-process.ts";
import { SCHEDULER_TIMEOUTS, WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";
import { missingUnless } from "../support/prerequisites.ts";

const ON_BUSY_MACHINE = { timeoutMs: WAIT_TIMEOUT_MS, masterFlags: thriftyMaster };
const Procfs = { missing: missingUnless(existsSync("/proc/self"), "/proc") };

/** The command lines of the processes that mention the directory. */
function processesOf(directory: string): string[] {
  const commandLine = (pid: string): string => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8");
    } catch {
      return "";
    }
  };
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(commandLine)
    .filter((line) => line.includes(directory));
}

/** A framework whose tasks record their start in the cluster's directory, and then keep running. */
async function framework(cluster: TestCluster, identity = cluster.connection.identity) {
  const session = await connectScheduler({ ...SCHEDULER_TIMEOUTS, masters: cluster.masters, identity, framework: { name: "test" } });
  const tracker = new TaskTracker();
  const driver = new TrackerDriver(session, tracker);
  const starts = join(cluster.directory, "starts");
  const start = async (key: string): Promise<void> => {
    tracker.add(commandTask({ id: key, command: `echo ${key} >> ${starts}; while sleep 1; do :; done` }));
    await driver.run({ until: () => tracker.get(key)?.status?.state === TaskState.TASK_RUNNING });
    await eventually("the task's first line", async () => existsSync(starts) && readFileSync(starts, "utf8").includes(key));
  };
  return { tracker, driver, start, starts: () => readFileSync(starts, "utf8"), [Symbol.asyncDispose]: () => session.close() };
}

test.serial("a tracked framework launches a task after every kind of fault, and each starts once", async (t) => {
  await using cluster = await startTestCluster(ON_BUSY_MACHINE);
  await using tasks = await framework(cluster);
  await tasks.start("first");

  const killed = await cluster.killLeader();
  await tasks.start("kill");
  t.not(await cluster.leader(), killed);
  await cluster.heal();

  const hung = await cluster.hangLeader();
  await tasks.start("hang");
  t.not(await cluster.leader(), hung);
  cluster.resume();
  await cluster.heal();

  const before = await cluster.leader();
  t.not(await cluster.stepDown(), before);
  await tasks.start("handover");

  const [agent] = cluster.agents;
  await cluster.restartAgent(agent.id);
  await tasks.start("agent");

  await Promise.all([cluster.killMasters(), cluster.killEtcd(), cluster.killAgent()]);
  await t.throwsAsync(cluster.operator.status({ timeoutMs: 200 }), { message: /within 200 ms/ });
  await cluster.heal();
  await tasks.start("everything");

  t.deepEqual(cluster.agents, [agent]);
  t.is(tasks.starts(), "first\nkill\nhang\nhandover\nagent\neverything\n");
  t.is(tasks.tracker.size, 6);
  tasks.tracker.kill("first", { graceMs: 0 });
  await tasks.driver.run({ until: () => tasks.tracker.size === 5 });
  t.regex(cluster.logs()[killed], /\S/);

  await cluster.stop();
  t.false(existsSync(cluster.directory));
  // The log copiers of a killed task exit by themselves, a moment later.
  if (!Procfs.missing) await eventually("the end of all processes", () => processesOf(cluster.directory).length === 0);
  await t.throwsAsync(cluster.heal(), { code: "cancelled" });
});

test.serial("a secured cluster rejects callers without an identity, and runs the tasks of a created one", async (t) => {
  await using cluster = await startTestCluster({ ...ON_BUSY_MACHINE, masters: 1, agents: [{ attributes: "rack:r1" }], secured: true });
  using anonymous = new OperatorClient({ masters: cluster.masters, timeoutMs: WAIT_TIMEOUT_MS });
  await t.throwsAsync(anonymous.status(), { code: "unauthenticated" });
  await using tasks = await framework(cluster, await cluster.createIdentity("web"));
  await tasks.start("secured");
  t.like(await cluster.operator.frameworks(), [{ record: { info: { principal: "web" } } }]);
  t.like(await cluster.operator.agents(), [{ id: cluster.agents[0].id, record: { info: { attributes: [{ name: "rack" }] } } }]);
});

test.serial("the task of a hung agent is unreachable until the agent resumes", async (t) => {
  const masterFlags = [...thriftyMaster, "--agent-ping-interval=1s", "--agent-ping-timeout=5s"];
  await using cluster = await startTestCluster({ ...ON_BUSY_MACHINE, masters: 1, masterFlags });
  await using tasks = await framework(cluster);
  await tasks.start("t");
  const reaches = (state: TaskState): Promise<void> => tasks.driver.run({ until: () => tasks.tracker.get("t")?.status.state === state });
  cluster.hangAgent();
  await reaches(TaskState.TASK_UNREACHABLE);
  cluster.resume();
  await reaches(TaskState.TASK_RUNNING);
  t.is(tasks.starts(), "t\n");
});

test.serial("invalid options are rejected, and a daemon that does not start is reported with its log", async (t) => {
  await t.throwsAsync(startTestCluster({ masters: 0 }), { code: "invalid", message: /masters must be/ });
  await t.throwsAsync(startTestCluster({ masters: 1, agents: 0, masterFlags: ["--no-such-flag"] }), { message: /m0 has exited:[^]*such-flag/ });
});

test.serial.skipIf(Procfs.missing)("a cluster and its tasks are removed after the test process is killed", async (t) => {
  const program = `
    import { commandTask, connectScheduler, TaskTracker, TrackerDriver } from "./src/sdk/index.ts";
    import { startTestCluster } from "./src/testing/index.ts";
    const cluster = await startTestCluster({ masters: 1, timeoutMs: ${WAIT_TIMEOUT_MS} });
    const tracker = new TaskTracker();
    const key = tracker.add(commandTask({ command: "while sleep 1; do :; done # task in " + cluster.directory }));
    const session = await connectScheduler({ ...cluster.connection, framework: { name: "test" } });
    await new TrackerDriver(session, tracker).run({ until: () => tracker.get(key).hasStarted });
    await cluster.hangLeader();
    console.log(cluster.directory);`;
  const cwd = join(import.meta.dirname, "../..");
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program], { cwd, stdio: ["ignore", "pipe", "inherit"] });
  t.teardown(() => void child.kill("SIGKILL"));
  const [directory] = await once(createInterface(child.stdout), "line");
  await eventually("the task's process", async () => processesOf(directory).some((line) => line.includes("# task in")));
  child.kill("SIGKILL");
  await eventually("the clean-up", async () => !existsSync(directory));
  await t.notThrowsAsync(eventually("the end of all processes", () => processesOf(directory).length === 0));
});
