/** The claims of a simulated framework: one for each task that it is missing, until that task has had an offer. */
import { type Claim, type Priority, scalarResource } from "../../../src/sdk/index.ts";

const MAX_CLAIMS = 8;
const RENEWAL_MS = 10_000;

export class ClaimList {
  readonly #priority: Priority;
  readonly #record: (id: string, isOpen: boolean) => void;
  #ids: string[] = [];
  #serial: number = 0;
  #renewAt: number = 0;

  constructor(priority: Priority, record: (id: string, isOpen: boolean) => void) {
    this.#priority = priority;
    this.#record = record;
  }

  repeat(): void {
    this.#renewAt = 0;
  }

  /** Returns the claims if they must be sent. `offered` are the ids that an offer has met. */
  update(now: number, missing: number, offered: readonly string[]): Claim[] | undefined {
    const before = this.#ids;
    const ids = before.filter((id) => !offered.includes(id));
    ids.splice(0, ids.length - missing);
    while (ids.length < Math.min(missing, MAX_CLAIMS)) ids.push(`c${++this.#serial}`);
    this.#ids = ids;
    const changed = new Set(before).symmetricDifference(new Set(ids));
    for (const id of changed) this.#record(id, ids.includes(id));
    if (changed.size === 0 && now < this.#renewAt) return undefined;
    this.#renewAt = now + RENEWAL_MS;
    return ids.length === 0 ? [] : [{ ids, priority: this.#priority, resources: [scalarResource("cpus", 0.5), scalarResource("mem", 64)] }];
  }
}
