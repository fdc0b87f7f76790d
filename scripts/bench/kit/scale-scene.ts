/** A cluster of any size with ten running tasks on each agent, for the benchmarks `scale` and `growth`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { TASKS_PER_AGENT, TASKS_PER_FRAMEWORK } from "../processes/preloaded.ts";
import type { BenchmarkContext } from "./benchmark.ts";
import { BenchCluster, type MasterProcess } from "./cluster.ts";
import { LongTasks } from "./long-tasks.ts";
import { ETCD_QUOTA_BYTES, preload } from "./preload.ts";
import { lowerPriority, processorSeconds, residentMb, totalProcessorSeconds } from "./processes.ts";
import { AGENT_RESOURCES, type LongTask, ShortTasks } from "./scale-load.ts";
import { instanceConditions } from "./service-instances.ts";
import { Simulated } from "./simulated.ts";
import { AFFECTED_TASKS } from "./task-events.ts";

/** After this long, the benchmark continues with the tasks that run. */
const FILL_TIMEOUT_MS = 600_000;
const NO_PROGRESS_MS = 90_000;
const POLL_MS = 20;
const PROGRESS_MS = 3_000;
/** Real agents have their own hosts, so simulated ones should not keep a leader from sending its heartbeats. */
const AGENTS_NICE = 5;
const MAX_INCIDENTS = 30;
const RECORD_TIMEOUT_MS = 30_000;

export interface Failover {
  readonly killed: MasterProcess;
  readonly successor: MasterProcess;
  /** From `performance.now()`. */
  readonly killedAt: number;
  /** From the signal until a client knows the new leader. */
  readonly electedMs: number;
  /** From the signal until the last agent has received its confirmation. */
  readonly confirmedMs: number;
  /** The same from the election, as the successor recorded it. */
  readonly recordedMs: number | undefined;
  /** The bytes of the agents' handshakes with the successor. */
  readonly bytes: number;
  /** Processor time until all agents were confirmed, in seconds. */
  readonly seconds: { readonly successor: number; readonly standby: number; readonly agents: number };
}

export class ScaleScene implements AsyncDisposable {
  readonly cluster: BenchCluster;
  readonly agents: Simulated;
  readonly #progress: (text: string) => void;
  readonly #frameworks = new AsyncDisposableStack();
  readonly #killed = new Set<MasterProcess>();
  #planned: number;
  readonly long: LongTasks;

  private constructor(cluster: BenchCluster, agents: Simulated, long: LongTasks, progress: (text: string) => void) {
    this.long = this.#frameworks.use(long);
    this.cluster = cluster;
    this.agents = agents;
    this.#progress = progress;
    this.#planned = this.leaderships().length;
  }

  /** Resolves when the agents' processes have started. With `--quick` they already run their tasks. `identities` secures the cluster. */
  static async start(context: BenchmarkContext, count: number, identities?: string): Promise<ScaleScene> {
    const isPreloaded = context.isQuick === true;
    let tasks: LongTask[] = [];
    const prepareEtcd = async (endpoints: readonly string[]): Promise<void> => {
      if (isPreloaded) tasks = await preload(endpoints, count, { isSecured: identities !== undefined });
      context.progress(`starting the masters with ${tasks.length} tasks`);
    };
    await using cleanup = new AsyncDisposableStack();
    const cluster = cleanup.use(await BenchCluster.start({ ...context, identities, prepareEtcd, etcdQuotaBytes: ETCD_QUOTA_BYTES }));
    if (!isPreloaded) await cluster.rested();
    const options = { resources: AGENT_RESOURCES, light: true, hasOwnAddresses: true, isPreloaded };
    const agents = await Simulated.start(cluster, count, options, 2 * AFFECTED_TASKS);
    const scene = new ScaleScene(cluster, agents, new LongTasks(tasks), context.progress);
    for (const pid of agents.crowdPids) lowerPriority(pid, AGENTS_NICE);
    cleanup.move();
    return scene;
  }

