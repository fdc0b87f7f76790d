/** Thousands of simulated agents beside a cluster, and what they count. */
import { setTimeout as delay } from "node:timers/promises";
import type { BenchCluster } from "./cluster.ts";
import type { SimulationOptions } from "../processes/simulated-agents.ts";
import type { Counts } from "../processes/simulated-process.ts";

/** Agents that share one connection to each master. */
export const AGENTS_PER_CONNECTION = 1_000;
const AGENTS_PER_PROCESS = 10_000;
/** By default V8 lets a heap grow to four times its live data before it collects. */
const SMALL_HEAP = "--heap-growing-percent=60";
const POLL_MS = 50;
/** Without any progress: thousands of streams are opened before the first agent is confirmed. */
const TIMEOUT_MS = 180_000;

export class Simulated {
  readonly count: number;
  readonly pids: number[] = [];
  #latest: Counts[];

  private constructor(count: number, processes: number) {
    this.count = count;
    this.#latest = Array.from({ length: processes }, () => ({ at: 0, confirmed: 0, confirms: 0, launches: 0, forgotten: 0, links: 0, running: 0, lastConfirmAt: 0 }));
  }

  static async start(cluster: BenchCluster, count: number, options: Partial<SimulationOptions>): Promise<Simulated> {
    const processes = Math.ceil(count / AGENTS_PER_PROCESS);
    const simulated = new Simulated(count, processes);
    for (let i = 0; i < processes; i += 1) {
      const settings: SimulationOptions = {
        masters: cluster.addresses,
        count: Math.min(AGENTS_PER_PROCESS, count - i * AGENTS_PER_PROCESS),
        agentsPerConnection: AGENTS_PER_CONNECTION,
        name: `sim-${i + 1}`,
        identity: cluster.identity("agent"),
        ...options,
      };
      const child = await cluster.spawn<Counts>("simulated-process", [JSON.stringify(settings)], options.light === true ? [SMALL_HEAP] : []);
      simulated.pids.push(child.pid);
      child.onMessage((counts) => void (simulated.#latest[i] = counts));
    }
    return simulated;
  }

  /** What all processes said last, summed up; `at` is the latest of their times. */
  get counts(): Counts {
    const sum = (key: keyof Counts): number => this.#latest.reduce((total, each) => total + each[key], 0);
    return {
      at: Math.max(...this.#latest.map(({ at }) => at)),
      confirmed: sum("confirmed"),
      confirms: sum("confirms"),
      launches: sum("launches"),
      forgotten: sum("forgotten"),
      links: sum("links"),
      running: sum("running"),
      lastConfirmAt: Math.max(...this.#latest.map(({ lastConfirmAt }) => lastConfirmAt)),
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
