/** `mesarch service run`: the services framework launches the command, and this process follows it through the masters. */
import type { Command } from "commander";
import { endMessageOf, type OneOffCommand } from "../../frameworks/services/launch/one-off.ts";
import type { OneOffView } from "../../frameworks/services/views.ts";
import { exitStatus, isTerminal, taskStateName } from "../../sdk/tasks/tasks.ts";
import { delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { formatDuration } from "../../util/base/units.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { connectionOptions } from "../config/client-options.ts";
import { duration, type Values } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { Exit } from "../exit-codes.ts";
import { type Io, stopSignal, writeOn } from "../io.ts";
import { execArguments, type ExecFlags } from "../task/exec-command.ts";
import { attachTo, locateTask } from "../task/task-session.ts";
import { call, pathOf } from "./requests.ts";

const POLL_MS = 250;
/** Every command waits briefly for an offer, so a shorter wait is not reported. */
const QUIET_MS = 2_000;
/** After a takeover, a launch that the previous instance has sent reaches the masters' lists within this time. */
const ARRIVAL_MS = 5_000;
/** The output of a lost agent never ends, so the state of the task is checked too. */
const STATE_POLL_MS = 2_000;
/** Shorter than the pause of an instance after such a drop, so that one that lends its volumes does not crash and hold the port again. */
const HELD_PORT_DELAY_MS = 500;

const runOptions = {
  wait: duration({ doc: "Maximum time to wait for an agent with room", default: "10m", min: 1 }),
  timeLimit: duration({ doc: "The command is killed after this time", default: "24h", min: 1_000 }),
};

interface RunFlags extends ExecFlags {
  readonly detach?: boolean;
  readonly latest?: boolean;
  readonly volumes: boolean;
}

const HELP = `
A single word is run as a command line by /bin/sh. Several words are passed to the image's entry point, if it has one. The task gets
no requests. Ctrl-C kills it, but it continues if this program is cut off. The exit code is the command's.
It shares the persistent volumes of a single running instance, and then ends when that instance stops. An instance that is stopped or
keeps crashing lends them. If the command cannot get them, it runs without them, and writes to their paths fail.
So do reads, while the host of a single instance is away.

  mesarch service run shop/web -- ./manage.py clearsessions
  mesarch service run -it shop/web -- bin/rails console`;

export function defineRun(parent: Command, io: Io): void {
  const command = parent.command("run <id> <command...>").description("run a command once, with a service's image, environment, secrets and network");
  clientCommand(command, connectionOptions, runOptions)
    .option("-i, --interactive", "forward standard input to the command; needs -t")
    .option("-t, --tty", "allocate a terminal for the command")
    .option("-d, --detach", "print the task's id, and return when it has started")
    .option("--latest", "after a stopped rollout, use the latest version instead of the one that still serves")
    .option("--no-volumes", "run without the service's persistent volumes, on any host")
    .passThroughOptions()
    .addHelpText("after", HELP)
    .action((id: string, given: string[], flags: RunFlags) =>
      withClient(command, io, (client, options) => run(client, id, execArguments(given, "service"), { ...flags, ...options }), runOptions),
    );
}

async function run(client: Client, id: string, argv: string[], options: RunFlags & Values<typeof runOptions>): Promise<void> {
  const { io, operator } = client;
  const { interactive = false, tty = false, detach = false, latest = false, volumes } = options;
  if (interactive && !tty) throw new UsageError("-i needs -t. To send a file to a command, use mesarch service exec -i");
  if (tty && !detach && !io.stdin.isTTY) throw new UsageError("-t requires standard input to be a terminal; omit it in scripts");
  // A lost terminal must not interrupt a migration, so SIGHUP is ignored.
  using stop = stopSignal(io, () => {});
  const query = new URLSearchParams({ latest: String(latest), volumes: String(volumes) });
  const body = { ...(argv.length === 1 ? { cmd: argv[0] } : { args: argv }), tty, timeLimitSeconds: Math.ceil(options.timeLimit / 1_000) };
  let taskId = await submit(client, id, query, body);
  try {
    const resubmit = async (): Promise<string> => (taskId = await submit(client, id, query, body));
    const { host } = await awaitStart(client, taskId, options.wait, stop.signal, resubmit);
    client.note(`task ${taskId}${host ? ` on ${host}` : ""}`);
    if (detach) return void io.stdout.write(`${taskId}\n`);
    // A command that has already ended has only its log.
    const terminal = tty ? await locateTask(operator, taskId).catch(() => undefined) : undefined;
    const code = await (terminal
      ? attachTo(terminal, (address) => operator.containersAt(address), interactive, io)
      : follow(client, taskId, stop.signal));
    stop.signal.throwIfAborted();
    throw new Exit(code);
  } catch (error) {
    if (!stop.signal.aborted) throw error;
    await kill(client, taskId);
    throw stop.signal.reason;
  }
}

/** A request without a reply is never repeated, because the command must not run twice. */
export async function submit(client: Client, id: string, query: URLSearchParams, body: OneOffCommand): Promise<string> {
  const path = `${pathOf("run", id)}?${query}`;
  try {
    const { taskId, earlierVersion } = (await call(client, { method: "POST", path, body })) as OneOffView;
    if (earlierVersion !== undefined)
      client.note(`using version ${earlierVersion}, which still serves; add --latest for that of the stopped rollout`);
    return taskId;
  } catch (error) {
    const { code, message, remedy = "" } = toMesarchError(error);
    if (code !== "unavailable" && code !== "timed_out") throw error;
    throw new MesarchError(code, message, {
      remedy: `${remedy}\nThe command may have started. Check mesarch task list --all before you repeat it.`.trim(),
    });
  }
}

/** @param resubmit starts the command again after a launch that was dropped for an invalid offer or a held port (28.3), and returns its new task id. */
export async function awaitStart(
  client: Client,
  firstTaskId: string,
  waitMs: number,
  signal: AbortSignal,
  resubmit: () => Promise<string>,
): Promise<OneOffView> {
  const since = performance.now();
  let [taskId, shownNotice, isWaitShown] = [firstTaskId, "", false];
  for (; ; await delay(POLL_MS, signal)) {
    const view = await stateOf(client, taskId, signal);
    const message = printable(view.message ?? "it was stopped");
    if (view.notice !== undefined && view.notice !== shownNotice) client.note(printable((shownNotice = view.notice)));
    if (view.state === "running" || view.hasRun === true) return view;
    if (view.state === "starting") continue;
    const isRepeated = view.isPortHeld === true || view.isDropped === true;
    if (view.state === "ended" && !isRepeated) {
      client.note(`task ${taskId} ended before its command was seen running: ${message}`);
      throw new Exit(1);
    }
    const waitedMs = performance.now() - since;
    if (waitedMs >= waitMs) {
      await call(client, { method: "DELETE", path: pathOf("runs", taskId), isIdempotent: true });
      throw new MesarchError("timed_out", `no agent could take the command within ${formatDuration(waitMs)}: ${message}`);
    }
    if (isRepeated) taskId = await delay(HELD_PORT_DELAY_MS, signal).then(resubmit);
    if (waitedMs < QUIET_MS || isWaitShown) continue;
    isWaitShown = true;
    client.note(`waiting: ${message}`);
  }
}

/** Asks the masters if the framework does not know the command, as after a takeover. */
async function stateOf(client: Client, taskId: string, signal: AbortSignal): Promise<OneOffView> {
  try {
    return (await call(client, { path: pathOf("runs", taskId), signal })) as OneOffView;
  } catch (error) {
    if (!isTemporary(error) && toMesarchError(error).code !== "not_found") throw error;
  }
  await delay(ARRIVAL_MS, signal);
  const { shownState } = await client.operator.task(taskId, { signal }).catch((cause: unknown) => {
    throw new MesarchError("unavailable", `the services framework lost the command before task ${taskId} was seen`, {
      remedy: "Repeat the command if mesarch task list --all does not show that task.",
      cause,
    });
  });
  return { taskId, state: shownState === TaskState.TASK_STAGING ? "starting" : "running" };
}

/** Copies the task's output, and resolves with its exit code. */
async function follow(client: Client, taskId: string, interrupted: AbortSignal): Promise<number> {
  using stack = new DisposableStack();
  const signal = AbortSignal.any([interrupted, stack.adopt(new AbortController(), (controller) => controller.abort()).signal]);
  let isCopied = false;
  const copying = Promise.all([copyLog(client, taskId, "stdout", signal), copyLog(client, taskId, "stderr", signal)]).finally(
    () => (isCopied = true),
  );
  for (;;) {
    await (isCopied ? delay(POLL_MS, signal) : Promise.race([copying, delay(STATE_POLL_MS, signal)]));
    const task = await client.operator.task(taskId, { signal }).catch((error: unknown) => {
      if (!isTemporary(error)) throw error;
    });
    if (task?.shownState === TaskState.TASK_UNREACHABLE) {
      throw new MesarchError("unavailable", "the command's agent is unreachable, so its result is unknown", {
        remedy: `See mesarch task inspect ${taskId}.`,
      });
    }
    if (task === undefined || !isTerminal(task.shownState)) continue;
    const status = task.record?.status;
    // The final status is stored only after the framework has acknowledged the earlier ones.
    if (task.shownState === TaskState.TASK_FAILED && !task.finished && status?.state !== task.shownState) continue;
    const isComplete = (await copying).every(Boolean);
    if (task.shownState === TaskState.TASK_FINISHED) return isComplete ? 0 : 1;
    const code = status && exitStatus(status);
    const isOwnExit = task.shownState === TaskState.TASK_FAILED && code !== undefined && status?.reason === undefined;
    if (!isOwnExit) client.note(`${taskStateName(task.shownState)}: ${printable(status?.message === undefined ? "" : endMessageOf(status))}`);
    return code || 1;
  }
}

/** Resolves with whether all of it was read. A truncated dump must not look like a success. */
async function copyLog({ operator, io, note }: Client, taskId: string, stream: "stdout" | "stderr", signal: AbortSignal): Promise<boolean> {
  let isComplete = true;
  try {
    for await (const { data, rotated } of operator.logs(taskId, { stream, follow: true, signal })) {
      if (rotated) note(`the command's ${stream} was rotated; some output is missing`);
      isComplete &&= !rotated;
      await writeOn(io[stream], data, signal);
      if (io[stream].isGone === true) break;
    }
    return isComplete;
  } catch (error) {
    if (!signal.aborted) note(`cannot read the command's ${stream}: ${toMesarchError(error).message}`);
    return false;
  }
}

/** The masters know only a command that was launched, but they also answer while the framework is down. */
async function kill(client: Client, taskId: string): Promise<void> {
  client.note(`killing task ${taskId}`);
  await client.operator.killTask(taskId).catch(() => call(client, { method: "DELETE", path: pathOf("runs", taskId), isIdempotent: true }));
}

function isTemporary(error: unknown): boolean {
  return error instanceof MesarchError && errorTable[error.code].retryable;
}