  /** The changes of leader that `failOver` did not cause. */
  get unplannedChanges(): number {
    return Math.max(0, this.leaderships().length - this.#planned);
  }

  get etcdPids(): number[] {
    return this.cluster.etcd.members.map(({ pid }) => pid ?? 0);
  }

  /** Resolves when every agent is confirmed and has a stream to every master. */
  async register(): Promise<void> {
    const { agents, cluster } = this;
    const streams = agents.count * cluster.masters.length;
    await this.until(
      () => agents.counts.confirmed === agents.count && agents.counts.links === streams,
      () => `${agents.counts.confirmed} of ${agents.count} agents confirmed, ${agents.counts.links} of ${streams} streams`,
    );
  }

  /** Subscribes the frameworks of the long tasks, and launches those that do not run yet. */
  async fill(): Promise<void> {
    const { long } = this;
    const wanted = this.agents.count * TASKS_PER_AGENT;
    await long.subscribe(this.cluster, wanted);
    const deadline = performance.now() + FILL_TIMEOUT_MS;
    await this.until(
      () => {
        if (performance.now() < deadline) long.launchMore();
        else if (!long.isStarting) return true;
        return long.running >= wanted;
      },
      () => `${long.running} of ${wanted} tasks running`,
    );
  }

  /** Makes the ports private, and resolves when every agent has the list of hosts. */
  async restrictAccess(): Promise<void> {
    const { agents, cluster } = this;
    await cluster.operator.restrictAccess();
    await this.until(
      () => agents.counts.restricted === agents.count,
      () => `${agents.counts.restricted} of ${agents.count} agents have the list of hosts`,
    );
  }

  /** Subscribes the framework of the short tasks, and waits for its first offer. */
  async shortTasks(): Promise<ShortTasks> {
    const short = this.#frameworks.use(await ShortTasks.start(this.cluster));
    await this.until(
      () => short.framework.offers > 0,
      () => "waiting for an offer",
    );
    return short;
  }

  /** Kills or stops the leader, and resolves when its successor has confirmed all agents. */
  async failOver(signal: "SIGKILL" | "SIGSTOP" = "SIGKILL", onSignal?: () => void): Promise<Failover> {
    const { cluster, agents } = this;
    const killed = await cluster.leader();
    const { epoch } = await cluster.operator.nextLeader();
    const survivors = cluster.masters.filter((master) => master !== killed);
    const used = (): number[] => [totalProcessorSeconds(agents.pids), ...survivors.map(({ child }) => processorSeconds(child.pid))];
    const [before, { confirms, handshakeBytes }, killedAt, killedAtWall] = [used(), agents.counts, performance.now(), Date.now()];
    this.#killed.add(killed);
    this.#planned += 1;
    killed.child.kill(signal);
    onSignal?.();
    await cluster.operator.nextLeader(epoch, { timeoutMs: NO_PROGRESS_MS });
    const electedMs = performance.now() - killedAt;
    await this.until(
      () => agents.counts.confirms - confirms >= agents.count && agents.counts.confirmed === agents.count,
      () => `${agents.counts.confirms - confirms} of ${agents.count} agents confirmed by the next leader`,
    );
    const [ofAgents = 0, ...ofMasters] = used().map((seconds, index) => seconds - before[index]!);
    const confirmedMs = agents.counts.lastConfirmAt - killedAtWall;
    const bytes = agents.counts.handshakeBytes - handshakeBytes;
    const { master, phases } = await cluster.leaderRecord(epoch, "agentsConfirmedMs", RECORD_TIMEOUT_MS);
    const index = Math.max(
      0,
      survivors.findIndex(({ name }) => name === master),
    );
    const recordedMs = phases?.agentsConfirmedMs === undefined ? undefined : phases.agentsConfirmedMs - (phases.electedMs ?? 0);
    const seconds = { successor: ofMasters[index]!, standby: ofMasters[1 - index]!, agents: ofAgents };
    return { killed, successor: survivors[index]!, killedAt, electedMs, confirmedMs, recordedMs, bytes, seconds };
  }

  /** Restarts a killed or stopped master, and resolves when it is a standby with a stream to every agent. */
  async restart(master: MasterProcess): Promise<void> {
    master.child.kill("SIGKILL");
    await this.cluster.restart(master);
    let state = { role: "starting", agentsConnected: 0, mb: 0 };
    await this.until(
      async () => {
        await delay(10 * POLL_MS);
        const view = (await this.cluster.operator.masters().catch(() => [])).find(({ name }) => name === master.name);
        state = { ...state, ...(view !== undefined && view.lastHeardMs < 1_000 && view), mb: Math.round(residentMb(master.child.pid)) };
        return state.role === "standby" && state.agentsConnected === this.agents.count;
      },
      () => `${master.name} is ${state.role} with ${state.agentsConnected} agents and ${state.mb} MB`,
    );
  }

  /** Waits for a condition and shows `status`. Rejects if the status stays the same for too long, or if a process has died. */
  async until(condition: () => boolean | Promise<boolean>, status: () => string): Promise<void> {
    let [last, changedAt, shownAt] = ["", 0, performance.now()];
    while (!(await condition())) {
      const now = performance.now();
      if (status() !== last) [last, changedAt] = [status(), now];
      if (now - changedAt > NO_PROGRESS_MS) throw new Error(`no progress for ${NO_PROGRESS_MS / 1_000} s: ${last}`);
      if (now - shownAt > PROGRESS_MS) {
        this.#checkProcesses();
        const memory = this.cluster.masters.map(({ child }) => Math.round(residentMb(child.pid))).join(", ");
        this.#progress(`${last}; masters ${memory} MB; unplanned changes of leader: ${this.unplannedChanges}`);
        shownAt = now;
      }
      await delay(POLL_MS);
    }
  }

  /** The last lines of each master's log, to explain a failure. */
  logTails(): string {
    return this.cluster.masters.map(({ name, child }) => `${name}:\n${child.logTail()}`).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#frameworks.disposeAsync();
    await this.cluster[Symbol.asyncDispose]();
  }

  #checkProcesses(): void {
    const dead = this.cluster.masters.find((master) => !master.child.running && !this.#killed.has(master));
    if (dead !== undefined) throw new Error(`${dead.name} has exited`);
    if (this.agents.pids.some((pid) => residentMb(pid) === 0)) throw new Error("a process of simulated agents has exited");
  }

  /** The cause of each leadership so far. It reads the masters' logs, because a very short leadership writes no record. */
  leaderships(): string[] {
    return this.#logLines(/:"leading"/).map((line) => /"cause":"(\w+)"/.exec(line)?.[1] ?? "unknown");
  }

  /** How often an agent has exceeded the ping timeout. Preloaded agents do that at the start, if their processes begin late. */
  timedOutAgents(): number {
    return this.#logLines(/:"an agent (?:was marked unreachable|has exceeded the ping timeout)/).length;
  }

  /** The masters' last warnings, errors and changes of leader. */
  incidents(): string {
    return this.#logLines(/:"(?:leading|leadership ended|warn|error)"/i)
      .slice(-MAX_INCIDENTS)
      .join("\n");
  }

  /** Matching lines of all masters, oldest first. */
  #logLines(pattern: RegExp): string[] {
    const timeOf = (line: string): string => /"time":"([^"]+)"/.exec(line)?.[1] ?? "";
    return this.cluster.masters
      .flatMap(({ name }) => readFileSync(join(this.cluster.directory, `${name}.log`), "utf8").split("\n"))
      .filter((line) => pattern.test(line))
      .sort((a, b) => timeOf(a).localeCompare(timeOf(b)));
  }
}

export const sceneConditions: string =
  `${TASKS_PER_AGENT} running tasks on each agent, of one framework for each ${TASKS_PER_FRAMEWORK} tasks; three masters and three etcd members. ` +
  `The tasks are ${instanceConditions}; a secured cluster encrypts them. ` +
  "Simulated agents run the real state machine and protocol with a stream to each master, but have no journal and no processes, " +
  "open and close their streams gradually, and have a lower priority than masters. Unless the cluster is secured, 1,000 share a connection";
