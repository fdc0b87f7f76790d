/** Connects the routing part of the machine to the API and the ACME issuer. It checks no permissions. */
import type { Clock } from "../../sdk/index.ts";
import { type FeedPage, type FeedRequest, POLL_MS } from "../routing/feed.ts";
import { feedPage } from "./machine/routing/feed-pages.ts";
import { reportIngress } from "./machine/routing/ingresses.ts";
import type { State } from "./machine/state.ts";

export interface MachineAccess {
  readonly clock: Clock;
  /** Runs a function that stores nothing. */
  readonly read: <T>(run: (state: State) => T) => T;
  /** Resolves when the function's effect is stored. */
  readonly command: <T>(run: (state: State) => T, needsSpace?: boolean) => Promise<T>;
}

export class Routing {
  readonly machine: MachineAccess;
  readonly #waiting = new Set<() => void>();

  constructor(machine: MachineAccess) {
    this.machine = machine;
  }

  /** Records the ingress's report, and waits until the table differs from the one that it has, for at most `POLL_MS`. */
  async poll(request: FeedRequest, signal: AbortSignal): Promise<FeedPage> {
    const { received } = request;
    await this.report(request, signal);
    await this.until(({ settings, routing }) => received?.feed !== settings.idPrefix || received.revision !== routing.log.revision, POLL_MS, signal);
    return this.machine.read((state) => feedPage(state, received, request.sharesCertificates));
  }

  /** For a new ingress, it waits until the next term would know it too. An outage of etcd delays the ingress by at most `POLL_MS`. */
  async report(request: FeedRequest, signal: AbortSignal): Promise<void> {
    const isNew = this.machine.read((state) => reportIngress(state, request));
    this.notify();
    if (!isNew) return;
    const stored = new AbortController();
    const endWait = (): void => stored.abort();
    this.machine.command(() => {}).then(endWait, endWait);
    await this.until(() => false, POLL_MS, AbortSignal.any([signal, stored.signal]));
  }

  /** Resolves when the condition holds, the time is over, or the signal fires. */
  async until(condition: (state: State) => boolean, timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = (): void => {
      if (signal.aborted || this.machine.read(condition)) resolve();
    };
    const cancelTimer = this.machine.clock.after(timeoutMs, resolve);
    signal.addEventListener("abort", check);
    this.#waiting.add(check);
    check();
    await promise;
    this.#waiting.delete(check);
    signal.removeEventListener("abort", check);
    cancelTimer();
  }

  /** Call it when the state may have changed. */
  notify(): void {
    for (const check of this.#waiting) check();
  }
}
