/** Runs a drill in a child process. It reads every task of the cluster, which would stall a master that is about to lead. */
import { spawn } from "node:child_process";
import type { DrillLine, DrillOrder } from "../../core/model/browser/drill-stream.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { accountName } from "../../util/files/account-name.ts";
import { userEnvironment } from "../../util/programs/environment.ts";

export class DrillProcess {
  readonly user: string = accountName();
  readonly #program: readonly string[];
  readonly #ca: () => string | undefined;
  #isRunning = false;

  /** `program` is the command line of `mesarch`. */
  constructor(program: readonly string[], ca: () => string | undefined) {
    this.#program = program;
    this.#ca = ca;
  }

  /** Returns the drill's output. Throws if a drill is running. After an abort, the drill removes its canaries and exits. */
  start(order: Omit<DrillOrder, "ca">, signal: AbortSignal): AsyncIterable<Uint8Array> {
    if (this.#isRunning) throw new MesarchError("conflict", "this master is already running a drill", { remedy: "Wait until it has ended." });
    signal.throwIfAborted();
    const [command = "", ...args] = this.#program;
    const child = spawn(command, [...args, "drill", "serve"], {
      env: userEnvironment(),
      stdio: ["pipe", "pipe", "ignore"],
    });
    this.#isRunning = true;
    const failure = new Promise<string | undefined>((resolve) => {
      child.once("error", ({ message }) => resolve(message));
      child.once("exit", (code, killedBy) => resolve(code === 0 ? undefined : (killedBy ?? `exit code ${code}`)));
    }).finally(() => (this.#isRunning = false));
    // Other users can read a command line, so the token goes through a pipe. The pipe also closes if this master dies.
    child.stdin.on("error", () => {}).write(`${JSON.stringify({ ...order, ca: this.#ca() } satisfies DrillOrder)}\n`);
    signal.addEventListener("abort", () => child.stdin.end(), { once: true });
    return outputOf(child.stdout, failure);
  }
}

async function* outputOf(stdout: AsyncIterable<Uint8Array>, failure: Promise<string | undefined>): AsyncGenerator<Uint8Array> {
  yield* stdout;
  const cause = await failure;
  if (cause !== undefined) yield Buffer.from(`\n${JSON.stringify({ error: `the drill's process failed: ${cause}` } satisfies DrillLine)}\n`);
}
