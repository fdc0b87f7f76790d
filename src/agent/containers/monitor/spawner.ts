/**
 * A small, long-lived shell that forks monitors for the agent. A fork of the agent itself costs several times as much, grows with its
 * memory, and blocks its event loop.
 *
 * The shell reads one command a line, and responds to each with one line. It has no state that must survive, and exits with the agent.
 *
 * The shell starts with the first run. If it fails, or stalls for 10 s, the agent forks the monitor itself, as it does for terminals and
 * sessions and on hosts without /proc. A second monitor is harmless, because only one can claim `start`.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import type { Socket } from "node:net";
import { getPriority } from "node:os";
import { createInterface } from "node:readline";
import { type Clock, backgroundClock } from "../../../util/async/clock.ts";
import { afterTick } from "../../../util/async/ticks.ts";
import { exists, processTable } from "../host/process-table.ts";
import { quote } from "./launch-script.ts";
import { ORIGIN_VARIABLE } from "./run-origin.ts";

export interface SpawnRequest {
  readonly argv: readonly string[];
  /** An absolute path. */
  readonly cwd: string;
  /** The control groups that the process joins. */
  readonly groups: readonly string[];
  /** The value of `ORIGIN_VARIABLE`. */
  readonly origin?: string | undefined;
  /** Descriptors of regular files, to which the process appends. They must stay open until `spawn` resolves. */
  readonly stdout: number;
  readonly stderr: number;
}

/** The result is unknown if the shell died or stalled before it responded. */
export type SpawnResult = "started" | "failed" | "unknown";

/**
 * Descriptor 3 is the agent's /proc/self/fd. Through it the shell opens exactly the files that the agent has checked, whatever a task
 * does to their paths, and nothing once the agent has died. `jobs` reaps the children that have exited.
 */
const FUNCTIONS = `
become() {
  for group in $2; do echo 0 > "$group/cgroup.procs" || exit; done
  [ -z "$5" ] || export ${ORIGIN_VARIABLE}="$5"
  shift 5
  exec setsid "$@" < /dev/null 3<&-
}
start() {
  pid=
  cd -P "$1" && { become "$@" & pid=$!; } >> "/proc/self/fd/3/$3" 2>> "/proc/self/fd/3/$4"
  cd /
  echo "$pid"
}
reap() {
  jobs > /dev/null
  echo
}
`;

/** The end of a process is noticed within this time. */
const POLL_MS = 1_000;
/** A shell that has not responded for so many polls is abandoned. */
const MAX_STALLED_POLLS = 10;

interface Child {
  readonly parent: Shell;
  readonly onExit: () => void;
}

export class Spawner implements Disposable {
  readonly #environment: NodeJS.ProcessEnv;
  readonly #clock: Clock;
  /** The processes that were running at the last poll, by pid. */
  readonly #children = new Map<number, Child>();
  #shell: Shell | undefined;
  #cancelPoll: (() => void) | undefined;
  #isDisposed = false;

  /** @param environment is that of every spawned process. */
  constructor(environment: NodeJS.ProcessEnv, clock: Clock = backgroundClock) {
    this.#environment = environment;
    this.#clock = clock;
  }

  /** Starts a process in a session of its own. Rejects with `invalid` for a NUL byte. */
  async spawn({ argv, cwd, groups, origin = "", stdout, stderr }: SpawnRequest, onExit: () => void): Promise<SpawnResult> {
    const command = ["start", ...[cwd, groups.join(" ")].map(quote), stdout, stderr, ...[origin, ...argv].map(quote)].join(" ");
    const shell = this.#currentShell();
    if (shell === undefined) return "failed";
    const response = await shell.run(command);
    if (response === undefined) return "unknown";
    if (response === "") return "failed";
    const pid = Number(response);
    // An earlier child with this pid has exited since the last poll.
    this.#children.get(pid)?.onExit();
    this.#children.set(pid, { parent: shell, onExit });
    return "started";
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#cancelPoll?.();
    this.#children.clear();
    this.#shell?.end();
  }

