/** The origins of the web UI, which are those of the cluster's masters. A framework's API allows them in CORS. */
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { KnownOrigins, originsOf, type Scheme } from "../../core/model/browser/known-origins.ts";
import type { OperatorClient } from "../operator/operator.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export interface MasterOriginsOptions {
  readonly operator: Pick<OperatorClient, "masters">;
  /** Whether the masters use TLS, which is so if the framework has an identity. */
  readonly isSecure: boolean;
  /** For tests. */
  readonly clock?: Clock;
}

/** A master must be known before it dies, because its pages keep its origin. */
const REFRESH_MS = 30_000;
/** An unknown origin may be that of a new master. It causes at most one query in this time, whatever origins are sent. */
const RETRY_MS = 1_000;
const QUERY_TIMEOUT_MS = 2_000;

export class MasterOrigins implements Disposable {
  readonly #options: MasterOriginsOptions;
  readonly #clock: Clock;
  readonly #known = new KnownOrigins();
  readonly #disposed = new AbortController();
  #latest: { readonly at: number; readonly done: Promise<void> };
  #cancel: () => void = () => {};

  constructor(options: MasterOriginsOptions) {
    checkOptions("MasterOrigins", options, keys.MASTER_ORIGINS);
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#latest = this.#refresh();
  }

  async has(origin: string): Promise<boolean> {
    if (this.#known.has(origin, this.#clock.now())) return true;
    if (this.#clock.now() - this.#latest.at >= RETRY_MS && !this.#disposed.signal.aborted) this.#latest = this.#refresh();
    await this.#latest.done;
    return this.#known.has(origin, this.#clock.now());
  }

  [Symbol.dispose](): void {
    this.#cancel();
    this.#disposed.abort();
  }

  #schedule(delayMs: number): void {
    this.#cancel();
    if (!this.#disposed.signal.aborted) this.#cancel = this.#clock.after(delayMs, () => void (this.#latest = this.#refresh()));
  }

  /** Without a master, the known origins stay as they are, and the query is repeated soon. */
  #refresh(): { readonly at: number; readonly done: Promise<void> } {
    const { operator, isSecure } = this.#options;
    const scheme: Scheme = isSecure ? "https" : "http";
    this.#schedule(REFRESH_MS);
    const limits = { signal: this.#disposed.signal, timeoutMs: QUERY_TIMEOUT_MS };
    const done = operator.masters({ allowStale: true, ...limits }).then(
      (masters) => {
        const origins = masters.flatMap(({ httpAddress = "" }) => originsOf(httpAddress, scheme));
        this.#known.update(origins, this.#clock.now());
      },
      () => this.#schedule(RETRY_MS),
    );
    return { at: this.#clock.now(), done };
  }
}
