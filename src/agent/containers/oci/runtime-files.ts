/**
 * The files that describe a program under the runtime. They are in the directory of its run, which no task can reach:
 *
 *     program.json   a `RuntimeProgram`, written before the monitor starts
 *     stop           see stop-script.ts
 *     runtime.pid    the host pid of the first process; the runtime writes it only if it has started that process
 *     runtime.log    error messages of the runtime and of the mounts before it
 *
 * A check has only the last two, with its name as a prefix. Runs that an older release started have none.
 */
import { statSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { SIGTERM } from "../../../core/model/containers/signals.ts";
import { stopScriptPath } from "../monitor/kill-enforcer.ts";
import { ledgerPath } from "../monitor/ledger.ts";
import { stopScript, type StopTarget } from "./stop-script.ts";

const PROGRAM = "program.json";

export interface RuntimeFiles {
  readonly pid: string;
  readonly log: string;
}

export interface RuntimeProgram extends Pick<StopTarget, "group" | "hasInit" | "sparesChildren"> {
  readonly kind: "container" | "nested" | "session";
  /** The path or name of what is executed. */
  readonly name: string;
  readonly hasTerminal: boolean;
  /** The container has no PID namespace of its own, so its other processes outlive the first one. */
  readonly sharesProcesses?: boolean;
}

interface StopOptions {
  readonly signal?: number | undefined;
  readonly stateFile?: string;
}

export function runtimeFiles(runDirectory: string, name = "runtime"): RuntimeFiles {
  return { pid: join(runDirectory, `${name}.pid`), log: join(runDirectory, `${name}.log`) };
}

/** Call it before their name is used again. A runtime that was killed can leave its temporary pid file, and the next one would then fail. */
export async function removeRuntimeFiles({ pid, log }: RuntimeFiles): Promise<void> {
  const temporaryPid = join(dirname(pid), `.${basename(pid)}`);
  await Promise.all([pid, temporaryPid, log].map((file) => rm(file, { force: true })));
}

/** The run's directory must exist. Rejects with a system error. */
export async function recordProgram(runDirectory: string, program: RuntimeProgram, stop: StopOptions = {}): Promise<void> {
  const { signal = SIGTERM, stateFile } = stop;
  const script = stopScript({ ...program, signal, stateFile, pidFile: runtimeFiles(runDirectory).pid, ledger: ledgerPath(runDirectory) });
  await Promise.all([
    replaceFile(join(runDirectory, PROGRAM), JSON.stringify(program), { mode: 0o600 }),
    replaceFile(stopScriptPath(runDirectory), script, { mode: 0o600 }),
  ]);
}

/** Returns undefined for a plain run, and for a file that a power failure has cut off. Rejects with a system error. */
export async function readProgram(runDirectory: string): Promise<RuntimeProgram | undefined> {
  const path = join(runDirectory, PROGRAM);
  // Most runs have none, and a failed read costs far more than this check.
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return undefined;
  const text = await readIfPresent(path);
  return text?.endsWith("}") === true ? (JSON.parse(text) as RuntimeProgram) : undefined;
}

/** Returns undefined until the runtime has started the process. Rejects with a system error. */
export async function readFirstPid(files: RuntimeFiles): Promise<number | undefined> {
  return Number(await readIfPresent(files.pid)) || undefined;
}

export async function readIfPresent(file: string): Promise<string | undefined> {
  return readFile(file, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    return undefined;
  });
}
