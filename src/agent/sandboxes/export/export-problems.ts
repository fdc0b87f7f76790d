/** Describes the logs that wait and the output that was lost, with the names of their tasks, for the list of problems. */
import { LOSS_LISTED_MS } from "../../../telemetry/export-failures.ts";

export type LossCause = "rotated" | "removed";

/** `tasks` has up to `MAX_NAMED + 1` names. */
interface Loss {
  readonly amount: number;
  readonly tasks: readonly string[];
  readonly detail: string;
  readonly until: number;
}

const MAX_NAMED = 3;
const REMEDIES: Readonly<Record<LossCause, string>> = {
  rotated: "raise task-log-size, or make tasks write less",
  removed: "their sandboxes were removed",
};

export class ExportProblems {
  /** By log. The first has waited longest. */
  readonly #waiting = new Map<object, { readonly task: string; readonly cause: string }>();
  #deleted: Loss | undefined;
  #refused: Loss | undefined;
  /** A collector that accepts a part of a request does not report whose lines it has refused. */
  #unattributed: Loss | undefined;

  setWaiting(log: object, task: string, cause: string): void {
    this.#waiting.set(log, { task, cause });
  }

  clearWaiting(log: object): void {
    this.#waiting.delete(log);
  }

  addDeleted(task: string, bytes: number, cause: LossCause, now: number): void {
    this.#deleted = added(this.#deleted, bytes, [task], REMEDIES[cause], now);
  }

  /** `tasks` are those of the request. */
  addRefused(tasks: readonly string[], lines: number, cause: string, now: number): void {
    if (new Set(tasks).size === 1) this.#refused = added(this.#refused, lines, tasks, cause, now);
    else this.#unattributed = added(this.#unattributed, lines, tasks, cause, now);
  }

  /** Undefined if nothing waits, and nothing was lost recently. */
  describe(now: number): string | undefined {
    const [deleted, refused, unattributed] = [this.#deleted, this.#refused, this.#unattributed].map((loss) => recent(loss, now));
    // A task has two logs.
    const waiting = Array.from(this.#waiting.values().take(2 * MAX_NAMED + 1));
    const parts = [
      waiting[0] && `${waiting[0].cause}, so lines of ${named(waiting.map(({ task }) => task))} wait`,
      deleted && `${deleted.amount} bytes have been deleted before their export, of ${named(deleted.tasks)} (${deleted.detail})`,
      refused && `${skipped(refused)}, of ${named(refused.tasks)}`,
      unattributed && `${skipped(unattributed)}, among those of ${named(unattributed.tasks)}`,
    ];
    return parts.filter((part) => part !== undefined).join("; ") || undefined;
  }
}

/** The latest tasks come first. */
function added(loss: Loss | undefined, amount: number, tasks: readonly string[], detail: string, now: number): Loss {
  const earlier = recent(loss, now);
  const latest = [...new Set([...tasks, ...(earlier?.tasks ?? [])])].slice(0, MAX_NAMED + 1);
  return { amount: (earlier?.amount ?? 0) + amount, tasks: latest, detail, until: now + LOSS_LISTED_MS };
}

function recent(loss: Loss | undefined, now: number): Loss | undefined {
  return loss !== undefined && now < loss.until ? loss : undefined;
}

function skipped({ detail, amount }: Loss): string {
  return `${detail}, so ${amount === 1 ? "1 line was" : `${amount} lines were`} skipped`;
}

function named(tasks: readonly string[]): string {
  const names = [...new Set(tasks)];
  return `${names.length === 1 ? "task" : "tasks"} ${names.slice(0, MAX_NAMED).join(", ")}${names.length > MAX_NAMED ? " and others" : ""}`;
}
