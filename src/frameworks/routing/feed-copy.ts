/** Assembles the pages of a feed into tables. */
import { shareCertificates } from "./certificate-ids.ts";
import { type FeedEntry, type FeedPage, LINEAGE_LENGTH } from "./feed.ts";
import type { Certificate, RoutingTable } from "./table.ts";
import { fromWire } from "./wire-form.ts";

/** The table with the facts by which an ingress handles a restore of etcd; see `FeedEntry`. */
export interface ReceivedTable extends RoutingTable {
  readonly lineage: string;
  readonly frameworkId: string | undefined;
  readonly traceKey?: string | undefined;
  readonly survivors: ReadonlyMap<string, readonly string[]>;
  readonly acceptedLineages: ReadonlyMap<string, true>;
}

type Entries = Record<FeedEntry["kind"], Map<string, unknown>>;

export class FeedCopy {
  #entries: Entries = copyOf(undefined);
  #lineage: string = "";
  #frameworkId: string | undefined;
  #traceKey: string | undefined;

  add({ startsSnapshot, entries, position, frameworkId, traceKey }: FeedPage): void {
    this.#traceKey = traceKey;
    this.#frameworkId = frameworkId;
    if (startsSnapshot) this.#entries = copyOf(undefined);
    this.#lineage = position.feed.slice(0, LINEAGE_LENGTH);
    for (const entry of entries) {
      const { kind, key } = entry;
      const value = kind === "certificates" && entry.sameAs !== undefined ? this.#entries.certificates.get(entry.sameAs) : entry.value;
      // A newer framework may send other kinds.
      if (!Object.hasOwn(this.#entries, kind)) continue;
      if (value === undefined) this.#entries[kind].delete(key);
      else this.#entries[kind].set(key, kind === "services" ? fromWire(entry.value!) : value);
    }
  }

  /** Call it after a complete page. Later pages do not change the result. */
  table(): ReceivedTable {
    shareCertificates(this.#entries.certificates as Map<string, Certificate>);
    return { ...copyOf(this.#entries), lineage: this.#lineage, frameworkId: this.#frameworkId, traceKey: this.#traceKey } as ReceivedTable;
  }
}

function copyOf(entries: Entries | undefined): Entries {
  return {
    services: new Map(entries?.services),
    certificates: new Map(entries?.certificates),
    challenges: new Map(entries?.challenges),
    survivors: new Map(entries?.survivors),
    acceptedLineages: new Map(entries?.acceptedLineages),
  };
}
