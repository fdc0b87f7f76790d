/** Reloading a host's firewall flushes its tables, and with them the rules of running containers. This finds and restores them. */
import { nextTick } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { ChangeMonitor, IsUnchanged } from "./change-monitor.ts";
import { expectedRules, presentRules } from "./firewall-rules.ts";
import type { Attachment } from "./plugins.ts";

const INTERVAL_MS = 5_000;
/** The longest backoff for rules that a repair does not bring back, in polls: ten minutes. */
const MAX_SKIPPED_POLLS = 120;

export interface FirewallEvents {
  /** The number of runs that have regained rules. */
  readonly restored: number;
  /** The first error, if some rules could not be restored. */
  readonly error?: unknown;
}

interface WatchedRun {
  readonly expected: readonly string[];
  /** Set if the last listing had all its rules. */
  isIntact?: IsUnchanged | undefined;
  /** The rules that were still missing after the last repair: it failed, or the plugin keeps its rules elsewhere, as with firewalld. */
  backoff?: { readonly missing: string; readonly polls: number; remaining: number } | undefined;
}

export class FirewallRepair {
  readonly #restore: (runId: string) => Promise<void>;
  readonly #runs = new Map<string, WatchedRun>();

  constructor(restore: (runId: string) => Promise<void>) {
    this.#restore = restore;
  }

  watch(runId: string, attachments: readonly Attachment[]): void {
    const expected = attachments.flatMap((attachment) => expectedRules(runId, attachment));
    if (expected.length > 0) this.#runs.set(runId, { expected });
  }

  forget(runId: string): void {
    this.#runs.delete(runId);
  }

  /** Starts no process while no run has rules, or the monitor has seen no change. Rejects if the rules cannot be listed, and with the signal's reason. */
  async repair(signal?: AbortSignal, monitor?: ChangeMonitor): Promise<FirewallEvents> {
    // A run that joins during the listing may be missing from it.
    const runs = [...this.#runs];
    // Runs share the result of one listing, and asking whether it holds reads files.
    const checks = new Set(runs.map(([, run]) => run.isIntact));
    if (checks.values().every((isIntact) => isIntact?.() === true)) return { restored: 0 };
    const expected = runs.flatMap(([, run]) => run.expected);
    const isUnchanged = monitor?.beginCheck();
    const before = await presentRules(expected);
    for (const [, run] of runs) run.isIntact = missingFrom(before, run) === "" ? isUnchanged : undefined;
    const damaged = runs.filter(([runId, run]) => this.#runs.has(runId) && isDue(run, missingFrom(before, run)));
    if (damaged.length === 0) return { restored: 0 };
    const errors: unknown[] = [];
    // One at a time: plugins that run concurrently duplicate the rules that they share.
    for (const [runId] of damaged) {
      signal?.throwIfAborted();
      await this.#restore(runId).catch((error: unknown) => errors.push(error));
    }
    const after = await presentRules(expected);
    for (const [, run] of damaged) {
      const missing = missingFrom(after, run);
      const polls = Math.min(2 * (run.backoff?.polls ?? 0) || 1, MAX_SKIPPED_POLLS);
      run.backoff = missing === "" ? undefined : { missing, polls, remaining: polls };
    }
    const restored = damaged.filter(([, run]) => run.expected.some((rule) => after.has(rule) && !before.has(rule))).length;
    return { restored, ...(errors.length > 0 && { error: errors[0] }) };
  }
}

function missingFrom(present: ReadonlySet<string>, { expected }: WatchedRun): string {
  return expected.filter((rule) => !present.has(rule)).join("\n");
}

/** Advances the run's backoff by one poll. The loss of further rules ends it. */
function isDue(run: WatchedRun, missing: string): boolean {
  if (run.backoff?.missing !== missing) run.backoff = undefined;
  if (run.backoff === undefined) return missing !== "";
  run.backoff.remaining -= 1;
  return run.backoff.remaining < 0;
}

export interface FirewallWatchOptions {
  readonly repair: (signal: AbortSignal) => Promise<FirewallEvents>;
  readonly clock: Clock;
  readonly onRestored: (runs: number) => void;
  /** Called once for consecutive polls that fail. */
  readonly onError: (error: unknown) => void;
}

/** Polls until the signal fires. */
export async function watchFirewall({ repair, clock, onRestored, onError }: FirewallWatchOptions, signal: AbortSignal): Promise<never> {
  for (let hasFailed = false; ;) {
    await nextTick(INTERVAL_MS, signal, clock);
    const { restored, error } = await repair(signal).catch((cause: unknown) => ({ restored: 0, error: cause }));
    signal.throwIfAborted();
    if (restored > 0) onRestored(restored);
    if (error !== undefined && !hasFailed) onError(error);
    hasFailed = error !== undefined;
  }
}
