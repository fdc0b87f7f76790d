/**
 * An executor that runs many witness tasks, and records its own lifetime as a witness does. Its id selects its behaviour: `steady`;
 * `late`, which delays every update; or `twice`, which sends every update twice, and repeats TASK_FINISHED as TASK_FAILED.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connectExecutor } from "../../../src/sdk/executor/executor.ts";
import { CommandInfo, type TaskInfo, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const BEAT_MS = 200;
const LATE_MS = 2_000;
/** The default grace period of a task, which also applies on shutdown. */
const GRACE_MS = 500;

const { WITNESSES: witnesses = "", MESOS_SANDBOX: sandbox = "", MESOS_AGENT_ID: agent = "", MESOS_EXECUTOR_ID: behaviour = "" } = process.env;
const launch = basename(sandbox);
const running = new Map<string, { readonly child: ChildProcess; isKilled: boolean }>();

function record(kind: string, ...fields: readonly string[]): void {
  const [uptime] = readFileSync("/proc/uptime", "latin1").split(" ");
  appendFileSync(join(witnesses, `executor-${launch}`), `${[kind, uptime, launch, ...fields].join(" ")}\n`);
}

record("executor", behaviour, agent);
record("alive", behaviour, agent);
setInterval(() => record("alive", behaviour, agent), BEAT_MS);

const session = await connectExecutor();

async function sendUpdate(task: string, state: TaskState): Promise<void> {
  if (behaviour === "late") await delay(LATE_MS);
  await Promise.all([
    session.update(task, state),
    ...(behaviour === "twice" ? [session.update(task, state === TaskState.TASK_FINISHED ? TaskState.TASK_FAILED : state)] : []),
  ]);
}

async function run(task: TaskInfo): Promise<void> {
  const id = task.taskId!.value!;
  const { value = "", arguments: args, environment } = task.command ?? CommandInfo.decode(task.data!);
  const env = {
    ...process.env,
    ...Object.fromEntries(environment?.variables.map((variable) => [variable.name, variable.value]) ?? []),
    MESOS_TASK_ID: id,
  };
  const child = spawn(value, args.slice(1), { env, stdio: "ignore" });
  const own = { child, isKilled: false };
  running.set(id, own);
  const ended = once(child, "exit");
  void sendUpdate(id, TaskState.TASK_RUNNING);
  const [status] = (await ended) as [number | null];
  running.delete(id);
  await sendUpdate(id, own.isKilled ? TaskState.TASK_KILLED : status === 0 ? TaskState.TASK_FINISHED : TaskState.TASK_FAILED);
}

async function end(id: string, graceMs: number): Promise<void> {
  const task = running.get(id);
  if (task === undefined) return;
  task.isKilled = true;
  task.child.kill("SIGTERM");
  await delay(graceMs);
  task.child.kill("SIGKILL");
}

const tasks = new Set<Promise<void>>();
for await (const event of session.events) {
  if (event.type === "launch") tasks.add(run(event.task));
  else if (event.type === "kill") void end(event.taskId, event.graceMs ?? GRACE_MS);
  else if (event.type === "shutdown") for (const id of running.keys()) void end(id, GRACE_MS);
}
await Promise.all(tasks);
process.exit();
