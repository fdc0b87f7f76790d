/**
 * Starts, heals and removes a cluster of processes on loopback. `TestCluster`, the end-to-end tests and the benchmarks share it,
 * and each supplies its own daemons. It is not part of the package's API.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { EtcdCluster, type EtcdClusterOptions } from "../cli/dev/etcd-cluster.ts";
import type { LocalProcess } from "../cli/dev/local-process.ts";
import type { OperatorClient } from "../sdk/operator/operator.ts";
import { MesarchError } from "../util/base/errors.ts";
import { cleanUp, cleanUpAtExit, type Footprint } from "./clean-up.ts";

/** A query takes processor time, so the interval between polls is a fraction of the time waited, within these bounds. */
const POLL = { fraction: 0.05, minMs: 25, maxMs: 300 };
const QUERY_TIMEOUT_MS = 2_000;

export interface ClusterDaemon extends Pick<LocalProcess, "running" | "resume"> {
  readonly name: string;
  /** The host and port of its gRPC server. */
  readonly address: string;
  /** True if it has been paused or killed. A reply that it sent earlier may still name it as the leader. */
  readonly hasFault?: boolean;
  /** Does nothing if the process is running. */
  start(): unknown;
}

export interface LauncherOptions {
  /** Part of the name of the cluster's temporary directory. */
  readonly name: string;
  /** The longest wait for one condition. */
  readonly timeoutMs: number;
  /** The longest wait for one poll. */
  readonly queryTimeoutMs?: number;
  /** The remedy in the error of a wait that timed out. */
  readonly remedy?: string;
  /** Called after each unsuccessful poll. It throws to end the wait early. */
  readonly checkDaemons?: () => void;
  /** Informs a process that cleans up if this one dies. Without it, an exit handler cleans up, which is cheaper. */
  readonly updateReaper?: (footprint: Footprint) => void;
}

export class Launcher<Master extends ClusterDaemon, Agent extends ClusterDaemon = never> implements AsyncDisposable {
  readonly directory: string;
  readonly masters: Master[] = [];
  readonly agents: Agent[] = [];
  /** These are killed with the cluster. */
  readonly processes: Set<LocalProcess> = new Set();
  /** The tasks in these are killed with the cluster. */
  readonly workDirectories: Set<string> = new Set();
  /** The call options of a poll. */
  readonly query: { readonly timeoutMs: number };
  readonly #options: LauncherOptions;
  #etcd: EtcdCluster | undefined;
  #ownEtcd: EtcdCluster | undefined;
  #operator: OperatorClient | undefined;
  #stopped: Promise<void> | undefined;
  readonly #onExit = (): void => cleanUpAtExit(this.#footprint, this.#etcd?.directory);

