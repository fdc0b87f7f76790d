/** Follows the masters' list of the hosts that may use DNS, and reports the cluster's hosts that may have no agent (19.6). */
import { isSource, MAX_REPORTED_HOSTS } from "../../../../../core/model/network/host-access.ts";
import { hostOf, isLoopback } from "../../../../../core/model/network/host-port.ts";
import type { Clock, HostAccessView, OperatorClient } from "../../../../../sdk/index.ts";
import { SourceResolver } from "../../../../../util/net/source-resolver.ts";

export interface HostAccessDeps {
  readonly operator: Pick<OperatorClient, "hostAccess" | "masters" | "reportClusterHosts">;
  readonly clock: Clock;
  /** The hosts of this instance and of the ingresses that it knows. */
  readonly knownHosts: () => readonly string[];
  readonly setSources: (sources: readonly string[] | "all") => void;
  readonly onError: (error: unknown) => void;
}

/** The least time between the starts of two queries. The leader holds one until the list changes (18.12). */
const POLL_MS = 2_000;
const MASTERS_MS = 60_000;
/** The masters drop a host that has not been reported for a day. */
const REPORT_MS = 3_600_000;

/** Every instance runs one. While no master answers, the last list stays in effect. */
export class HostAccessFollower implements Disposable {
  readonly #deps: HostAccessDeps;
  readonly #resolver: SourceResolver;
  readonly #stop = new AbortController();
  #cancel = (): void => {};
  #view: HostAccessView | undefined;
  #resolveAt: number = Infinity;
  #masters = { hosts: [] as readonly string[], dueAt: -Infinity };
  #reported = { hosts: new Set<string>(), dueAt: -Infinity };
  #hasFailed = false;

  constructor(deps: HostAccessDeps) {
    this.#deps = deps;
    this.#resolver = new SourceResolver(deps.clock);
    void this.#poll();
  }

  [Symbol.dispose](): void {
    this.#stop.abort();
    this.#cancel();
  }

  async #poll(): Promise<void> {
    const { clock } = this.#deps;
    const nextAt = clock.now() + POLL_MS;
    // A new ingress must not wait for a query that is being held.
    const reportMeanwhile = (): void => void this.#reportHosts().catch((error: unknown) => this.#noteFailure(error));
    if (this.#view !== undefined) this.#cancel = clock.after(POLL_MS, reportMeanwhile);
    try {
      await this.#readSources().finally(this.#cancel);
      await this.#reportHosts();
      this.#hasFailed = false;
    } catch (error) {
      this.#noteFailure(error);
    }
    if (!this.#stop.signal.aborted) this.#cancel = clock.after(nextAt - clock.now(), () => void this.#poll());
  }

  #noteFailure(error: unknown): void {
    if (!this.#hasFailed && !this.#stop.signal.aborted) this.#deps.onError(error);
    this.#hasFailed = true;
  }

  async #readSources(): Promise<void> {
    const { operator, clock, setSources } = this.#deps;
    const known = this.#view;
    const since = known === undefined ? { allowStale: true } : { allowStale: false, knownDigest: known.digest, waitsForChange: true };
    const view = await operator.hostAccess({ ...since, signal: this.#stop.signal });
    if (view.sources === undefined && clock.now() < this.#resolveAt) return;
    const sources = view.sources ?? known?.sources ?? "";
    const { ipv4, ipv6, refreshMs = Infinity } = await this.#resolver.resolve(sources);
    this.#view = { ...view, sources };
    this.#resolveAt = clock.now() + refreshMs;
    setSources(view.isRestricted ? [...ipv4, ...ipv6] : "all");
  }

  async #reportHosts(): Promise<void> {
    const { operator, clock, knownHosts } = this.#deps;
    const options = { signal: this.#stop.signal };
    if (clock.now() >= this.#masters.dueAt) {
      const masters = await operator.masters(options);
      this.#masters = { hosts: masters.map(({ address }) => address), dueAt: clock.now() + MASTERS_MS };
    }
    const remote = [...this.#masters.hosts, ...knownHosts()].map(hostOf).filter((host) => isSource(host) && !isLoopback(host));
    const hosts = new Set(remote.slice(0, MAX_REPORTED_HOSTS));
    if (hosts.size === 0 || (hosts.isSubsetOf(this.#reported.hosts) && clock.now() < this.#reported.dueAt)) return;
    // A report that fails is repeated after a minute, because each attempt is written to the audit log.
    this.#reported = { hosts, dueAt: clock.now() + MASTERS_MS };
    await operator.reportClusterHosts([...hosts], options);
    this.#reported.dueAt = clock.now() + REPORT_MS;
  }
}
