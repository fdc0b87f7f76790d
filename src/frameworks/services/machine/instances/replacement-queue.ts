import type { Service } from "../state.ts";
import type { Instance } from "./instance-state.ts";

/** The instances on silent hosts that are due for a replacement. Owners take turns (round robin), and so do the services of each owner. */
export class ReplacementQueue {
  /** The earliest time for the next batch. */
  nextBatchAt: number = 0;
  readonly #byOwner = new Map<string, Map<Service, Instance[]>>();

  get isEmpty(): boolean {
    return this.#byOwner.size === 0;
  }

  /** Replaces the service's entries. A service that is already queued keeps its turn. */
  set(service: Service, instances: Instance[]): void {
    const { principal } = service.record.owner;
    const services = this.#byOwner.get(principal) ?? new Map<Service, Instance[]>();
    if (instances.length > 0) services.set(service, instances);
    else services.delete(service);
    if (services.size > 0) this.#byOwner.set(principal, services);
    else this.#byOwner.delete(principal);
  }

  /** The queue must not be empty. */
  take(): Instance {
    const [principal, services] = this.#byOwner.entries().next().value!;
    const [service, instances] = services.entries().next().value!;
    const instance = instances.shift()!;
    services.delete(service);
    this.#byOwner.delete(principal);
    if (instances.length > 0) services.set(service, instances);
    if (services.size > 0) this.#byOwner.set(principal, services);
    return instance;
  }
}
