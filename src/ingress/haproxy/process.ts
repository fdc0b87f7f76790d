/**
 * Starts, reloads and stops an HAProxy that outlives the daemon. Only the daemon's user can enter its directory:
 *
 *     <directory>
 *     ├── haproxy-config/    the files of the latest reload. They are rewritten before each start, so a crash cannot damage them
 *     ├── haproxy.pid        the master's id, written before the program starts
 *     ├── haproxy.log        its messages since the latest reload, up to 1 MiB. haproxy.log.1 has the previous ones
 *     ├── host.json          this host's agent, and whether it was removed
 *     ├── program.json       identifies the program and libraries of the latest reload
 *     ├── *.sock
 *     ├── lock               held by the daemon
 *     └── table.jsonl        the last routing table, replaced atomically
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { copyFile, mkdir, open, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { delay, withDeadline } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import { runProgramSync, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";
import { NO_MEMORY_IN_CORE_FILES } from "./changed-defaults.ts";
import { CONFIG_DIRECTORY, CONFIG_FILE, FLAGS_FILE } from "./names.ts";
import { Control, MASTER_SOCKET, type Processes } from "./control.ts";

const PID_FILE = "haproxy.pid";
const LOG_FILE = "haproxy.log";
const MAX_LOG_BYTES = 1024 * 1024;
const POLL_MS = 20;
const PARALLEL_WRITES = 16;
const KILL_AFTER_MS = 10_000;
/** By default, glibc returns HAProxy's large buffers to the kernel as soon as they are free, and the next request faults them in again. */
const MALLOC_SETTINGS = { MALLOC_TRIM_THRESHOLD_: String(2 ** 25), MALLOC_MMAP_THRESHOLD_: String(2 ** 22), MALLOC_TOP_PAD_: String(2 ** 22) };
/** A request allocates the value of each variable. By default, a thread keeps only seven free blocks of each size. */
const SMALL_BLOCK_CACHE = { GLIBC_TUNABLES: "glibc.malloc.tcache_count=512" };

export class Haproxy {
  readonly control: Control;
  readonly #directory: string;

