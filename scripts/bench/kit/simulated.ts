/** Thousands of simulated agents beside a cluster, and what they count. */
import { setTimeout as delay } from "node:timers/promises";
import type { Child } from "./child.ts";
import type { LongTask } from "./scale-load.ts";
import type { BenchCluster } from "./cluster.ts";
import type { SimulationOptions } from "../processes/simulated-agents.ts";
import type { Counts, Report } from "../processes/simulated-process.ts";

/** Agents that share one connection to each master. */
export const AGENTS_PER_CONNECTION = 1_000;
const AGENTS_PER_PROCESS = 10_000;
/** For agents with connections of their own. A process has limited file descriptors, and a principal a limited share of a master's. */
export const AGENTS_PER_PRINCIPAL = 2_000;
/** By default V8 lets a heap grow to four times its live data before it collects. */
const SMALL_HEAP = "--heap-growing-percent=60";
const POLL_MS = 50;
/** Without any progress: thousands of streams are opened before the first agent is confirmed. */
const TIMEOUT_MS = 180_000;

export class Simulated {
  readonly count: number;
  readonly pids: number[] = [];
  readonly #latest = new Map<Child<Report>, Report>();
  /** The process of the timed agents. */
  #timed: Child<Report> | undefined;

  private constructor(count: number) {
    this.count = count;
  }

  /**
   * `timed` of the agents, which are evenly spread over the cluster, get one more process, with the gRPC client of real agents. In a
   * crowd, they would wait for the work of thousands of others.
   */
  static async start(cluster: BenchCluster, count: number, options: Partial<SimulationOptions>, timed: number = 0): Promise<Simulated> {
    const hasOwnPrincipals = options.light === true && cluster.identity("agent") !== undefined;
    const perProcess = hasOwnPrincipals ? AGENTS_PER_PRINCIPAL : AGENTS_PER_PROCESS;
    const simulated = new Simulated(count);
    const timedCount = Math.min(timed, count);
    const timedNumbers = Array.from({ length: timedCount }, (_, index) => Math.floor(((index + 0.5) * count) / timedCount));
    const crowd = Array.from({ length: count }, (_, number) => number).filter((number) => !timedNumbers.includes(number));
    for (let i = 0; i * perProcess < crowd.length; i += 1) {
      const identity = cluster.identity(hasOwnPrincipals ? `agent-${i}` : "agent");
      await simulated.#spawn(cluster, crowd.slice(i * perProcess, (i + 1) * perProcess), { name: `sim-${i + 1}`, identity, ...options });
    }
    const timedOptions = { ...options, name: "timed", identity: cluster.identity("agent"), light: false, hasOwnConnections: true };
    if (timedCount > 0) simulated.#timed = await simulated.#spawn(cluster, timedNumbers, timedOptions);
    return simulated;
  }

  async #spawn(cluster: BenchCluster, numbers: readonly number[], options: Partial<SimulationOptions>): Promise<Child<Report>> {
    const settings: SimulationOptions = { masters: cluster.addresses, numbers, count: numbers.length, agentsPerConnection: AGENTS_PER_CONNECTION, ...options };
    const child = await cluster.spawn<Report>("simulated-process", [JSON.stringify(settings)], options.light === true ? [SMALL_HEAP] : []);
    this.pids.push(child.pid);
    child.onMessage((report) => void this.#latest.set(child, report));
    return child;
  }

  /** The processes of all agents that are not timed. */
  get crowdPids(): number[] {
    return this.pids.filter((pid) => pid !== this.#timed?.pid);
  }

  get timedIds(): readonly string[] {
    return (this.#timed && this.#latest.get(this.#timed)?.ids) ?? [];
  }

  /** Whether the counts of every process are newer than this wall-clock time. */
  hasCountedSince(time: number): boolean {
    return this.#latest.values().every(({ at }) => at > time);
  }

  /** The tasks must be those of timed agents. */
  crash(tasks: readonly LongTask[]): void {
    this.#timed?.send({ crash: tasks.map(({ agentId, taskId }) => [agentId, taskId]) });
  }

  /** What all processes said last, summed up; `at` is the latest of their times. */
  get counts(): Counts {
    const sum = (key: keyof Counts): number => this.#latest.values().reduce((total, each) => total + each[key], 0);
    return {
      at: Math.max(0, ...this.#latest.values().map(({ at }) => at)),
      confirmed: sum("confirmed"),
      confirms: sum("confirms"),
      launches: sum("launches"),
      forgotten: sum("forgotten"),
      links: sum("links"),
      running: sum("running"),
      restricted: sum("restricted"),
      handshakeBytes: sum("handshakeBytes"),
      lastConfirmAt: Math.max(0, ...this.#latest.values().map(({ lastConfirmAt }) => lastConfirmAt)),
    };
  }

  /** `shown`: how far it is, for people who watch; `details`: what else an error has to tell when it takes too long. */
  async until(condition: (counts: Counts) => boolean, progress: (text: string) => void, shown: () => string, details = (): string => ""): Promise<void> {
    let deadline = 0;
    let before = "";
    for (let n = 0; !condition(this.counts); n += 1) {
      if (shown() !== before) [before, deadline] = [shown(), performance.now() + TIMEOUT_MS];
      if (performance.now() > deadline) throw new Error(`got no further for ${TIMEOUT_MS / 1_000} s: ${shown()}; agents count ${JSON.stringify(this.counts)}; ${details()}`);
      if (n % 20 === 0) progress(shown());
      await delay(POLL_MS);
    }
  }

  /** Resolves when the leader has confirmed the books of all. */
  async confirmed(progress: (text: string) => void): Promise<void> {
    await this.until(({ confirmed }) => confirmed === this.count, progress, () => `${this.counts.confirmed} of ${this.count} agents confirmed`);
  }
}
