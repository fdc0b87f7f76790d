import type { FeedPosition } from "../../../../../src/frameworks/routing/feed.ts";
import { feedPage } from "../../../../../src/frameworks/services/features/routes/machine/feed-pages.ts";
import { reportIngress } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import type { SimulatedCluster } from "../../driver.ts";

/** An ingress that reads the feed of a simulated cluster on demand. */
export class TableReader {
  table = { services: {}, certificates: {}, challenges: {} };
  position: FeedPosition | undefined;
  readonly #cluster: SimulatedCluster;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  page() {
    const page = this.#cluster.machine.command(this.#cluster.now, (state) => feedPage(state, this.position));
    if (page.startsSnapshot) this.table = { services: {}, certificates: {}, challenges: {} };
    for (const { kind, key, value } of page.entries) {
      this.table[kind] ??= {};
      if (value === undefined) delete this.table[kind][key];
      else this.table[kind][key] = value;
    }
    this.position = page.position;
    return page;
  }

  read() {
    while (!this.page().isComplete);
    return this.table;
  }

  backends(id: string = "/web") {
    return this.read().services[id].pools[0].backends;
  }

  report(status: object = {}): void {
    const request = { id: "a", host: "192.0.2.1", httpPort: 80, httpsPort: 443, applied: this.position, ...status };
    this.#cluster.command((state) => reportIngress(state, request));
  }
}
