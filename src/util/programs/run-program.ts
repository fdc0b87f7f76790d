/** Runs a program to its end, with a timeout, bounded output and a clean environment. */
import { type ChildProcess, execFileSync, spawn, type StdioOptions } from "node:child_process";
import { onAbort } from "../async/abort.ts";
import type { Clock } from "../async/clock.ts";
import { startTimeout } from "../async/timeout.ts";
import { SYSTEM_PATH } from "./environment.ts";

/** For a program that normally takes milliseconds. It leaves room for an overloaded host. */
export const TOOL_TIMEOUT_MS = 120_000;
/** For work that grows with users' data. Copying a volume of many terabytes can take days. */
export const BULK_TIMEOUT_MS = 7 * 24 * 3_600_000;

const DEFAULT_MAX_OUTPUT_BYTES = 1024 * 1024;
const MAX_STDERR_LENGTH = 64 * 1024;
/** How much of the standard error an error message quotes. */
const MAX_QUOTED_LENGTH = 1_024;

export interface ProgramOptions {
  /** Stalls of this process do not count. */
  readonly timeoutMs: number;
  /** No variable is inherited. PATH defaults to `SYSTEM_PATH`. */
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** The standard input. Default: empty. */
  readonly input?: string;
  /** An open file, which the program receives as descriptor 3. */
  readonly descriptor?: number;
  /** More standard output than this is an error. Default: 1 MiB. */
  readonly maxOutputBytes?: number;
  /** Receives both output streams as they are written. The result then has none of them. */
  readonly onOutput?: (text: string) => void;
  /** Makes an exit status other than 0 a result instead of an error. */
  readonly acceptsAnyStatus?: boolean;
  /** Leaves the program running if the call ends early. For a program that enforces its own time limit. */
  readonly neverKills?: boolean;
  /**
   * Keeps the program in this process's group, so that Ctrl-C reaches it and it can prompt on the terminal.
   * A limit or an abort then kills only the program, and not its children.
   */
  readonly inForeground?: boolean;
  readonly signal?: AbortSignal | undefined;
  readonly clock?: Clock;
}

export interface ProgramOutput {
  readonly stdout: string;
  /** Only its end is kept, so any number of warnings is harmless. */
  readonly stderr: string;
}

export interface ProgramResult extends ProgramOutput {
  readonly status: number;
}

/** An exit status, the signal that killed the program, or the limit that it exceeded. */
export type ProgramFailure = number | NodeJS.Signals | "timeout" | "outputLimit";

/** A program was started and did not succeed. The message omits its arguments and standard output, which may be secret. */
export class ProgramError extends Error {
  readonly failure: ProgramFailure;
  /** Private, so that logging the error does not reveal it. */
  readonly #output: ProgramOutput;

  constructor(summary: string, failure: ProgramFailure, output: ProgramOutput) {
    const quoted = output.stderr.trim().slice(-MAX_QUOTED_LENGTH);
    super(quoted === "" ? summary : `${summary}: ${quoted}`);
    this.failure = failure;
    this.#output = output;
  }

  get output(): ProgramOutput {
    return this.#output;
  }
}

/** Explains a rejection of `runProgram`, in the program's own words if it exited with an error message. */
export function failureReason(error: unknown): string {
  const hasExited = error instanceof ProgramError && typeof error.failure === "number";
  return (hasExited && error.output.stderr.trim()) || (error as Error).message;
}

/**
 * Rejects with a `ProgramError`, the signal's reason, or a system error such as ENOENT if the program cannot be started.
 *
 * A limit or an abort kills the program's process group and ends the call immediately. Waiting could take forever, because a process
 * that is blocked on a disk cannot be killed, and one that has left the group may hold the pipes.
 */
