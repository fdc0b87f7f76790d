import { spawn } from "node:child_process";
import { MesarchError } from "../base/errors.ts";
import { withoutSettings } from "../base/without-settings.ts";

export interface Surroundings {
  /** Held while the program runs. Whoever wants it next waits, also a later process of ours. */
  readonly lock: string;
  /** After this time it is ended, also if this process has died. */
  readonly limitMs: number;
  readonly environment?: Readonly<Record<string, string>>;
  readonly input?: string;
}

export interface Outcome {
  readonly status: number;
  readonly output: string;
  readonly complaint: string;
}

const MAX_OUTPUT = 1024 * 1024;
const MAX_COMPLAINT = 4_096;
/** Where programs are that only root uses, whatever this process was started with. */
export const PATH = `${process.env["PATH"] ?? ""}:/usr/local/sbin:/usr/sbin:/sbin:/usr/bin:/bin`;
/** As a shell tells of the signal that timeout(1) sends. */
const OVERDUE = 128 + 9;

/**
 * Runs a program and all that it starts within a time, and never beside another with the same lock: what a process of ours
 * began before it was killed comes to its end first. Rejects with a `TimeoutError`, or `refused` where that cannot be had.
 */
export async function runAlone({ lock, limitMs, environment = {}, input = "" }: Surroundings, ...words: readonly string[]): Promise<Outcome> {
  const { promise, resolve, reject } = Promise.withResolvers<Outcome>();
  const seconds = String(limitMs / 1000);
  const turn = ["--close", `--timeout=${seconds}`, `--conflict-exit-code=${OVERDUE}`, lock];
  const program = spawn("flock", [...turn, "timeout", "--signal=KILL", seconds, ...words], {
    cwd: "/",
    env: { ...withoutSettings(process.env, "MESARCH_", "OTEL_"), PATH, ...environment },
    stdio: "pipe",
    // Out of reach for the terminal that ends this process, since the lock goes with it.
    detached: true,
  });
  const said = { output: "", complaint: "" };
  program.stdout.setEncoding("utf8").on("data", (text: string) => (said.output = (said.output + text).slice(0, MAX_OUTPUT)));
  program.stderr.setEncoding("utf8").on("data", (text: string) => (said.complaint = (said.complaint + text).slice(0, MAX_COMPLAINT)));
  program.once("error", (cause) =>
    reject(new MesarchError("refused", `this host cannot run flock: ${cause.message}`, { remedy: "Install util-linux.", cause })),
  );
  program.once("close", (status) => resolve({ status: status ?? OVERDUE, ...said }));
  // It may end without reading it.
  program.stdin.on("error", () => {});
  program.stdin.end(input);
  // One that waits for a disk cannot be ended. It keeps the lock.
  const givenUp = setTimeout(() => reject(overdue(limitMs)), 2 * limitMs + 1_000);
  try {
    const outcome = await promise;
    if (outcome.status === OVERDUE) throw overdue(limitMs);
    return outcome;
  } finally {
    clearTimeout(givenUp);
    program.stdout.destroy();
    program.stderr.destroy();
    program.unref();
  }
}

function overdue(limitMs: number): DOMException {
  return new DOMException(`it did not finish within ${limitMs / 1000} s`, "TimeoutError");
}