  #currentShell(): Shell | undefined {
    if (this.#isDisposed) return undefined;
    // A task's niceness is reset relative to the agent's.
    if (this.#shell?.isOpen !== true || this.#shell.priority !== getPriority()) {
      this.#shell?.abandon();
      this.#shell = Shell.start(this.#environment);
    }
    if (this.#cancelPoll === undefined) this.#schedulePoll();
    return this.#shell;
  }

  #schedulePoll(): void {
    this.#cancelPoll = afterTick(this.#clock, POLL_MS, () => {
      this.#schedulePoll();
      void this.#poll();
    });
  }

  async #poll(): Promise<void> {
    if (this.#shell?.abandonIfStalled() === true || this.#children.size === 0) return;
    await this.#shell?.run("reap");
    for (const [pid, { parent, onExit }] of this.#children) {
      // The children of a shell that has ended belong to pid 1, which in a container may never reap them.
      if (exists(pid) && (parent.isOpen || processTable.fieldsOf(pid).state !== "Z")) continue;
      this.#children.delete(pid);
      onExit();
    }
  }
}

class Shell {
  readonly priority = getPriority();
  readonly #process: ChildProcess;
  readonly #input: Socket;
  readonly #output: Socket;
  /** One for each command without a response, oldest first. */
  readonly #waiting: ((response: string | undefined) => void)[] = [];
  #stalledPolls = 0;

  private constructor(shell: ChildProcess) {
    this.#process = shell;
    this.#input = shell.stdin as Socket;
    this.#output = shell.stdout as Socket;
    this.#input.on("error", () => {}).write(FUNCTIONS);
    createInterface(this.#output)
      .on("error", () => this.abandon())
      .on("line", (line) => this.#respond(line));
    shell.once("close", () => this.abandon());
    this.#input.unref();
    this.#keepProcessAlive(false);
  }

  /** Returns undefined if the host has no process or descriptor left. */
  static start(env: NodeJS.ProcessEnv): Shell | undefined {
    try {
      using opened = new DisposableStack();
      const descriptors = opened.adopt(openSync("/proc/self/fd", "r"), closeSync);
      const shell = spawn("/bin/sh", ["-s", "spawner"], {
        argv0: "sh",
        cwd: "/",
        detached: true,
        env,
        stdio: ["pipe", "pipe", "ignore", descriptors],
      });
      shell.on("error", () => {});
      return shell.pid === undefined ? undefined : new Shell(shell);
    } catch {
      return undefined;
    }
  }

  get isOpen(): boolean {
    return this.#input.writable;
  }

  /** Returns the response, or undefined if the shell has exited or was abandoned. */
  async run(command: string): Promise<string | undefined> {
    if (!this.isOpen) return undefined;
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    if (this.#waiting.push(resolve) === 1) this.#keepProcessAlive(true);
    // With the braces, a command that the agent's death has cut off is a syntax error.
    this.#input.write(`{ ${command}; }\n`);
    return promise;
  }

  /** Called at each poll. Returns whether a response has been pending since the previous call. */
  abandonIfStalled(): boolean {
    if (this.#waiting.length > 0) this.#stalledPolls += 1;
    if (this.#stalledPolls > MAX_STALLED_POLLS) this.abandon();
    return this.#stalledPolls > 1;
  }

  /** The shell exits after the commands that it has received. */
  end(): void {
    this.#input.end();
  }

  /** Kills the shell, and does not wait for its end: on a hung disk, it may outlast the signal. */
  abandon(): void {
    this.#process.kill("SIGKILL");
    this.#input.destroy();
    this.#output.destroy();
    while (this.#waiting.length > 0) this.#respond(undefined);
  }

  #respond(line: string | undefined): void {
    this.#stalledPolls = 0;
    this.#waiting.shift()?.(line);
    if (this.#waiting.length === 0) this.#keepProcessAlive(false);
  }

  #keepProcessAlive(isKept: boolean): void {
    for (const handle of [this.#process, this.#output]) handle[isKept ? "ref" : "unref"]();
  }
}
