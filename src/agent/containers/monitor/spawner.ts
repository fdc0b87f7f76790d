/**
 * A small, long-lived shell that forks monitors for the agent. A fork of the agent itself costs several times as much, grows with its
 * memory, and blocks its event loop.
 *
 * The shell reads one command a line, and answers each with one line. It has no state that must survive, and exits with the agent.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import type { Socket } from "node:net";
import { getPriority } from "node:os";
import { createInterface } from "node:readline";
import { exists } from "../host/process-table.ts";
import { quote } from "./launch-script.ts";

export interface SpawnRequest {
  readonly argv: readonly string[];
  /** An absolute path. */
  readonly cwd: string;
  /** The control groups that the process joins. */
  readonly groups: readonly string[];
  /** Descriptors of regular files, to which the process appends. They must stay open until the request is answered. */
  readonly stdout: number;
  readonly stderr: number;
}

/** The result is unknown if the shell died before it answered. */
export type SpawnResult = "started" | "failed" | "unknown";

/**
 * Descriptor 3 is the agent's /proc/self/fd. Through it the shell opens exactly the files that the agent has checked, whatever a task
 * does to their paths, and nothing once the agent has died. `jobs` reaps the children that have exited.
 */
const FUNCTIONS = `
become() {
  for group in $2; do echo 0 > "$group/cgroup.procs" || exit; done
  shift 4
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
/** A shell that has not answered for so many polls is killed. */
const MAX_SILENT_POLLS = 10;

export class Spawner implements Disposable {
  readonly #environment: NodeJS.ProcessEnv;
  /** The exit callbacks of the processes that were running at the last poll, by pid. */
  readonly #children = new Map<number, () => void>();
  #shell: Shell | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isDisposed = false;

  /** @param environment is that of every spawned process. */
  constructor(environment: NodeJS.ProcessEnv) {
    this.#environment = environment;
  }

  /** Starts a process in a session of its own. Rejects with `invalid` for a NUL byte. */
  async spawn({ argv, cwd, groups, stdout, stderr }: SpawnRequest, onExit: () => void): Promise<SpawnResult> {
    const command = ["start", ...[cwd, groups.join(" ")].map(quote), stdout, stderr, ...argv.map(quote)].join(" ");
    const shell = this.#currentShell();
    if (shell === undefined) return "failed";
    const answer = await shell.run(command);
    if (answer === undefined) return "unknown";
    if (answer === "") return "failed";
    const pid = Number(answer);
    // An earlier child with this pid has exited since the last poll.
    this.#children.get(pid)?.();
    this.#children.set(pid, onExit);
    return "started";
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    clearInterval(this.#timer);
    this.#children.clear();
    this.#shell?.end();
  }

  #currentShell(): Shell | undefined {
    if (this.#isDisposed) return undefined;
    // A task's niceness is reset relative to the agent's.
    if (this.#shell?.isOpen !== true || this.#shell.priority !== getPriority()) {
      this.#shell?.end();
      this.#shell = Shell.start(this.#environment);
    }
    this.#timer ??= setInterval(() => void this.#poll(), POLL_MS).unref();
    return this.#shell;
  }

  async #poll(): Promise<void> {
    if (this.#shell?.killIfSilent() === true || this.#children.size === 0) return;
    await this.#shell?.run("reap");
    for (const [pid, onExit] of this.#children) {
      if (exists(pid)) continue;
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
  /** One for each unanswered command, oldest first. */
  readonly #waiting: ((answer: string | undefined) => void)[] = [];
  #silentPolls = 0;

  private constructor(shell: ChildProcess) {
    this.#process = shell;
    this.#input = shell.stdin as Socket;
    this.#output = shell.stdout as Socket;
    this.#input.on("error", () => {}).write(FUNCTIONS);
    createInterface(this.#output)
      .on("error", () => shell.kill("SIGKILL"))
      .on("line", (line) => this.#answer(line));
    shell.once("close", () => {
      while (this.#waiting.length > 0) this.#answer(undefined);
    });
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

  /** Returns the answer, or undefined if the shell has exited. */
  async run(command: string): Promise<string | undefined> {
    if (!this.isOpen) return undefined;
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    if (this.#waiting.push(resolve) === 1) this.#keepProcessAlive(true);
    // With the braces, a command that the agent's death has cut off is a syntax error.
    this.#input.write(`{ ${command}; }\n`);
    return promise;
  }

  /** Called at each poll. Returns whether a command is unanswered since the previous call. */
  killIfSilent(): boolean {
    if (this.#waiting.length > 0) this.#silentPolls += 1;
    if (this.#silentPolls > MAX_SILENT_POLLS) this.#process.kill("SIGKILL");
    return this.#silentPolls > 1;
  }

  /** The shell exits after the commands that it has received. */
  end(): void {
    this.#input.end();
  }

  #answer(line: string | undefined): void {
    this.#silentPolls = 0;
    this.#waiting.shift()?.(line);
    if (this.#waiting.length === 0) this.#keepProcessAlive(false);
  }

  #keepProcessAlive(isKept: boolean): void {
    for (const handle of [this.#process, this.#output]) handle[isKept ? "ref" : "unref"]();
  }
}
