/** One process of a cluster on this machine: it can be signalled, frozen, ended in time, and started again on what it left. */
import { type ChildProcess, spawn, type StdioOptions } from "node:child_process";
import { closeSync, openSync } from "node:fs";

export interface Launch {
  /** The program and its arguments. */
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** What it writes is appended here; without it, who starts it reads along. */
  readonly logFile?: string;
  /** It speaks with who starts it over a channel of Node's. */
  readonly channel?: boolean;
  /** Else it is killed when our process exits. */
  readonly outlivesUs?: boolean;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** It could not even be started. */
  readonly error?: Error;
}

const living = new Set<LocalProcess>();
process.on("exit", () => living.forEach((each) => each.kill("SIGKILL")));

export class LocalProcess {
  /** How it ended when it was last started. */
  exited: Promise<Exit> = Promise.resolve({ code: null, signal: null });
  #child: ChildProcess | undefined;

  /** Of the living process. */
  get pid(): number | undefined {
    return this.running ? this.#child?.pid : undefined;
  }

  get running(): boolean {
    return this.#child?.pid !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** To be called when it does not run. */
  spawn({ command, env, cwd, logFile, channel = false, outlivesUs = false }: Launch): ChildProcess {
    const [program, ...args] = command as [string, ...string[]];
    const output = logFile === undefined ? ("pipe" as const) : openSync(logFile, "a", 0o600);
    try {
      const stdio: StdioOptions = ["ignore", output, output, ...(channel ? ["ipc" as const] : [])];
      // In a group of its own: Ctrl-C is for who started it, and ends things in order.
      const child = spawn(program, args, { env, cwd, stdio, serialization: "advanced", detached: true });
      this.#child = child;
      this.exited = new Promise((resolve) => {
        child.once("error", (error) => child.pid === undefined && resolve({ code: null, signal: null, error }));
        // Once all that it wrote is read; who closes a channel himself never hears that it is closed.
        child.once(channel ? "exit" : "close", (code, signal) => resolve({ code, signal }));
      });
      if (!outlivesUs) living.add(this);
      void this.exited.then(() => this.running || living.delete(this));
      return child;
    } finally {
      if (typeof output === "number") closeSync(output);
    }
  }

  /** Signals without waiting; false if nothing runs. */
  kill(signal: NodeJS.Signals): boolean {
    return this.running && this.#child!.kill(signal);
  }

  /** Over its channel; whoever is gone hears nothing. */
  send(message: object): void {
    if (this.running && this.#child!.connected) this.#child!.send(message, () => {});
  }

  /** SIGSTOP: it is silent, its sockets stay open. */
  pause(): void {
    this.kill("SIGSTOP");
  }

  resume(): void {
    this.kill("SIGCONT");
  }

  /** Ends it, frozen or not; by SIGKILL if it is still there after `graceMs`. Resolves when it is gone. */
  async end(signal: NodeJS.Signals, graceMs?: number): Promise<Exit> {
    this.kill(signal);
    this.resume();
    const late = graceMs === undefined ? undefined : setTimeout(() => this.kill("SIGKILL"), graceMs);
    const exit = await this.exited;
    clearTimeout(late);
    return exit;
  }
}
