/** Keeps the forecast of the services that the loss of one host would leave without room, and shows it in their views. Nothing is stored. */
import type { Feature } from "../../machine/feature.ts";
import type { Service, State } from "../../machine/state.ts";

const MAX_SHOWN_HOSTS = 3;

export class Forecast {
  /** Instances or agents have changed since the current pass over the hosts began. */
  isOutdated: boolean = true;
  /** This term has examined every host. */
  isComplete: boolean = false;
  readonly #byHost = new Map<string, readonly Service[]>();
  /** The causes, by host. */
  readonly #byService = new WeakMap<Service, Map<string, string>>();

  set(host: string, shortages: ReadonlyMap<Service, string>): void {
    for (const service of this.#byHost.get(host) ?? []) this.#byService.get(service)!.delete(host);
    for (const [service, cause] of shortages) this.#byService.set(service, (this.#byService.get(service) ?? new Map()).set(host, cause));
    if (shortages.size === 0) this.#byHost.delete(host);
    else this.#byHost.set(host, [...shortages.keys()]);
  }

  keepOnly(hosts: ReadonlySet<string>): void {
    for (const host of this.#byHost.keys()) if (!hosts.has(host)) this.set(host, new Map());
  }

  of(service: Service): { readonly host: string; readonly message: string }[] {
    const first = this.#byService.get(service)?.entries().take(MAX_SHOWN_HOSTS) ?? [];
    return Array.from(first, ([host, message]) => ({ host, message })).sort((a, b) => (a.host < b.host ? -1 : 1));
  }
}

function outdate(state: State): void {
  state.of(Forecast).isOutdated = true;
}

export const capacity: Feature = {
  review: outdate,
  serviceDeleted: outdate,
  handle(state, { type }) {
    if (type === "agents") outdate(state);
  },
  view(state, service) {
    const shortages = state.of(Forecast).of(service);
    return shortages.length === 0 ? {} : { shortages };
  },
};
