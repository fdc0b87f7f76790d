import type { SchedulerSession } from "../scheduler/scheduler.ts";
import type { FrameworkStore } from "./store.ts";

/** The time during which one instance of a framework is the active one. No other instance writes to the store during it. */
export interface Term {
  /** Higher with each term of the store, within one generation. */
  readonly number: number;
  /**
   * The generation of the registry. Store it: if a later term has another one, the registry was restored from a backup, and the
   * store may lack writes that were acknowledged.
   */
  readonly generation: number;
  /** Subscribed with the framework id that the masters keep for the store. Its `events` end or throw when the term ends. */
  readonly session: SchedulerSession;
  readonly store: FrameworkStore;
  /**
   * Returns the milliseconds in which the cluster has had a leader. Setting a host's clock does not change them, so store deadlines in
   * this time. It falls back by the length of an outage when that ends, and with a restore. Undefined under masters up to release 0.6.0.
   */
  readonly clusterClockMs?: () => number | undefined;
  /** Fires when the term has ended, for any reason. The masters then refuse the calls of this term. */
  readonly signal: AbortSignal;
}
