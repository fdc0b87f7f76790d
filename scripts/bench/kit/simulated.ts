/** Thousands of simulated agents beside a cluster, and what they count. */
import { setTimeout as delay } from "node:timers/promises";
import type { Child } from "./child.ts";
import type { LongTask } from "./scale-load.ts";
import type { BenchCluster } from "./cluster.ts";
import type { SimulationOptions } from "../processes/simulated-agents.ts";
import type { Counts } from "../processes/simulated-process.ts";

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
  readonly #children: Child<Counts>[] = [];
  readonly #latest = new Map<number, Counts>();

  private constructor(count: number) {
    this.count = count;
  }

  static async start(cluster: BenchCluster, count: number, options: Partial<SimulationOptions>): Promise<Simulated> {
    const hasOwnConnections = options.light === true && cluster.identity("agent") !== undefined;
    const perProcess = hasOwnConnections ? AGENTS_PER_PRINCIPAL : AGENTS_PER_PROCESS;
    const simulated = new Simulated(count);
    for (let i = 0; i * perProcess < count; i += 1) {
      const settings: SimulationOptions = {
        masters: cluster.addresses,
        first: i * perProcess,
        count: Math.min(perProcess, count - i * perProcess),
        agentsPerConnection: AGENTS_PER_CONNECTION,
        name: `sim-${i + 1}`,
        identity: cluster.identity(hasOwnConnections ? `agent-${i}` : "agent"),
        ...options,
      };
      const child = await cluster.spawn<Counts>("simulated-process", [JSON.stringify(settings)], options.light === true ? [SMALL_HEAP] : []);
      simulated.pids.push(child.pid);
      simulated.#children.push(child);
      child.onMessage((counts) => void simulated.#latest.set(i, counts));
    }
    return simulated;
  }

  /** Whether the counts of every process are newer than this wall-clock time. */
  hasCountedSince(time: number): boolean {
    return this.#latest.values().every(({ at }) => at > time);
  }

  crash(tasks: readonly LongTask[]): void {
    for (const child of this.#children) child.send({ crash: tasks.map(({ agentId, taskId }) => [agentId, taskId]) });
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
