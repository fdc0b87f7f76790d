/**
 * Keeps the address of a framework current while calls use it. An instance that hangs, or is cut off from the masters, keeps its
 * connections open, so only the masters can report its replacement.
 *
 * The leader holds a lookup until the address changes (18.12). Other masters, and leaders up to 0.7.0, answer immediately, and are
 * then asked once a second.
 */
import { delay, onAbort, withDeadline } from "../../util/async/abort.ts";
import { backgroundClock as clock } from "../../util/async/clock.ts";
import type { FrameworkAddress } from "../../wire/gen/mesarch/v1/operator.ts";
import type { OperatorClient } from "../operator/operator.ts";

/** The least time between the starts of two lookups. An address counts as current for as long. */
const LOOKUP_MS = 1_000;
/** The watch outlasts the last call by this time, so that consecutive long polls share it. */
const LINGER_MS = 250;

export class AddressWatch {
  readonly #operator: Pick<OperatorClient, "findFramework">;
  readonly #name: string;
  /** One for each call in progress. */
  readonly #listeners = new Set<(found: FrameworkAddress) => void>();
  #address: FrameworkAddress | undefined;
  #lookedUpAt = 0;
  #watching: AbortController | undefined;

  constructor(operator: Pick<OperatorClient, "findFramework">, name: string) {
    this.#operator = operator;
    this.#name = name;
  }

  /** Waits only if no address is known. An old one is refreshed in the background. */
  async current(signal: AbortSignal): Promise<FrameworkAddress> {
    const now = clock.now();
    if (this.#address !== undefined && (this.#watching !== undefined || now - this.#lookedUpAt < LOOKUP_MS)) return this.#address;
    this.#lookedUpAt = now;
    if (this.#address === undefined) return this.#receive(await this.#operator.findFramework(this.#name, { allowStale: true, signal }));
    void this.#refresh();
    return this.#address;
  }

  forget(): void {
    this.#address = undefined;
  }

  /** Calls back if the framework moves away from `url` before the signal fires. A call that ends within a second starts no lookup. */
  onTakeover(url: string, signal: AbortSignal, callback: () => void): void {
    const listener = (found: FrameworkAddress): void => {
      if (found.url !== url && this.#listeners.delete(listener)) callback();
    };
    this.#listeners.add(listener);
    const cancel = this.#watching === undefined ? clock.after(LOOKUP_MS, () => void this.#watch()) : undefined;
    onAbort(signal, () => {
      cancel?.();
      this.#listeners.delete(listener);
      if (this.#watching !== undefined && this.#listeners.size === 0) clock.after(LINGER_MS, () => this.#stopIfUnused());
    });
  }

  #stopIfUnused(): void {
    if (this.#listeners.size > 0) return;
    this.#watching?.abort();
    this.#watching = undefined;
  }

  async #watch(): Promise<void> {
    if (this.#watching !== undefined || this.#listeners.size === 0) return;
    const { signal } = (this.#watching = new AbortController());
    while (!signal.aborted) {
      const nextAt = clock.now() + LOOKUP_MS;
      await this.#update(signal, this.#address);
      if (clock.now() < nextAt) await delay(nextAt - clock.now(), signal, clock).catch(() => {});
    }
  }

  async #refresh(): Promise<void> {
    using deadline = withDeadline(undefined, LOOKUP_MS, clock);
    await this.#update(deadline.signal);
  }

  /** Never rejects. */
  async #update(signal: AbortSignal, waitsWhile?: FrameworkAddress): Promise<void> {
    const before = this.#address?.url;
    const found = await this.#operator.findFramework(this.#name, { allowStale: true, waitsWhile, signal }).catch(() => undefined);
    // Another lookup may have overtaken this one.
    const isOutdated = found?.url === before && this.#address?.url !== before;
    if (found !== undefined && !isOutdated) this.#receive(found);
  }

  #receive(found: FrameworkAddress): FrameworkAddress {
    this.#address = found;
    this.#lookedUpAt = clock.now();
    for (const listener of this.#listeners) listener(found);
    return found;
  }
}
