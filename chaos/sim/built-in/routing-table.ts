/** A copy of the routing table that is kept up to date by the feed's changes, as in an ingress. It never delays a kill. */
import type { FeedPosition } from "../../../src/frameworks/routing/feed.ts";
import type { RoutedService } from "../../../src/frameworks/routing/table.ts";
import { feedPage } from "../../../src/frameworks/services/features/routes/machine/feed-pages.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";

export class RoutingTableCopy {
  readonly #differences = new Set<string>();
  readonly #withoutAddress = new Set<string>();
  readonly #services = new Map<string, RoutedService | undefined>();
  #position: FeedPosition | undefined;

  /** Every difference that was seen between the copy and discovery, and the services that still lack an instance's address. */
  get errors(): string[] {
    return [...this.#differences, ...Array.from(this.#withoutAddress, (id) => `${id} has a ready instance without an address`)];
  }

  compare(services: Services, id: string): void {
    this.#update(services);
    const { queries } = services;
    const view = queries.service(id);
    const isRouted = view?.app.routes !== undefined && view.status !== "removing";
    const orphans = queries.orphans(id).filter(({ isReady }) => isReady);
    const ready = isRouted ? [...queries.readyInstances(id)!, ...orphans] : [];
    // Simulated agents advertise names. So after a restore, an address is unknown until its agent can store another update.
    const located = ready.filter(({ addresses }) => addresses.length > 0);
    if (located.length < ready.length) this.#withoutAddress.add(id);
    else this.#withoutAddress.delete(id);
    const expected = isRouted ? located.map(({ ports }) => ports[0]?.hostPort) : undefined;
    const actual = this.#services.get(id)?.pools[0]?.backends.map(({ port }) => port);
    if (actual?.join() !== expected?.join()) this.#differences.add(`${id} was routed to the ports ${actual?.join()} instead of ${expected?.join()}`);
  }

  #update({ machine }: Services): void {
    for (;;) {
      const page = machine.read((state) => feedPage(state, this.#position));
      if (page.startsSnapshot) this.#services.clear();
      for (const { kind, key, value } of page.entries) if (kind === "services") this.#services.set(key, value);
      this.#position = page.position;
      if (page.isComplete) return;
    }
  }
}
