/** Notices that a leader keeps stalling, and names the likely cause (5.10). One outage, however long, counts once. */
import type { RecurringStalls } from "../../wire/gen/mesarch/v1/overview.ts";

/** `RecurringStalls.count` is defined by this time. */
const RECENT_STALLS_MS = 5 * 60_000;
const MIN_COUNT = 5;

/** `etcd`: a transaction was slow. `processor`: the leader did not run, or its calls waited although its transactions were quick. */
export type StallCause = "etcd" | "processor";

export class RecentStalls {
  /** Each stall takes half a second or more, which bounds the list. */
  #stalls: readonly { readonly at: number; readonly cause: StallCause }[] = [];

  add(at: number, cause: StallCause): void {
    this.#stalls = [...this.#since(at), { at, cause }];
  }

  /** Undefined unless they recur. */
  summary(now: number): Pick<RecurringStalls, "count" | "cause"> | undefined {
    const stalls = this.#since(now);
    if (stalls.length < MIN_COUNT) return undefined;
    const byEtcd = stalls.filter(({ cause }) => cause === "etcd").length;
    return { count: stalls.length, cause: 2 * byEtcd > stalls.length ? "etcd" : "processor" };
  }

  #since(now: number): readonly { readonly at: number; readonly cause: StallCause }[] {
    return this.#stalls.filter(({ at }) => now - at < RECENT_STALLS_MS);
  }
}
