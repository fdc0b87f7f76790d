/** Notifies live queries of changes in the cluster. */
import type { ChangeKind } from "../../core/model/browser/browser-api.ts";

export type { ChangeKind };

type Listener = (kinds: readonly ChangeKind[] | "all") => void;

const listeners = new Set<Listener>();

/** Returns a function that removes the listener. */
export function onChange(listener: Listener): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export function reportChanges(kinds: readonly ChangeKind[] | "all"): void {
  for (const listener of listeners) listener(kinds);
}

/** Loads every live query again, as after an action or a failover. */
export function refreshAll(): void {
  reportChanges("all");
}

let pauses = 0;

/** Keeps live queries from replacing their data. Returns a function that resumes them. */
export function pauseUpdates(): () => void {
  pauses++;
  return () => {
    pauses--;
    refreshAll();
  };
}

export function areUpdatesPaused(): boolean {
  return pauses > 0;
}
