/** A network namespace that joins the cluster network as a container does, so that `mesarch doctor` can test the paths of containers. */
import type { JoinedNetworks, Networks } from "../../../core/interfaces/networks.ts";
import { CLUSTER_NETWORK, type ProbeResult } from "../../../core/model/network/cluster-network.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { reachedFrom } from "./paths.ts";

export interface NetworkProbeOptions {
  readonly networks: Networks;
  /** Resolves with undefined if this agent provides no names of services. */
  readonly resolves: (joined: JoinedNetworks) => Promise<boolean | undefined>;
  /** Whether the address is in another agent's subnet. */
  readonly isPeer: (address: string) => boolean;
  readonly clock: Clock;
}

/** An agent that starts releases the networks of all unknown runs, and so of this one. */
export const PROBE_RUN_ID = "network-probe";
/** Other agents test their paths to the probe during this time. */
const KEEP_MS = 60_000;

export class NetworkProbe implements AsyncDisposable {
  readonly #options: NetworkProbeOptions;
  readonly #queue = new KeyedQueue();
  #test: { readonly key: string; readonly result: Promise<ProbeResult> } | undefined;
  #cancelLeave: (() => void) | undefined;

  constructor(options: NetworkProbeOptions) {
    this.#options = options;
  }

  /** Without `targets`, it only joins. Returns undefined while a different test is in progress; equal tests share one result. */
  test(targets: readonly string[] | undefined): Promise<ProbeResult> | undefined {
    const key = String(targets);
    this.#test ??= { key, result: this.#queue.run("", () => this.#run(targets)).finally(() => (this.#test = undefined)) };
    return this.#test.key === key ? this.#test.result : undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#queue.run("", async () => {
      if (this.#cancelLeave === undefined) return;
      this.#cancelLeave();
      this.#cancelLeave = undefined;
      // The next agent process repeats a failed attempt.
      await this.#options.networks.leave(PROBE_RUN_ID).catch(() => {});
    });
  }

  async #run(targets: readonly string[] | undefined): Promise<ProbeResult> {
    const { networks, resolves, isPeer, clock } = this.#options;
    this.#cancelLeave?.();
    this.#cancelLeave = clock.after(KEEP_MS, () => void this[Symbol.asyncDispose]());
    const joined = await networks.join(PROBE_RUN_ID, [{ name: CLUSTER_NETWORK, ports: [] }]);
    const address = joined.networks[0]!.addresses[0]!;
    if (targets === undefined) return { address };
    const [reached, resolvesNames] = await Promise.all([reachedFrom(joined.namespace, targets.filter(isPeer)), resolves(joined)]);
    return { address, reached, ...(resolvesNames !== undefined && { resolvesNames }) };
  }
}
