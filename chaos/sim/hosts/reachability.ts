/** Records which masters can really reach each host. Overlapping faults undo each other, so their own events do not show that. */
import type { SimCluster } from "../cluster.ts";

/** Processes also end and start without a fault. */
const SAMPLE_MS = 250;

export class ReachabilityRecorder {
  readonly #cluster: SimCluster;
  /** The last value of each host, as JSON. */
  readonly #recorded = new Map<string, string>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  start(): void {
    this.sample();
    this.#cluster.time.after(SAMPLE_MS, () => this.start());
  }

  sample(): void {
    const { agents, masters, network, write } = this.#cluster;
    const running = masters.filter(({ process }) => process?.runs).map(({ name }) => name);
    for (const { name: host, process } of agents) {
      const reachedBy = running.filter((master) => network.passes(master, host) && network.passes(host, master));
      const canSend = running.some((master) => network.passes(host, master));
      const value = { host, reachedBy, canSend, isAgentRunning: process?.runs === true };
      const json = JSON.stringify(value);
      if (this.#recorded.get(host) !== json) write({ actor: "nemesis", kind: "observe", op: "hostReachability", value });
      this.#recorded.set(host, json);
    }
  }
}
