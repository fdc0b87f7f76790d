/** Counts the consecutive failures of a master's chores, and lists those that keep failing (13.3). */
import type { Chore } from "../../core/model/problems/chores.ts";
import type { FailingChore } from "../../wire/gen/mesarch/v1/overview.ts";

/** A single failure is usually a restart of an etcd member. */
const LISTED_FAILURES = 2;
/** The text is part of every heartbeat between masters. */
const MAX_CAUSE_LENGTH = 300;

export class ChoreFailures {
  readonly #master: string;
  readonly #failures = new Map<Chore, { readonly count: number; readonly report: FailingChore }>();

  constructor(master: string) {
    this.#master = master;
  }

  /** Returns whether the cause is new, and so should be logged. */
  add(chore: Chore, fullCause: string, isRefused: boolean = false): boolean {
    const previous = this.#failures.get(chore);
    const cause = fullCause.slice(0, MAX_CAUSE_LENGTH);
    this.#failures.set(chore, { count: (previous?.count ?? 0) + 1, report: { chore, master: this.#master, cause, isRefused } });
    return previous?.report.cause !== cause;
  }

  clear(chore: Chore): void {
    this.#failures.delete(chore);
  }

  list(): FailingChore[] {
    return [...this.#failures.values()].flatMap(({ count, report }) => (count >= LISTED_FAILURES ? [report] : []));
  }
}
