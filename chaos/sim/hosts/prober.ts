/**
 * TCP connection attempts over the simulated network. The kernel answers, so a frozen agent accepts and a stopped one refuses.
 *
 * A host without power or link does not answer. Masters probe hosts in the plans of this folder, in all seeds with services and cron, and
 * in even-numbered seeds from 256 on. Of the invariants I49 to I56, only I50 is checked outside the plans of this folder.
 */
import type { ConnectOutcome, HostProber } from "../../../src/core/interfaces/host-prober.ts";
import { onAbort } from "../../../src/util/async/abort.ts";
import type { Network } from "../world/network.ts";
import type { SimProcess } from "../world/virtual-time.ts";

/** A lost SYN is sent again after this time. */
const RETRANSMIT_MS = 1_000;

export class SimHostProber implements HostProber {
  readonly #network: Network;
  readonly #process: SimProcess;

  constructor(network: Network, process: SimProcess) {
    this.#network = network;
    this.#process = process;
  }

  connect(address: string, timeoutMs: number, signal: AbortSignal): Promise<ConnectOutcome> {
    if (signal.aborted) return Promise.resolve("unknown");
    const { promise, resolve } = Promise.withResolvers<ConnectOutcome>();
    const stopListening = onAbort(signal, () => resolve("unknown"));
    void this.#attempt(address, timeoutMs).then(resolve);
    return promise.finally(stopListening);
  }

  async #attempt(address: string, timeoutMs: number): Promise<ConnectOutcome> {
    for (let remainingMs = timeoutMs; remainingMs > 0; remainingMs -= RETRANSMIT_MS) {
      const outcome = await this.#network.probe(this.#process, address, Math.min(remainingMs, RETRANSMIT_MS));
      if (outcome !== "silent") return outcome;
    }
    return "unanswered";
  }
}
