/** Finds the TCP and UDP ports of the host on which runs listen beyond loopback. */
import type { PortRange } from "../../../core/model/network/private-ports.ts";
import { MAX_DECLARED_PORTS } from "../../../core/model/network/public-ports.ts";
import { Listeners } from "./listeners.ts";

export class ReachablePorts {
  #runIds: ReadonlySet<string> = new Set();
  #listeners = newListeners();

  /** Returns the lowest ports of each run, by run id. */
  async of(runIds: readonly string[], processesIn: (runId: string) => readonly number[]): Promise<Map<string, Required<PortRange>[]>> {
    const found = new Map<string, Required<PortRange>[]>();
    if (runIds.length === 0) return found;
    // The owners of sockets are cached, and were searched only among the runs of the earlier calls.
    if (runIds.some((runId) => !this.#runIds.has(runId))) this.#listeners = newListeners();
    const wanted = (this.#runIds = new Set(runIds));
    for (const [protocol, listeners] of this.#listeners) {
      for (const [runId, ports] of await listeners.of(runIds, processesIn, () => true)) {
        const ranges = ports.slice(0, MAX_DECLARED_PORTS / 2).map((port) => ({ begin: port, end: port, protocol }));
        if (wanted.has(runId)) found.set(runId, [...(found.get(runId) ?? []), ...ranges]);
      }
    }
    return found;
  }
}

function newListeners(): ReadonlyMap<"tcp" | "udp", Listeners> {
  return new Map((["tcp", "udp"] as const).map((protocol) => [protocol, new Listeners(protocol)]));
}
