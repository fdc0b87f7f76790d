/**
 * Stores the incidents and the outbox. Both are JSON and encrypted, because messages quote tasks. Earlier releases ignore these keys.
 *
 *     alerts/incidents   the incidents, and the budgets of the rate limit
 *     alerts/outbox      Outbox
 */
import { entryBytes } from "../../../../../core/model/bounds/store-limits.ts";
import type { FrameworkStore } from "../../../../../sdk/index.ts";
import { type Budgets, FULL_BUDGETS } from "./announce.ts";
import type { Incident, Incidents } from "./incident.ts";
import { EMPTY_OUTBOX, type Outbox } from "./outbox.ts";

export interface AlertState {
  readonly incidents: Incidents;
  readonly budgets: Budgets;
  readonly outbox: Outbox;
}

export type TermStore = Pick<FrameworkStore, "usage" | "entries" | "write">;

export const NO_ALERTS: AlertState = { incidents: new Map(), budgets: FULL_BUDGETS, outbox: EMPTY_OUTBOX };

const INCIDENTS_KEY = "alerts/incidents";
const OUTBOX_KEY = "alerts/outbox";
/** The rest is left to the machine, whose term ends if a write does not fit. */
const USABLE_SHARE_OF_STORE = 0.9;

export class AlertStore {
  readonly #store: TermStore;
  /** The stored values, by key. */
  readonly #stored = new Map<string, Buffer>();

  constructor(store: TermStore) {
    this.#store = store;
  }

  async load(): Promise<AlertState> {
    for await (const { key, value } of this.#store.entries("alerts/")) this.#stored.set(key, Buffer.from(value));
    const parse = <T>(key: string): T | undefined => JSON.parse(this.#stored.get(key)?.toString() ?? "null") ?? undefined;
    const { incidents = [], budgets = FULL_BUDGETS } = parse<{ incidents: Incident[]; budgets: Budgets }>(INCIDENTS_KEY) ?? {};
    return { incidents: new Map(incidents.map((each) => [each.key, each])), budgets, outbox: parse<Outbox>(OUTBOX_KEY) ?? EMPTY_OUTBOX };
  }

  /**
   * Stores what has changed in one write. Resolves with false if there is no room for it. Only one call may be in progress.
   *
   * @param mayGrow false while etcd is nearly full. A write that adds bytes would then wait, and block the writes that free space.
   */
  async save({ incidents, budgets, outbox }: AlertState, mayGrow: boolean): Promise<boolean> {
    const encode = (record: object): Buffer | undefined => (outbox.channels.length === 0 ? undefined : Buffer.from(JSON.stringify(record)));
    const values = [
      { key: INCIDENTS_KEY, value: encode({ incidents: [...incidents.values()], budgets }) },
      { key: OUTBOX_KEY, value: encode(outbox) },
    ];
    const changes = values.filter(({ key, value }) => (value === undefined ? this.#stored.has(key) : this.#stored.get(key)?.equals(value) !== true));
    if (changes.length === 0) return true;
    const growth = changes.reduce((sum, { key, value }) => sum + entryBytes(key, value) - entryBytes(key, this.#stored.get(key)), 0);
    const { bytes, maxBytes } = this.#store.usage;
    if (growth > 0 && (!mayGrow || bytes + growth > maxBytes * USABLE_SHARE_OF_STORE)) return false;
    await this.#store.write(changes.map(({ key, value }) => ({ key, value: value ?? null, secret: value !== undefined })));
    for (const { key, value } of changes) {
      if (value === undefined) this.#stored.delete(key);
      else this.#stored.set(key, value);
    }
    return true;
  }
}
