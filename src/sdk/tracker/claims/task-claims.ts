/** Decides when a tracker makes, repeats and withdraws claims for its waiting tasks. */
import { claimLimits } from "../../../core/model/offers/claims.ts";
import { measure } from "../../../core/model/bounds/message-size.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { type Claim, claimMessage } from "../../scheduler/claims.ts";
import type { Demand } from "../demand.ts";
import type { SimilarTasks } from "../owner-tasks.ts";
import type { TaskClaim } from "../types.ts";
import type { WaitingTasks } from "../waiting-tasks.ts";
import { byUrgency, claimIdOf, describe, firstOf, roundRobin, termsOf } from "./selection.ts";

/** A task first waits this long for an ordinary offer. */
const DELAY_MS = 250;
const RENEWAL_MS = claimLimits.lifetimeMs / 3;
/** Tasks that have passed over an offer have room, and make no claim for this long. */
const CHOOSING_MS = 2_000;
const MAX_SIMILAR_TASKS = 32;
/** Bounds the work of one review. */
const MAX_EXAMINED_QUEUES = 4 * claimLimits.tasksPerFramework;
/** The rest of the master's limit is left for the ids, and for conditions that grow between two reviews. */
const MAX_SIZE = claimLimits.size * 0.6;

interface Entry {
  readonly queue: SimilarTasks;
  readonly tasks: Demand[];
  readonly terms: TaskClaim;
  /** The terms when the queue began to claim. The master may have chosen an agent by these. */
  readonly firstTerms: TaskClaim;
  /** Without its ids. */
  readonly claim: Claim;
}

export class TaskClaims {
  readonly #waiting: WaitingTasks;
  #entries: Entry[] = [];
  /** Tasks that reject the offer for their claim make no further one with these terms, because it could preempt in vain again. */
  readonly #declined: WeakMap<SimilarTasks, TaskClaim> = new WeakMap();
  #sent: readonly Claim[] = [];
  #renewAt: number = 0;
  /** Only the tasks up to `serial` will have waited long enough by then. */
  #review: { readonly at: number; readonly serial: number } | undefined;
  /** The versions of the waiting tasks at the last review, and at the last call of `advance`. */
  #reviewedVersion: number = 0;
  #seenVersion: number = 0;
  #hasDeclined: boolean = false;

  constructor(waiting: WaitingTasks) {
    this.#waiting = waiting;
  }

  get wakeAt(): number | undefined {
    return this.#waiting.size === 0 ? undefined : (this.#review?.at ?? this.#renewAt);
  }

  /** The terms may have changed. */
  invalidate(): void {
    this.#reviewedVersion = -1;
  }

  /** A new subscription has no claims. */
  repeat(): void {
    this.#renewAt = -Infinity;
  }

  taskOf(id: string): Demand | undefined {
    return this.#entries
      .values()
      .flatMap(({ tasks }) => tasks)
      .find((demand) => claimIdOf(demand) === id);
  }

  /** Handles an offer for a claim. `launch` returns false if the task rejects it. If another task has taken the room, it may claim again. */
  answer(id: string, launch: (demand: Demand) => boolean, wasOvertaken: boolean): void {
    for (const entry of this.#entries) {
      const demand = entry.tasks.find((each) => claimIdOf(each) === id);
      if (demand === undefined || !entry.queue.tasks.has(demand) || launch(demand)) continue;
      if (!wasOvertaken) this.#declined.set(entry.queue, entry.firstTerms);
      this.#entries = this.#entries.filter((other) => other !== entry);
      this.#hasDeclined = true;
      // The master must see the withdrawal before a new claim with the same id.
      this.#review = undefined;
      this.invalidate();
    }
  }

