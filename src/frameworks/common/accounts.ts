import { storeLimits } from "../../sdk/index.ts";

type Amounts<Kind extends string> = Readonly<Record<Kind, number>>;

/** Counts amounts of several kinds for each owner, and in total. An owner that has nothing takes no memory. */
export class Accounts<Kind extends string> {
  readonly #zero: Amounts<Kind>;
  readonly #byOwner: Map<string, Amounts<Kind>> = new Map();
  #total: Amounts<Kind>;

  constructor(zero: Amounts<Kind>) {
    this.#zero = zero;
    this.#total = zero;
  }

  get total(): Amounts<Kind> {
    return this.#total;
  }

  get byOwner(): ReadonlyMap<string, Amounts<Kind>> {
    return this.#byOwner;
  }

  of(principal: string): Amounts<Kind> {
    return this.#byOwner.get(principal) ?? this.#zero;
  }

  add(principal: string, change: Partial<Amounts<Kind>>): void {
    const owned = sum(this.of(principal), change);
    if (Object.values(owned).every((amount) => amount === 0)) this.#byOwner.delete(principal);
    else this.#byOwner.set(principal, owned);
    this.#total = sum(this.#total, change);
  }
}

/** The size of a record as the store counts it. */
export function recordBytes(key: string, valueBytes: number): number {
  return storeLimits.entryOverheadBytes + key.length + valueBytes;
}

function sum<Kind extends string>(base: Amounts<Kind>, change: Partial<Amounts<Kind>>): Amounts<Kind> {
  const result: Record<Kind, number> = { ...base };
  for (const kind of Object.keys(base) as Kind[]) result[kind] += change[kind] ?? 0;
  return result;
}
