/**
 * Finds the task and the host behind an address, and the lost hosts of a service. A request can outlast the table by which it was routed,
 * so the directory also remembers what has left the table.
 */
import { hostPort } from "../../core/model/network/host-port.ts";
import type { Backend, LostHost, RoutedService, RoutingTable } from "../../frameworks/routing/table.ts";
import { memoized } from "../../util/base/memoized.ts";

/** For each of the two kinds. The oldest entries are forgotten first. */
const MAX_REMEMBERED = 10_000;

const backendsOf = memoized(
  ({ pools }: RoutedService) => new Map(pools.flatMap(({ backends }) => backends.map((each) => [hostPort(each.address, each.port), each] as const))),
);

export class InstanceDirectory {
  #services: RoutingTable["services"] = new Map();
  /** By service id and address. */
  readonly #formerBackends = new Map<string, Backend>();
  /** By service id: its lost hosts before their last change, and the time of that change. */
  readonly #formerLosses = new Map<string, { readonly hosts: readonly LostHost[]; readonly until: number }>();

  /** Times are Unix milliseconds. */
  update({ services }: RoutingTable, now: number): void {
    if (services === this.#services) return;
    for (const [id, before] of this.#services) {
      const after = services.get(id);
      if (after === before) continue;
      for (const [address, backend] of backendsOf(before)) {
        if (after === undefined || !backendsOf(after).has(address)) remember(this.#formerBackends, `${id} ${address}`, backend);
      }
      const { lostHosts = [] } = before;
      const remaining = new Set(after?.lostHosts?.map(({ host }) => host));
      if (lostHosts.some(({ host }) => !remaining.has(host))) remember(this.#formerLosses, id, { hosts: lostHosts, until: now });
    }
    this.#services = services;
  }

  /** Returns undefined for a service that is not in the table. */
  owner(serviceId: string | undefined): string | undefined {
    const service = serviceId === undefined ? undefined : this.#services.get(serviceId);
    return service && (service.owner ?? "");
  }

  backend(serviceId: string, address: string): Backend | undefined {
    const service = this.#services.get(serviceId);
    return (service && backendsOf(service).get(address)) ?? this.#formerBackends.get(`${serviceId} ${address}`);
  }

  /** The hosts of which the service has lacked an instance at some time after `since`. */
  lostHosts(serviceId: string, since: number): LostHost[] {
    const former = this.#formerLosses.get(serviceId);
    const all = [...(former !== undefined && former.until >= since ? former.hosts : []), ...(this.#services.get(serviceId)?.lostHosts ?? [])];
    return [...new Map(all.map((each) => [each.host, each])).values()];
  }
}

function remember<T>(entries: Map<string, T>, key: string, value: T): void {
  entries.delete(key);
  if (entries.set(key, value).size > MAX_REMEMBERED) entries.delete(entries.keys().next().value!);
}