export async function runProgram(program: string, args: readonly string[], options: ProgramOptions): Promise<ProgramResult> {
  const { timeoutMs, maxOutputBytes = DEFAULT_MAX_OUTPUT_BYTES, acceptsAnyStatus = false, neverKills = false, signal, clock } = options;
  signal?.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<ProgramResult>();
  const child = start(program, args, options).on("error", reject);
  const onOverflow = (): void => fail("outputLimit", `printed more than ${maxOutputBytes} bytes`);
  const output = options.onOutput === undefined ? captureOutput(child, maxOutputBytes, onOverflow) : forwardOutput(child, options.onOutput);

  function fail(failure: ProgramFailure, description: string): void {
    reject(new ProgramError(`${program} ${description}`, failure, output()));
  }

  /** If only a daemon that the program started is left at the timeout, the program's own exit status counts. */
  function settle(): void {
    const { exitCode: status, signalCode } = child;
    if (signalCode !== null) fail(signalCode, `was killed by ${signalCode}`);
    else if (status === null) fail("timeout", `did not finish within ${timeoutMs / 1000} s`);
    else if (status === 0 || acceptsAnyStatus) resolve({ status, ...output() });
    else fail(status, `exited with status ${status}`);
  }

  child.once("close", settle);
  const cancelTimeout = startTimeout(timeoutMs, settle, clock);
  const stopListening = onAbort(signal, () => reject(signal!.reason));
  try {
    return await promise;
  } finally {
    cancelTimeout();
    stopListening();
    if (!neverKills) kill(child, options);
    for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe?.destroy();
    child.unref();
  }
}

/** For callers that cannot await. It blocks the event loop, and its timeout is real time. Returns the standard output, or throws. */
export function runProgramSync(
  program: string,
  args: readonly string[],
  options: Pick<ProgramOptions, "timeoutMs" | "env" | "maxOutputBytes">,
): Buffer {
  const { timeoutMs, env, maxOutputBytes = DEFAULT_MAX_OUTPUT_BYTES } = options;
  return execFileSync(program, args, {
    env: { PATH: SYSTEM_PATH, ...env },
    stdio: ["ignore", "pipe", "ignore"],
    timeout: timeoutMs,
    killSignal: "SIGKILL",
    maxBuffer: maxOutputBytes,
  });
}

/** The pipes are missing if this process has run out of file descriptors. */
function start(program: string, args: readonly string[], { env, cwd, input, descriptor, inForeground }: ProgramOptions): ChildProcess {
  const stdio: StdioOptions = [input === undefined ? "ignore" : "pipe", "pipe", "pipe", descriptor ?? "ignore"];
  const child = spawn(program, args, { env: { PATH: SYSTEM_PATH, ...env }, cwd, stdio, detached: !inForeground });
  // The program may exit without reading its input.
  child.stdin?.on("error", () => {}).end(input);
  return child;
}

/** Returns a function that returns the output so far. */
function captureOutput(child: ChildProcess, maxBytes: number, onOverflow: () => void): () => ProgramOutput {
  const chunks: Buffer[] = [];
  let length = 0;
  let stderr = "";
  child.stdout?.on("data", (chunk: Buffer) => {
    length += chunk.length;
    if (length > maxBytes) onOverflow();
    else chunks.push(chunk);
  });
  child.stderr?.setEncoding("utf8").on("data", (text: string) => (stderr = (stderr + text).slice(-MAX_STDERR_LENGTH)));
  return () => ({ stdout: Buffer.concat(chunks).toString(), stderr });
}

function forwardOutput(child: ChildProcess, onOutput: (text: string) => void): () => ProgramOutput {
  for (const pipe of [child.stdout, child.stderr]) pipe?.setEncoding("utf8").on("data", onOutput);
  return () => ({ stdout: "", stderr: "" });
}

/** Does nothing once the program has exited, because its id may then belong to another process. */
function kill({ pid, exitCode, signalCode }: ChildProcess, { inForeground }: ProgramOptions): void {
  if (pid === undefined || exitCode !== null || signalCode !== null) return;
  try {
    process.kill(inForeground ? pid : -pid, "SIGKILL");
  } catch {
    // A setuid program may not be signalled.
  }
}
