/**
 * Access to the paths on the host that tasks name, such as the sources of volumes (8.18). Such a path can be on a network share that
 * hangs. A synchronous call would then stop the agent, and four asynchronous ones would fill Node's thread pool, which the journal needs.
 *
 * So `checkHostPaths` tries the paths first in a child process, which can be killed. The agent's own calls go through `onHostPath`, in
 * case a share hangs only afterwards.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";
import { abortable, withDeadline } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";

const HOST_PATH_TIMEOUT_MS = 30_000;
/** Half of Node's default thread pool. */
const MAX_THREADS = 2;

/**
 * Reads paths, and prints an empty line for each that has responded. A share answers `stat` from its cache, but `stat -f` only from
 * its server. A missing path is tried at its nearest ancestor, where it would be created.
 */
const PROBE = `while IFS= read -r path; do
  while [ -n "$path" ] && [ ! -e "$path" ]; do path=\${path%/*}; done
  stat -f --printf= "\${path:-/}"
  echo
done`;

/** Its code is `refused`, because one path that hangs must not pause the starts of other tasks. */
export class HostPathTimeout extends MesarchError {
  constructor(message: string) {
    super("refused", message, { remedy: "Check the disk or the network share that it is on." });
  }
}

export class HostPaths {
  readonly #timeoutMs: number;
  readonly #clock: Clock;
  readonly #threads = new Semaphore(MAX_THREADS);
  /** The latest call of each path that is waiting or in progress. */
  readonly #calls = new Map<string, Promise<unknown>>();
  /** The paths whose calls have timed out, and still occupy a thread. */
  readonly #stuck = new Set<string>();
  /** The paths whose probes have outlasted SIGKILL, as on some shares. They get no further probes, which would pile up. */
  readonly #stuckProbes = new Set<string>();

  constructor(timeoutMs = HOST_PATH_TIMEOUT_MS, clock: Clock = systemClock) {
    this.#timeoutMs = timeoutMs;
    this.#clock = clock;
  }

  /** Resolves if each absolute path responds, whether or not it exists. Rejects with `HostPathTimeout`, the signal's reason, or a system error. */
  async check(paths: readonly string[], signal?: AbortSignal): Promise<void> {
    const distinct = [...new Set(paths)].filter((path) => /^\/[^\n\0]*$/.test(path));
    if (distinct.length === 0) return;
    const known = distinct.find((path) => this.#stuckProbes.has(path));
    if (known !== undefined) throw this.#timeout(known);
    using deadline = withDeadline(signal, this.#timeoutMs, this.#clock);
    const probe = spawn("/bin/sh", ["-c", PROBE], { cwd: "/", detached: true, env: { PATH: SYSTEM_PATH }, stdio: ["pipe", "pipe", "ignore"] });
    await once(probe, "spawn");
    let responses = 0;
    probe.stdout.on("data", (lines: Buffer) => (responses += lines.length));
    probe.stdin.on("error", () => {}).end(`${distinct.join("\n")}\n`);
    try {
      await once(probe, "close", { signal: deadline.signal });
    } catch {
      const hung = distinct[Math.min(responses, distinct.length - 1)]!;
      abandon(probe);
      signal?.throwIfAborted();
      this.#stuckProbes.add(hung);
      probe.once("close", () => this.#stuckProbes.delete(hung));
      throw this.#timeout(hung);
    }
  }

  /**
   * Runs `work`, which must make one file system call at a time and must not call this method again. Calls for one path take turns, so a
   * path that hangs occupies one thread. Rejects as `work` does, or with `HostPathTimeout`; `work` then continues when the path responds.
   */
  async use<T>(path: string, work: () => Promise<T>): Promise<T> {
    if (this.#stuck.has(path) || this.#stuck.size >= MAX_THREADS) throw this.#timeout(path);
    using deadline = withDeadline(undefined, this.#timeoutMs, this.#clock);
    const earlier = this.#calls.get(path);
    const call = this.#callAfter(earlier, path, work, deadline.signal);
    const forget = (): void => void (this.#calls.get(path) === call && this.#calls.delete(path));
    this.#calls.set(path, call);
    call.then(forget, forget);
    try {
      return await abortable(call, deadline.signal);
    } catch (error) {
      throw deadline.signal.aborted ? this.#timeout(path) : error;
    }
  }

  async #callAfter<T>(earlier: Promise<unknown> | undefined, path: string, work: () => Promise<T>, deadline: AbortSignal): Promise<T> {
    await earlier?.catch(() => {});
    await this.#threads.acquire();
    const markStuck = (): void => void this.#stuck.add(path);
    deadline.addEventListener("abort", markStuck);
    try {
      deadline.throwIfAborted();
      return await work();
    } finally {
      deadline.removeEventListener("abort", markStuck);
      this.#stuck.delete(path);
      this.#threads.release();
    }
  }

  #timeout(path: string): HostPathTimeout {
    const isBehindOthers = this.#stuck.size >= MAX_THREADS && !this.#stuck.has(path);
    const cause = isBehindOthers ? "cannot be used while other paths of this host hang" : `did not respond within ${this.#timeoutMs / 1000} s`;
    return new HostPathTimeout(`the host path ${JSON.stringify(path)} ${cause}`);
  }
}

/** Kills a probe. This process can exit even if the probe does not. */
function abandon(probe: ChildProcess): void {
  probe.unref();
  probe.stdin?.destroy();
  // The pipe is a socket.
  (probe.stdout as Readable & { unref(): void }).unref();
  try {
    process.kill(-probe.pid!, "SIGKILL");
  } catch {
    // It has just exited.
  }
}

/** One for the process, like the thread pool. */
const shared = new HostPaths();

/** See `HostPaths.check`. */
export function checkHostPaths(paths: readonly string[], signal?: AbortSignal): Promise<void> {
  return shared.check(paths, signal);
}

/** See `HostPaths.use`. A relative path is in a sandbox or a volume, on the agent's own disks, so `work` then runs without a bound. */
export function onHostPath<T>(path: string, work: () => Promise<T>): Promise<T> {
  return path.startsWith("/") ? shared.use(path, work) : work();
}