  constructor(options: LauncherOptions) {
    this.#options = options;
    this.query = { timeoutMs: options.queryTimeoutMs ?? QUERY_TIMEOUT_MS };
    this.directory = mkdtempSync(join(tmpdir(), `mesarch-${options.name}-`));
    if (options.updateReaper === undefined) process.on("exit", this.#onExit);
  }

  /**
   * Starts etcd, and then runs `setUp`, which adds the daemons and sets `operator`. Removes the cluster if either fails.
   *
   * @param etcd the options of a new etcd cluster, or a running one, which the caller stops.
   */
  async launch(etcd: EtcdClusterOptions | EtcdCluster, setUp: () => Promise<void>): Promise<this> {
    const onStart = (started: EtcdCluster): void => {
      this.#etcd = this.#ownEtcd = started;
      this.updateReaper();
    };
    try {
      if (etcd instanceof EtcdCluster) this.#etcd = etcd;
      else await EtcdCluster.start({ startTimeoutMs: this.#options.timeoutMs, ...etcd, onStart });
      await setUp();
      return this;
    } catch (error) {
      await this[Symbol.asyncDispose]();
      throw error;
    }
  }

  get etcd(): EtcdCluster {
    return this.#etcd!;
  }

  /** A client with all permissions. The cluster closes it. */
  get operator(): OperatorClient {
    return this.#operator!;
  }

  set operator(client: OperatorClient) {
    this.#operator = client;
  }

  /** The gRPC addresses of the masters. */
  get addresses(): string[] {
    return this.masters.map(({ address }) => address);
  }

  /** Waits until a running master leads. */
  leader(): Promise<Master> {
    return this.waitFor("a leader", async () => {
      const { leader } = await this.operator.status(this.query);
      return this.masters.find(({ name, running, hasFault }) => name === leader && running && hasFault !== true);
    });
  }

  /** Waits for a leader, for exactly this many masters and, if a number is given, for exactly this many confirmed agents. */
  async untilJoined(masters: number, agents?: number): Promise<void> {
    await this.waitFor(`${masters} masters${agents === undefined ? "" : ` and ${agents} agents`} to join`, async () => {
      const status = await this.operator.status(this.query);
      return status.leader !== "" && status.masters === masters && (agents === undefined || status.agentsConfirmed === agents);
    });
  }

  async tasksEnded(): Promise<void> {
    await this.waitFor("the end of all tasks", async () => (await this.operator.tasks({ limit: 1 })).tasks.length === 0);
  }

  /** Continues or restarts etcd, the masters and the agents. Resolves when the masters have joined; the agents may take longer. */
  async heal(): Promise<void> {
    this.checkRunning();
    for (const member of this.etcd.members) member.resume();
    const restarts = this.etcd.members.map((_, index) => this.etcd.restart(index));
    this.updateReaper();
    await Promise.all(restarts);
    await this.startDaemons(this.masters);
    await this.restartAgents(this.agents);
    await this.untilJoined(this.masters.length);
  }

  /** Starts the daemons that are down, and continues those that are paused. */
  async startDaemons(daemons: readonly ClusterDaemon[]): Promise<void> {
    this.checkRunning();
    for (const daemon of daemons) daemon.resume();
    await Promise.all(daemons.map((daemon) => daemon.start()));
  }

  /** Like `startDaemons`, but first waits until the leader no longer lists a dead process as a confirmed agent. */
  async restartAgents(agents: readonly Agent[]): Promise<void> {
    for (const agent of agents) agent.resume();
    const dead = agents.filter(({ running }) => !running);
    if (dead.length === 0) return;
    await this.waitFor("the leader to notice the killed agents", async () => {
      const confirmed = await this.confirmedAgents();
      return dead.every(({ address }) => !confirmed.has(address));
    });
    await this.startDaemons(dead);
  }

  /** The ids of the confirmed agents, by address. */
  async confirmedAgents(): Promise<Map<string | undefined, string>> {
    const agents = await this.operator.agents(this.query);
    return new Map(agents.filter(({ confirmed }) => confirmed).map(({ id, record }) => [record?.address, id]));
  }

  /** Polls until `check` resolves with neither undefined nor false. Its last error becomes the cause of a timeout. */
  async waitFor<T>(what: string, check: () => Promise<T | undefined | false>): Promise<T> {
    const { timeoutMs, checkDaemons, remedy = "See the logs of the daemons." } = this.#options;
    const startedAt = performance.now();
    let cause: unknown;
    for (;;) {
      this.checkRunning();
      const value = await check().catch((error: unknown) => void (cause = error));
      if (value !== undefined && value !== false) return value;
      this.checkRunning();
      checkDaemons?.();
      const waitedMs = performance.now() - startedAt;
      if (waitedMs > timeoutMs) throw new MesarchError("timed_out", `waited ${timeoutMs} ms for ${what}`, { remedy, cause });
      await delay(Math.min(Math.max(POLL.minMs, waitedMs * POLL.fraction), POLL.maxMs));
    }
  }

  /** Call it when a process has started or exited. The pid of an exited process may be reused, so the reaper must forget it. */
  updateReaper(): void {
    this.#options.updateReaper?.(this.#footprint);
  }

  checkRunning(): void {
    if (this.#stopped !== undefined) throw new MesarchError("cancelled", "the test cluster has been stopped");
  }

  /** Kills all processes and tasks, and removes the directory. */
  [Symbol.asyncDispose](): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  get #ownProcesses(): LocalProcess[] {
    return [...this.processes, ...(this.#ownEtcd?.members ?? [])];
  }

  get #footprint(): Footprint {
    const pids = this.#ownProcesses.filter(({ running }) => running).map(({ pid }) => pid!);
    return { directory: this.directory, workDirectories: this.listWorkDirectories(), pids };
  }

  protected listWorkDirectories(): string[] {
    return [...this.workDirectories];
  }

  async #stop(): Promise<void> {
    this.#operator?.close();
    await Promise.all(this.#ownProcesses.map((each) => each.end("SIGKILL")));
    this.updateReaper();
    await this.#ownEtcd?.[Symbol.asyncDispose]();
    await cleanUp(this.#footprint, this.#options.timeoutMs);
    process.off("exit", this.#onExit);
  }
}
