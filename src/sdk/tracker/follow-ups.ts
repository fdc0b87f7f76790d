/** A tracker's timed work: it repeats kills and reconciliations until they are answered, and keeps the other delays. */
import { Deadlines } from "../../core/deadlines.ts";
import { backoffMs } from "../../util/base/backoff.ts";
import type { TaskReference } from "../scheduler/calls.ts";
import type { Outbox } from "./outbox.ts";
import type { Entry } from "./task-table.ts";
import type { UnconfirmedLaunches } from "./unconfirmed-launches.ts";

const MAX_RETRY_FACTOR = 16;
/** One `take` reconciles at most this many tasks, which keeps it short. */
const RECONCILE_BATCH = 500;
/** Further batches wait until the replies to an implicit reconciliation have paused this long, because it answers most of them. */
const IMPLICIT_PAUSE_MS = 100;

export class FollowUps {
  readonly #outbox: Outbox;
  readonly #unconfirmed: UnconfirmedLaunches;
  readonly #retryMs: number;
  readonly #deadlines: Deadlines = new Deadlines();
  /** Delays by deadline key. They become deadlines in `advance`, which knows the time. */
  readonly #delays: Map<string, number> = new Map();
  readonly #toReconcile: Set<Entry> = new Set();
  /** The earliest time for a batch while more than one is left. Undefined: the next `advance` starts a pause. */
  #nextBatchAt: number | undefined = -Infinity;

  constructor(outbox: Outbox, unconfirmed: UnconfirmedLaunches, retryMs: number) {
    this.#outbox = outbox;
    this.#unconfirmed = unconfirmed;
    this.#retryMs = retryMs;
  }

  /** Kills or reconciles a launched task, and does so again later unless an update settles the question. */
  check(entry: Entry): void {
    const { phase, taskId, agentId } = entry.task;
    if (phase !== "killing") return void this.#toReconcile.add(entry);
    // A kill without an agent works even if an adopted task has a wrong agent id. But if a restored backup lacks the task, that
    // kill waits for every missing agent (5.4). So repeated kills alternate between the two forms.
    const namesAgent = entry.retries % 2 === 1 && agentId !== "";
    this.#outbox.calls.push({ type: "kill", taskId, graceMs: entry.graceMs, ...(namesAgent && { agentId }) });
    this.scheduleCheck(entry);
  }

  scheduleCheck(entry: Entry): void {
    this.#deadlines.clear(entry.serial);
    this.#delays.set(entry.serial, backoffMs(entry.retries, this.#retryMs, this.#retryMs * MAX_RETRY_FACTOR));
  }

  cancelChecks(entry: Entry): void {
    this.#toReconcile.delete(entry);
    this.#delays.delete(entry.serial);
    this.#deadlines.clear(entry.serial);
  }

  /** Checks a task after a new subscription, because a launch, a kill or an update without a uuid may have been lost. */
  restartChecks(entry: Entry): void {
    entry.retries = 0;
    if (entry.task.phase !== "ended" && !this.#toReconcile.has(entry)) this.check(entry);
  }

  /** Starts an implicit reconciliation. */
  reconcileAll(): void {
    this.#outbox.calls.push({ type: "reconcile", tasks: [] });
    this.#nextBatchAt = undefined;
  }

  /** Postpones the next batch while the implicit reconciliation is still answering for the queued tasks. */
  noteUpdate(entry: Entry): void {
    if (this.#nextBatchAt !== -Infinity && this.#toReconcile.has(entry)) this.#nextBatchAt = undefined;
  }

  /** The key of a task is its serial number. */
  delay(key: string, delayMs: number): void {
    this.#delays.set(key, delayMs);
  }

  /** Reports the keys whose delays are over, and reconciles a batch. Returns when to call it again. */
  advance(now: number, onDue: (key: string) => void): number | undefined {
    this.#setDeadlines(now);
    for (let key = this.#deadlines.takeDue(now); key !== undefined; key = this.#deadlines.takeDue(now)) onDue(key);
    this.#reconcile(now);
    this.#setDeadlines(now);
    return this.#wakeAt(now);
  }

  #wakeAt(now: number): number | undefined {
    const deadline = this.#deadlines.next();
    if (this.#toReconcile.size === 0) return deadline;
    return Math.min(deadline ?? Infinity, this.#toReconcile.size > RECONCILE_BATCH ? Math.max(now, this.#nextBatchAt!) : now);
  }

  #setDeadlines(now: number): void {
    for (const [key, delayMs] of this.#delays) this.#deadlines.set(key, now + delayMs);
    this.#delays.clear();
  }

  #reconcile(now: number): void {
    this.#nextBatchAt ??= now + IMPLICIT_PAUSE_MS;
    const isLast = this.#toReconcile.size <= RECONCILE_BATCH;
    if (isLast) this.#nextBatchAt = -Infinity;
    if (this.#toReconcile.size === 0 || now < this.#nextBatchAt) return;
    if (this.#nextBatchAt !== -Infinity) this.#nextBatchAt = now + IMPLICIT_PAUSE_MS;
    const tasks: TaskReference[] = [];
    for (const entry of this.#toReconcile.values().take(RECONCILE_BATCH)) {
      tasks.push(this.#unconfirmed.ask(entry.task));
      this.#toReconcile.delete(entry);
      this.scheduleCheck(entry);
    }
    this.#outbox.calls.push({ type: "reconcile", tasks });
  }
}