  constructor(directory: string, clock: Clock = systemClock) {
    this.#directory = existsSync(directory) ? realpathSync(directory) : directory;
    this.control = new Control(this.#directory, clock);
  }

  /** Returns undefined if HAProxy is not running. Waits while the master is starting or reloading. */
  async processes(isAwaited: (processes: Processes) => boolean | Promise<boolean> = () => true): Promise<Processes | undefined> {
    using deadline = withDeadline(undefined, TOOL_TIMEOUT_MS);
    for (; !deadline.signal.aborted; await delay(POLL_MS)) {
      const processes = await this.control.processes().catch(() => undefined);
      if (processes !== undefined && (await isAwaited(processes))) return processes;
      if (processes === undefined && this.#master(true) === undefined) return undefined;
    }
    throw new MesarchError("timed_out", "HAProxy does not respond", { remedy: `Kill the process in ${this.#path(PID_FILE)}.` });
  }

  /** Starts a worker from these files. It inherits the listening sockets. After a rejection, the previous worker continues. */
  async load(program: string, files: Iterable<[string, string]>): Promise<Processes> {
    const before = await this.processes();
    await rm(this.#path(CONFIG_DIRECTORY), { recursive: true, force: true });
    await mkdir(this.#path(CONFIG_DIRECTORY), 0o700);
    const pending = Iterator.from(files);
    // Each certificate has a file, and all other changes wait for these writes.
    const writers = Array.from({ length: PARALLEL_WRITES }, async () => {
      for (const [name, content] of pending) await writeFile(this.#path(name), content, { mode: 0o600 });
    });
    await Promise.allSettled(writers);
    await Promise.all(writers);
    await this.#rotateLog();
    if (before === undefined) await this.#start(program);
    else await this.control.reload();
    const after = await this.processes(async ({ reloads, worker }) => {
      if (reloads === before?.reloads) return false;
      const hasFailed = worker === undefined || worker === before?.worker;
      return hasFailed || (await this.control.hasStarted(worker));
    });
    if (after?.worker === undefined || after.worker === before?.worker) {
      throw new MesarchError("unavailable", `HAProxy did not start: ${alerts(await readFile(this.#path(LOG_FILE), "utf8"))}`);
    }
    // Until it has handled the master's signal, the previous worker still sends requests to its own servers.
    using deadline = withDeadline(undefined, TOOL_TIMEOUT_MS);
    const previous = before?.worker;
    if (previous !== undefined) while (await this.control.isAccepting(previous).catch(() => true)) await delay(POLL_MS, deadline.signal);
    return after;
  }

  /** Closes the ports, and gives open connections `graceMs` to finish. Returns false if HAProxy was not running. */
  async stop(graceMs: number): Promise<boolean> {
    if (this.#master(true) === undefined) return false;
    await this.control.run({ line: `add map ${FLAGS_FILE} last true` }).catch(() => {});
    this.signal("SIGUSR1");
    const deadline = performance.now() + graceMs;
    for (; this.#master(true) !== undefined; await delay(POLL_MS)) {
      const overdueMs = performance.now() - deadline;
      if (overdueMs >= 0) this.signal(overdueMs < KILL_AFTER_MS ? "SIGTERM" : "SIGKILL");
    }
    return true;
  }

  /** Signals the master, or one worker. Does nothing if it has exited. */
  signal(name: NodeJS.Signals, pid = this.#master()): void {
    try {
      if (pid !== undefined) process.kill(pid, name);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  /** HAProxy logs each change of a server, and these need no reload. Never rejects. */
  async limitLog(): Promise<void> {
    const log = await stat(this.#path(LOG_FILE)).catch(() => undefined);
    if (log !== undefined && log.size > MAX_LOG_BYTES) await this.#rotateLog().catch(() => {});
  }

  /** HAProxy keeps the file open, so it is emptied in place. */
  async #rotateLog(): Promise<void> {
    await copyFile(this.#path(LOG_FILE), this.#path(`${LOG_FILE}.1`)).catch(() => {});
    await writeFile(this.#path(LOG_FILE), "");
  }

  /** The shell waits for a line, which is sent after the pid file is written: so no HAProxy runs without that file. */
  async #start(program: string): Promise<void> {
    await using log = await open(this.#path(LOG_FILE), "a");
    const command = [program, "-W", "-S", `unix@${MASTER_SOCKET},mode,600`, "-f", this.#path(CONFIG_FILE)];
    const child = spawn("/bin/sh", ["-c", `${NO_MEMORY_IN_CORE_FILES}; read -r line && exec "$@" </dev/null`, "sh", ...command], {
      cwd: this.#directory,
      env: { PATH: SYSTEM_PATH, ...MALLOC_SETTINGS, ...SMALL_BLOCK_CACHE },
      detached: true,
      stdio: ["pipe", log.fd, log.fd],
    });
    await once(child, "spawn");
    child.unref();
    const input = child.stdin!.on("error", () => {});
    try {
      await writeFile(this.#path(PID_FILE), `${child.pid}\n`);
      input.write("\n");
    } finally {
      input.end();
    }
  }

  /** The command line is compared, because the id may have been reused. It is empty for a moment while the master executes itself again. */
  #master(mayBeExecuting = false): number | undefined {
    try {
      const pid = Number(readFileSync(this.#path(PID_FILE), "utf8"));
      const command = commandLine(pid);
      const isExecuting = mayBeExecuting && command === "" && realpathSync(`/proc/${pid}/cwd`) === this.#directory;
      return isExecuting || command.includes(this.#path(CONFIG_FILE)) ? pid : undefined;
    } catch {
      return undefined;
    }
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}

function commandLine(pid: number): string {
  if (process.platform === "linux") return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  return runProgramSync("ps", ["-ww", "-o", "command=", "-p", String(pid)], { timeoutMs: TOOL_TIMEOUT_MS }).toString();
}

/** Returns HAProxy's output from its first error on, as one line. */
export function alerts(output: string): string {
  const start = Math.max(0, output.indexOf("[ALERT]"));
  return output.slice(start, start + 600).replaceAll(/\s+/g, " ");
}