  /** Returns all claims if the master needs to receive them. Without a connection, it only withdraws claims. */
  advance(now: number, isConnected: boolean): readonly Claim[] | undefined {
    const { version, size, lastSerial } = this.#waiting;
    const hasWithdrawn = (version !== this.#seenVersion && this.#withdraw()) || this.#hasDeclined;
    this.#seenVersion = version;
    this.#hasDeclined = false;
    // The second condition covers a clock that was set back.
    const isRenewal = now >= this.#renewAt || now < this.#renewAt - RENEWAL_MS;
    if (size === 0 || now < (this.#review?.at ?? now) - DELAY_MS) this.#review = undefined;
    const isReview = isConnected && this.#review !== undefined && now >= this.#review.at;
    if (isReview) this.#select(now, this.#review!.serial);
    else if (isRenewal) this.invalidate();
    if (size > 0 && version !== this.#reviewedVersion) this.#review ??= { at: now + DELAY_MS, serial: lastSerial };
    if (!isReview && !hasWithdrawn) return undefined;
    const claims = this.#entries.map(({ claim, tasks }) => ({ ...claim, ids: tasks.map(claimIdOf) }));
    const isNeeded = !sameContent(claims, this.#sent) || (isRenewal && claims.length > 0);
    if (isNeeded || isRenewal) this.#renewAt = now + RENEWAL_MS;
    this.#sent = claims;
    return isNeeded ? claims : undefined;
  }

  /** Removes the tasks that no longer wait, and returns whether there were any. Their launch may have changed the terms of the others. */
  #withdraw(): boolean {
    const isIntact = ({ tasks, queue }: Entry): boolean => tasks.every((demand) => queue.tasks.has(demand));
    if (this.#entries.every(isIntact)) return false;
    this.#entries = this.#entries.flatMap((entry) => {
      if (isIntact(entry)) return [entry];
      const tasks = entry.tasks.filter((demand) => entry.queue.tasks.has(demand));
      const updated = tasks.length === 0 ? undefined : this.#entryFor(entry.queue, entry);
      return updated === undefined ? [] : [{ ...updated, tasks }];
    });
    return true;
  }

  /** Owners take turns, and every queue gets one claim before any gets a second. */
  #select(now: number, serial: number): void {
    this.#review = undefined;
    this.#reviewedVersion = serial === this.#waiting.lastSerial ? this.#waiting.version : -1;
    const earlier = new Map(this.#entries.map((entry) => [entry.queue, entry]));
    const entries: Entry[] = [];
    let size = 0;
    const byOwner: SimilarTasks[][] = Array.from(this.#waiting.queuesByOwner(), byUrgency);
    for (const queue of roundRobin<SimilarTasks>(byOwner).take(MAX_EXAMINED_QUEUES)) {
      const isChoosing = !earlier.has(queue) && Math.abs(now - (queue.passedAt ?? -Infinity)) < CHOOSING_MS;
      if (isChoosing) this.invalidate();
      const entry = isChoosing ? undefined : this.#entryFor(queue, earlier.get(queue));
      if (entry === undefined) continue;
      const { bytes, elements } = measure(claimMessage(entry.claim));
      // One large claim leaves room for the others.
      if (bytes + elements > (MAX_SIZE - size) / 2) continue;
      size += bytes + elements;
      if (entries.push(entry) === claimLimits.tasksPerFramework) break;
    }
    const candidates = entries.map((entry) => {
      const oldest = entry.queue.tasks.values().take(entry.terms.oneAtATime === true ? 1 : MAX_SIMILAR_TASKS);
      return oldest.filter((demand) => demand.serial <= serial).map((demand) => ({ entry, demand }));
    });
    for (const { entry, demand } of roundRobin<{ entry: Entry; demand: Demand }>(candidates).take(claimLimits.tasksPerFramework))
      entry.tasks.push(demand);
    this.#entries = entries.filter(({ tasks }) => tasks.length > 0);
  }

  #entryFor(queue: SimilarTasks, earlier: Entry | undefined): Entry | undefined {
    const terms = termsOf(firstOf(queue));
    if (terms === undefined || sameContent(terms, this.#declined.get(queue))) return undefined;
    return { queue, tasks: [], terms, firstTerms: earlier?.firstTerms ?? terms, claim: describe(firstOf(queue), terms) };
  }
}
