/**
 * Keeps tasks off the ports of this host's daemons. A daemon's port is free while it restarts, and a task that took it could answer
 * in its place. The guard kills such a task.
 */
import { stat } from "node:fs/promises";
import { delay, nextTick } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { socketsOf } from "../containers/statistics/listeners.ts";
import { type BoundSocket, type DaemonPort, isTenant, occupies } from "./decisions.ts";
import { socketCounts, socketsOn } from "./sockets.ts";

export interface GuardedRuns {
  /** Returns no process for a run that has ended. */
  processesOf(runId: string): Promise<readonly number[]>;
  kill(runId: string, graceMs: number): Promise<void>;
}

export interface PortGuardOptions {
  readonly ports: () => readonly DaemonPort[];
  readonly runs: GuardedRuns;
  readonly sandbox: (runId: string) => string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Called before the run is killed, possibly more than once. */
export type OnEviction = (runId: string, port: DaemonPort) => void;

/** A supervisor restarts a daemon that could not listen after the same time. */
const CHECK_MS = 1_000;
/** While no socket is suspect and the number of sockets stays the same, this many checks in a row are skipped. */
const MAX_SKIPPED_CHECKS = 9;
const RELEASE_POLL_MS = 100;
const MAX_RELEASE_POLLS = 50;

export class PortGuard {
  readonly #options: PortGuardOptions;
  /** The uids of all tasks since the agent started. */
  readonly #users = new Set<number>();
  #knownRuns = new Set<string>();
  /** The inodes of sockets that belong to no task. Processes are searched only for other sockets. */
  #foreign = new Set<string>();
  #hasSuspects = false;
  #lastWarning = "";

  constructor(options: PortGuardOptions) {
    this.#options = options;
  }

  get taskUsers(): ReadonlySet<number> {
    return this.#users;
  }

  /** Frees the ports before the agent opens its own. It waits a few seconds at most, and rejects only when the signal fires. */
  async clear(runIds: readonly string[], onEviction: OnEviction, signal: AbortSignal): Promise<void> {
    for (let polls = 0; polls < MAX_RELEASE_POLLS && (await this.#check(runIds, onEviction)); polls += 1) {
      await delay(RELEASE_POLL_MS, signal, this.#options.clock);
    }
  }

  /** Rejects when the signal fires. */
  async watch(runIds: () => readonly string[], onEviction: OnEviction, signal: AbortSignal): Promise<never> {
    let checkedCounts = "";
    let skipped = 0;
    for (;;) {
      await nextTick(CHECK_MS, signal, this.#options.clock);
      const counts = await socketCounts();
      skipped += 1;
      if (counts === checkedCounts && !this.#hasSuspects && skipped <= MAX_SKIPPED_CHECKS) continue;
      const running = runIds();
      await this.#check(running, onEviction);
      checkedCounts = running.length === 0 ? "" : counts;
      skipped = 0;
    }
  }

  /** Returns whether a task had one of the ports. */
  async #check(runIds: readonly string[], onEviction: OnEviction): Promise<boolean> {
    const { runs } = this.#options;
    const ports = this.#options.ports();
    await this.#learnUsers(runIds);
    if (runIds.length === 0) return false;
    const holders = await this.#holders(runIds, ports).catch(this.#warn("cannot determine whether a task has a daemon's port"));
    for (const [runId, port] of holders ?? []) {
      onEviction(runId, port);
      await runs.kill(runId, 0).catch(this.#warn("cannot kill a task that has a daemon's port"));
    }
    return holders !== undefined && holders.size > 0;
  }

  /** A sandbox belongs to the user of its task. */
  async #learnUsers(runIds: readonly string[]): Promise<void> {
    const current = new Set(runIds);
    for (const runId of current.difference(this.#knownRuns)) {
      const sandbox = await stat(this.#options.sandbox(runId)).catch(() => undefined);
      if (sandbox !== undefined) this.#users.add(sandbox.uid);
    }
    this.#knownRuns = current;
  }

  async #holders(runIds: readonly string[], ports: readonly DaemonPort[]): Promise<Map<string, DaemonPort>> {
    const portOf = (socket: BoundSocket): DaemonPort | undefined => ports.find((port) => occupies(socket, port));
    const sockets = (await socketsOn(ports)).filter((socket) => portOf(socket) !== undefined);
    const unknown = new Map(sockets.filter(({ inode }) => !this.#foreign.has(inode)).map((socket) => [socket.inode, socket]));
    const holders = new Map<string, DaemonPort>();
    const held = new Set<string>();
    for (const runId of unknown.size === 0 ? [] : runIds) {
      for (const inode of await socketsOf(await this.#options.runs.processesOf(runId))) {
        const socket = unknown.get(inode);
        if (socket === undefined) continue;
        holders.set(runId, portOf(socket)!);
        held.add(inode);
      }
    }
    // A search can miss a task that has only just started, so the sockets of tasks' users are searched for again.
    const mayBeOfTask = ({ uid }: BoundSocket): boolean => uid !== process.geteuid?.() && (this.#users.has(uid) || isTenant(uid));
    this.#foreign = new Set(sockets.filter((socket) => !held.has(socket.inode) && !mayBeOfTask(socket)).map(({ inode }) => inode));
    this.#hasSuspects = sockets.some(({ inode }) => !this.#foreign.has(inode));
    return holders;
  }

  #warn(message: string): (error: unknown) => undefined {
    return (error) => {
      if (message !== this.#lastWarning) this.#options.log.warn(`${message}; retrying`, { error });
      this.#lastWarning = message;
    };
  }
}
