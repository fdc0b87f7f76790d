import { MesarchError } from "../../util/base/errors.ts";
import { searchPath, userEnvironment } from "../../util/programs/environment.ts";
import { ProgramError, type ProgramResult, runProgram } from "../../util/programs/run-program.ts";

export interface ExclusiveRunOptions {
  /** The file that is locked while the program runs. Other users of the lock wait, including later processes of this daemon. */
  readonly lock: string;
  /** The program is killed after this time, even if this process has died. */
  readonly limitMs: number;
  readonly environment?: Readonly<Record<string, string>>;
  readonly input?: string;
}

const MAX_STDERR = 4_096;
/** The exit status that a shell reports for the SIGKILL that timeout(1) sends. */
const TIMEOUT_STATUS = 128 + 9;

/**
 * Runs a program under an exclusive file lock, with a timeout that also covers its children. A program that a killed process left
 * running therefore finishes first. Rejects with a `TimeoutError`, or with `refused` if flock(1) cannot be run.
 */
export async function runExclusively(
  { lock, limitMs, environment = {}, input = "" }: ExclusiveRunOptions,
  ...argv: readonly string[]
): Promise<ProgramResult> {
  const seconds = String(limitMs / 1000);
  const lockArgs = ["--close", `--timeout=${seconds}`, `--conflict-exit-code=${TIMEOUT_STATUS}`, lock];
  const result = await runProgram("flock", [...lockArgs, "timeout", "--signal=KILL", seconds, ...argv], {
    // This expires only if timeout(1) cannot end the program. Killing flock(1) would then release the lock too early.
    timeoutMs: 2 * limitMs + 1_000,
    neverKills: true,
    cwd: "/",
    env: { ...userEnvironment(), PATH: searchPath(), ...environment },
    input,
    acceptsAnyStatus: true,
  }).catch((cause: Error) => {
    if (!(cause instanceof ProgramError))
      throw new MesarchError("refused", `this host cannot run flock: ${cause.message}`, { remedy: "Install util-linux.", cause });
    if (cause.failure === "outputLimit") return { status: 1, stdout: "", stderr: "it printed more than 1 MiB" };
    throw timeoutError(limitMs);
  });
  if (result.status === TIMEOUT_STATUS) throw timeoutError(limitMs);
  return { ...result, stderr: result.stderr.slice(0, MAX_STDERR) };
}

function timeoutError(limitMs: number): DOMException {
  return new DOMException(`it did not finish within ${limitMs / 1000} s`, "TimeoutError");
}
