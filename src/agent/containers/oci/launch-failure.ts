/** Distinguishes a program that could not be started from one that ran and failed. The runtime exits with an ordinary status in both cases. */
import { constants } from "node:fs";
import { open, stat } from "node:fs/promises";
import { join } from "node:path";
import { printable } from "../../../util/base/printable.ts";
import { isOwnLog } from "../../../core/interfaces/task-logs.ts";
import { INIT_NAME } from "./init.ts";
import { readFirstPid, readIfPresent, readProgram, type RuntimeFiles, runtimeFiles, type RuntimeProgram } from "./runtime-files.ts";

export interface LaunchFailure {
  /** As Docker has it: 127 if the program was not found, 126 if it cannot be executed, and 125 for other causes. */
  readonly status: number;
  readonly cause: string;
}

const MAX_CAUSE_CHARACTERS = 1_000;
const TAIL_BYTES = 4_096;
/** The statuses of a failed `execve`. That of runc depends on its version. */
const EXEC_STATUSES = { runtime: [1, 255], init: [126, 127] };

const MISSING_INTERPRETER = "the interpreter in its #! line, or its dynamic loader, is missing";
const WRONG_FORMAT = "it is built for another architecture, or is a script without a #! line";

/** For a run that has exited with `status`. Rejects with a system error. */
export async function findLaunchFailure(runDirectory: string, status: number): Promise<LaunchFailure | undefined> {
  const program = status === 0 ? undefined : await readProgram(runDirectory);
  if (program === undefined) return undefined;
  const failure = await findRuntimeFailure(runtimeFiles(runDirectory));
  if (failure !== undefined || program.kind === "session") return failure;
  const lastError = (): Promise<string> => lastLine(join(runDirectory, "sandbox"), program.hasTerminal ? "stdout" : "stderr");
  // The runtime has reported success by the time it executes the program, so this error only shows in the program's output.
  const mayBeExec = EXEC_STATUSES[program.hasInit ? "init" : "runtime"].includes(status);
  const execFailure = mayBeExec ? parseExecFailure(await lastError(), program, status) : undefined;
  if (execFailure !== undefined || program.kind !== "container" || (await readFirstPid(runtimeFiles(runDirectory))) !== undefined) return execFailure;
  // A runtime that crashes, or lacks a library, writes no log.
  const line = await lastError();
  return { status: 125, cause: bounded(`the container runtime exited with status ${status}${line === "" ? "" : `: ${line}`}`) };
}

/** For a runtime that the agent has killed, because it made no progress. */
export function stalledLaunch(seconds: number): LaunchFailure {
  const remedy = "Check the disks and network shares of its volumes, and whether runc works on this host";
  return { status: 125, cause: `the container runtime hung, and had not started the program after ${seconds} s. ${remedy}` };
}

/** For a monitor that ended before it took the start mark. It shares the task's error log. Never rejects. */
export async function findMonitorFailure(runDirectory: string): Promise<string> {
  const line = await lastLine(join(runDirectory, "sandbox"), "stderr").catch(() => "");
  return line === "" ? "its monitor ended early" : `its monitor ended early: ${bounded(line)}`;
}

/** Returns the reason why the runtime, which has exited, started no process. Rejects with a system error. */
export async function findRuntimeFailure(files: RuntimeFiles): Promise<LaunchFailure | undefined> {
  if ((await readFirstPid(files)) !== undefined) return undefined;
  return parseRuntimeLog((await readIfPresent(files.log)) ?? "");
}

/** The log has JSON lines of the runtime, and plain lines of the commands before it. */
export function parseRuntimeLog(log: string): LaunchFailure | undefined {
  const lines = log.split("\n").filter((line) => line.trim() !== "");
  const plain = lines.filter((line) => !line.startsWith("{")).map((line) => line.trim());
  const cause = lines.flatMap(errorOf).at(-1) ?? plain.slice(-3).join(" ");
  if (cause === "") return undefined;
  const isExec = /\bexec:? /.test(cause.replace(/^exec failed: /, ""));
  return { status: !isExec ? 125 : /not found|no such file/.test(cause) ? 127 : 126, cause: bounded(cause) };
}

function errorOf(line: string): string[] {
  try {
    const { level, msg } = JSON.parse(line) as { readonly level?: string; readonly msg?: unknown };
    return level === "error" || level === "fatal" ? [String(msg)] : [];
  } catch {
    return [];
  }
}

/** `line` is the last one of the program's error output. */
export function parseExecFailure(
  line: string,
  { name, hasInit }: Pick<RuntimeProgram, "name" | "hasInit">,
  status: number,
): LaunchFailure | undefined {
  const reason = line.slice(line.lastIndexOf(": ") + 2);
  if (hasInit) {
    if (![`${INIT_NAME}: `, `/.${INIT_NAME}/env: `].some((prefix) => line.startsWith(prefix))) return undefined;
    const hint = status === 127 ? ` (the program or its interpreter is missing)` : /format/i.test(reason) ? ` (${WRONG_FORMAT})` : "";
    return { status, cause: bounded(`cannot execute ${name}: ${reason}${hint}`) };
  }
  if (!line.startsWith("exec ") || ![" ", "/"].some((before) => line.endsWith(`${before}${name}: ${reason}`))) return undefined;
  const isMissing = reason === "no such file or directory";
  const hint = isMissing ? ` (${MISSING_INTERPRETER})` : reason === "exec format error" ? ` (${WRONG_FORMAT})` : "";
  return { status: isMissing ? 127 : 126, cause: bounded(`cannot execute ${name}: ${reason}${hint}`) };
}

function bounded(cause: string): string {
  return printable(cause.slice(0, MAX_CAUSE_CHARACTERS));
}

/** Returns an empty string if the task has removed its log or put something else in its place. */
async function lastLine(sandbox: string, name: string): Promise<string> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  await using log = await open(join(sandbox, name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch(() => undefined);
  const found = await log?.stat();
  if (log === undefined || found === undefined || !isOwnLog(found, await stat(sandbox))) return "";
  const { buffer, bytesRead } = await log.read(Buffer.alloc(TAIL_BYTES), 0, TAIL_BYTES, Math.max(0, found.size - TAIL_BYTES));
  const lines = buffer.toString("utf8", 0, bytesRead).split("\n");
  // Bash follows its message about a binary file with one that has no error.
  return lines.map((line) => line.trimEnd()).findLast((line) => line !== "" && !line.endsWith(": Success")) ?? "";
}
