/** A process of a local cluster. It can be signalled, paused, stopped with a grace period, and restarted on its existing data. */
import { type ChildProcess, spawn, type StdioOptions } from "node:child_process";
import { closeSync, openSync } from "node:fs";

export interface Launch {
  /** The program and its arguments. */
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** Output is appended to this file. If absent, output is piped to the caller. */
  readonly logFile?: string;
  /** Whether to open a Node IPC channel to the process. */
  readonly channel?: boolean;
  /** Unless true, the process is killed when this process exits. */
  readonly outlivesUs?: boolean;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** Set if the process could not be spawned. */
  readonly error?: Error;
}

const killOnExit = new Set<LocalProcess>();
process.on("exit", () => killOnExit.forEach((each) => each.kill("SIGKILL")));

export class LocalProcess {
  /** Resolves when the most recently spawned process exits. */
  exited: Promise<Exit> = Promise.resolve({ code: null, signal: null });
  #child: ChildProcess | undefined;

  /** Undefined unless the process is running. */
  get pid(): number | undefined {
    return this.running ? this.#child?.pid : undefined;
  }

  get running(): boolean {
    return this.#child?.pid !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Must not be called while the process is running. */
  spawn({ command, env, cwd, logFile, channel = false, outlivesUs = false }: Launch): ChildProcess {
    const [program, ...args] = command as [string, ...string[]];
    const output = logFile === undefined ? ("pipe" as const) : openSync(logFile, "a", 0o600);
    try {
      const stdio: StdioOptions = ["ignore", output, output, ...(channel ? ["ipc" as const] : [])];
      // A separate process group, so that Ctrl-C reaches only the parent, which then stops its children in order.
      const child = spawn(program, args, { env, cwd, stdio, serialization: "advanced", detached: true });
      this.#child = child;
      this.exited = new Promise((resolve) => {
        child.once("error", (error) => child.pid === undefined && resolve({ code: null, signal: null, error }));
        // "close" waits until all output is read, but it never fires if the parent disconnects the IPC channel itself.
        child.once(channel ? "exit" : "close", (code, signal) => resolve({ code, signal }));
      });
      if (!outlivesUs) killOnExit.add(this);
      void this.exited.then(() => this.running || killOnExit.delete(this));
      return child;
    } finally {
      if (typeof output === "number") closeSync(output);
    }
  }

  /** Sends a signal without waiting. Returns false if the process is not running. */
  kill(signal: NodeJS.Signals): boolean {
    return this.running && this.#child!.kill(signal);
  }

  /** Sends a message over the IPC channel. The message is dropped if the process has exited or disconnected. */
  send(message: object): void {
    if (this.running && this.#child!.connected) this.#child!.send(message, () => {});
  }

  /** Sends SIGSTOP: the process stops responding, but its sockets stay open. */
  pause(): void {
    this.kill("SIGSTOP");
  }

  resume(): void {
    this.kill("SIGCONT");
  }

  /** Stops the process, even if it is paused, and escalates to SIGKILL after `graceMs`. Resolves when it has exited. */
  async end(signal: NodeJS.Signals, graceMs?: number): Promise<Exit> {
    this.kill(signal);
    this.resume();
    const killTimer = graceMs === undefined ? undefined : setTimeout(() => this.kill("SIGKILL"), graceMs);
    const exit = await this.exited;
    clearTimeout(killTimer);
    return exit;
  }
}
