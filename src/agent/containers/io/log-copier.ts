/**
 * A run writes its output to pipes, and two small processes for each pipe copy it into the log:
 *
 *     task ──▶ RUN/stdout.pipe ──▶ cat (the copier), restarted by a shell (its supervisor) ──▶ SANDBOX/stdout
 *              RUN/stdout.copier   <pid> <start time> of the supervisor, then of the copier; or `starting`
 *
 * Opening /dev/stdout would truncate a file, but leaves a pipe as it is. And the copier is the only writer of the log, so
 * pausing it makes rotation lossless. The monitor starts these processes (log-copier.sh), and they outlive agent and monitor.
 * The task has its pipes open for reading too, so it never gets SIGPIPE.
 *
 * Runs of older releases and runs on hosts without /proc have neither file. They append to their logs directly.
 *
 * These processes end when the last writer closes the pipe. Except under bash, the supervisor is a subshell, which `ps` shows with the
 * monitor's command line and the name `log-copier`.
 *
 * - To rotate a log, the agent copies it, pauses `cat` with SIGSTOP, copies the rest, truncates the log and resumes `cat`. If the agent
 *   dies meanwhile, a shell that it started for the rotation resumes `cat`.
 * - If `cat` is killed or cannot write, its supervisor starts another one.
 * - If both are killed, the agent starts new ones within 10 s, or the monitor does when the command ends. Until then the command blocks
 *   once its pipe is full.
 * - When the command ends, the monitor waits until `cat` has emptied the pipe, or has written more than the pipe can hold. It gives up
 *   after about 30 s, as on a disk that hangs.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants, readFileSync } from "node:fs";
import { type FileHandle, open, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { MesarchError } from "../../../util/base/errors.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { isRunning, type ProcessIdentity, signalProcess } from "../host/process-identity.ts";
import { processTable } from "../host/process-table.ts";
import { readLedger } from "../monitor/ledger.ts";
import { openOutput } from "../monitor/prepare-run.ts";

export type LogStream = "stdout" | "stderr";

/** The environment from which a shell gets the functions of log-copier.sh. */
export const LOG_COPIER_ENVIRONMENT = { LOG_COPIER: readFileSync(new URL("./log-copier.sh", import.meta.url), "utf8") };

/** Resumes process $1 if the input ends without a line, as it does when the agent dies. */
const RESUME_GUARD = 'trap "" TERM HUP INT; read -r _ || kill -s CONT "$1"';
/** A copier stops as soon as its current write has returned. */
const STOP_POLLS = 1_000;
const STOP_POLL_MS = 2;

interface CopierRecord {
  readonly supervisor: ProcessIdentity;
  readonly copier: ProcessIdentity;
}

/** Opens the pipe that leads to a log of the run. Returns undefined if the run has none. Rejects with a system error. */
export function openLogPipe(runDirectory: string, stream: LogStream): Promise<FileHandle | undefined> {
  return open(join(runDirectory, `${stream}.pipe`), constants.O_RDWR).catch(unlessMissing);
}

/**
 * Stops all writes to a log until the result is disposed. Meanwhile the task fills the pipe, and then blocks. Returns undefined
 * if the run has no copier. Rejects with a system error, or `unavailable` if the copier does not stop.
 */
export async function pauseCopier(runDirectory: string, stream: LogStream): Promise<Disposable | undefined> {
  const { copier } = (await readRecord(runDirectory, stream)) ?? {};
  if (copier === undefined) return undefined;
  using paused = new DisposableStack();
  const guard = spawn("/bin/sh", ["-c", RESUME_GUARD, "sh", String(copier.pid)], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
    env: {},
    cwd: "/",
  });
  await once(guard, "spawn");
  paused.defer(() => {
    signalProcess(copier, "SIGCONT");
    guard.stdin.on("error", () => {}).end("resumed\n");
  });
  signalProcess(copier, "SIGSTOP");
  for (let poll = 0; poll < STOP_POLLS && isRunning(copier); poll += 1) {
    if (isStopped(copier)) return paused.move();
    await pause(STOP_POLL_MS);
  }
  // A copier that has ended for good writes no more. One that is being replaced would.
  const record = await readRecord(runDirectory, stream);
  if (record !== undefined && hasEnded(record)) return undefined;
  throw new MesarchError("unavailable", `the process that writes ${stream} did not pause`, { remedy: "Check whether the disk is full or hangs." });
}

/**
 * Resumes a copier that an earlier agent left paused, and starts a new supervisor if both processes were killed. Must not
 * run during a rotation of that log. Rejects with a system error.
 */
export async function repairCopier(runDirectory: string, stream: LogStream): Promise<void> {
  const record = await readRecord(runDirectory, stream);
  if (record === undefined) return;
  if (isStopped(record.copier)) signalProcess(record.copier, "SIGCONT");
  if (!hasEnded(record)) return;
  // The copiers of a run that has exited have done their work.
  if ((await readLedger(runDirectory))?.exit !== undefined) return;
  // The run can be removed at any step.
  await startSupervisor(runDirectory, stream).catch(unlessMissing);
}

async function startSupervisor(runDirectory: string, stream: LogStream): Promise<void> {
  const sandbox = join(runDirectory, "sandbox");
  const { uid, gid } = await stat(sandbox);
  // If the task has replaced its log with something else, its output is discarded: the task must not block.
  await using log = await openOutput(sandbox, stream, { name: String(uid), uid, gid }).catch((error: unknown) => {
    if (error instanceof MesarchError) return undefined;
    throw error;
  });
  const supervisor = spawn("/bin/sh", ["-c", 'eval "$LOG_COPIER"; supervise "$@"', "log-copier", runDirectory, stream], {
    detached: true,
    stdio: ["ignore", log?.fd ?? "ignore", "ignore"],
    env: { PATH: SYSTEM_PATH, ...LOG_COPIER_ENVIRONMENT },
    cwd: "/",
  });
  supervisor.unref();
  await once(supervisor, "spawn");
}

/** Returns undefined if the run has no copier, or it is still starting. */
export async function readRecord(runDirectory: string, stream: LogStream): Promise<CopierRecord | undefined> {
  const text = await readFile(join(runDirectory, `${stream}.copier`), "latin1").catch(unlessMissing);
  const [, supervisor, supervisorStart, copier, copierStart] = /^(\d+) (\d+) (\d+) (\d+)\n/.exec(text ?? "") ?? [];
  if (supervisorStart === undefined || copierStart === undefined) return undefined;
  return { supervisor: { pid: Number(supervisor), startTime: supervisorStart }, copier: { pid: Number(copier), startTime: copierStart } };
}

function hasEnded({ supervisor, copier }: CopierRecord): boolean {
  return !isRunning(supervisor) && !isRunning(copier);
}

function isStopped({ pid }: ProcessIdentity): boolean {
  return processTable.fieldsOf(pid).state === "T";
}

function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
  return undefined;
}
