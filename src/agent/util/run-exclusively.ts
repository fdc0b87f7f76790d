import { spawn } from "node:child_process";
import { MesarchError } from "../../util/base/errors.ts";
import { withoutSettings } from "../../util/base/without-settings.ts";

export interface ExclusiveRunOptions {
  /** The file that is locked while the program runs. Other users of the lock wait, including later processes of this daemon. */
  readonly lock: string;
  /** The program is killed after this time, even if this process has died. */
  readonly limitMs: number;
  readonly environment?: Readonly<Record<string, string>>;
  readonly input?: string;
}

export interface CommandResult {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

const MAX_STDOUT = 1024 * 1024;
const MAX_STDERR = 4_096;
/** Includes the sbin directories, regardless of the PATH that this process inherited. */
export const PATH = `${process.env["PATH"] ?? ""}:/usr/local/sbin:/usr/sbin:/sbin:/usr/bin:/bin`;
/** The exit status that a shell reports for the SIGKILL that timeout(1) sends. */
const TIMEOUT_STATUS = 128 + 9;

/**
 * Runs a program under an exclusive file lock, with a timeout that also covers its children. A program that a killed process left
 * running therefore finishes first. Rejects with a `TimeoutError`, or with `refused` if flock(1) cannot be run.
 */
export async function runExclusively(
  { lock, limitMs, environment = {}, input = "" }: ExclusiveRunOptions,
  ...argv: readonly string[]
): Promise<CommandResult> {
  const { promise, resolve, reject } = Promise.withResolvers<CommandResult>();
  const seconds = String(limitMs / 1000);
  const lockArgs = ["--close", `--timeout=${seconds}`, `--conflict-exit-code=${TIMEOUT_STATUS}`, lock];
  const program = spawn("flock", [...lockArgs, "timeout", "--signal=KILL", seconds, ...argv], {
    cwd: "/",
    env: { ...withoutSettings(process.env, "MESARCH_", "OTEL_"), PATH, ...environment },
    stdio: "pipe",
    // A signal from the terminal to this process must not reach flock(1), whose exit would release the lock.
    detached: true,
  });
  const captured = { stdout: "", stderr: "" };
  program.stdout.setEncoding("utf8").on("data", (text: string) => (captured.stdout = (captured.stdout + text).slice(0, MAX_STDOUT)));
  program.stderr.setEncoding("utf8").on("data", (text: string) => (captured.stderr = (captured.stderr + text).slice(0, MAX_STDERR)));
  program.once("error", (cause) =>
    reject(new MesarchError("refused", `this host cannot run flock: ${cause.message}`, { remedy: "Install util-linux.", cause })),
  );
  program.once("close", (status) => resolve({ status: status ?? TIMEOUT_STATUS, stdout: captured.stdout, stderr: captured.stderr }));
  // The program may exit without reading its input.
  program.stdin.on("error", () => {});
  program.stdin.end(input);
  // A program that is blocked on a disk cannot be killed. It is abandoned, and keeps the lock.
  const abandonTimer = setTimeout(() => reject(timeoutError(limitMs)), 2 * limitMs + 1_000);
  try {
    const outcome = await promise;
    if (outcome.status === TIMEOUT_STATUS) throw timeoutError(limitMs);
    return outcome;
  } finally {
    clearTimeout(abandonTimer);
    program.stdout.destroy();
    program.stderr.destroy();
    program.unref();
  }
}

function timeoutError(limitMs: number): DOMException {
  return new DOMException(`it did not finish within ${limitMs / 1000} s`, "TimeoutError");
}
