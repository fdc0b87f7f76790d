/**
 * The active instance's latest answer for each name that was looked up. Standbys copy it, because a forwarder sends nearly all of its
 * queries to one instance. When that one fails, the others must know the same names, and must not repeat older answers.
 */
import { randomUUID } from "node:crypto";
import type { Clock } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { Wakeup } from "../../../../../util/async/wakeup.ts";
import type { NameEntry } from "./service-names.ts";

export const ANSWERS_PATH = "/mesarch/v1/discovery";
/** A request with `wait=true` gets its page after this time even if nothing has changed. Releases up to 0.7.0 do not wait. */
export const ANSWERS_POLL_MS = 5_000;
export const MAX_NAMES = 10_000;
/** A page ends when it has this many names and instances. */
const PAGE_SIZE = 1_000;

export interface AnswerPage {
  readonly answers: readonly (readonly [name: string, entry: NameEntry])[];
  /** The argument for the next page. */
  readonly cursor: string;
  readonly hasMore: boolean;
}

export function nameExists({ instances, mesosDnsInstances, aliased, hasDescendants }: NameEntry): boolean {
  return (instances ?? mesosDnsInstances ?? aliased) !== undefined || hasDescendants === true;
}

function instanceCount({ instances = [], mesosDnsInstances = [], aliased = [] }: NameEntry): number {
  return aliased.reduce((sum, each) => sum + each.instances.length, instances.length + mesosDnsInstances.length);
}

export class AnswerLog {
  readonly #id: string = randomUUID();
  /** In the order of their revisions. */
  readonly #answers = new Map<string, { readonly revision: number; readonly entry: NameEntry }>();
  readonly #waiters = new Set<Wakeup>();
  #revision = 0;

  /** Names that never existed are left out, so that queries for them evict nothing. */
  record(name: string, entry: NameEntry): void {
    const last = this.#answers.get(name);
    if (last === undefined ? !nameExists(entry) : sameContent(last.entry, entry)) return;
    this.#answers.delete(name);
    this.#answers.set(name, { revision: ++this.#revision, entry });
    if (this.#answers.size > MAX_NAMES) this.#answers.delete(this.#answers.keys().next().value!);
    for (const waiter of this.#waiters) waiter.notify();
  }

  /** Resolves when there are answers after the cursor, at the end of a poll, or when the signal fires. */
  async untilChanged(cursor: string, clock: Clock, signal: AbortSignal): Promise<void> {
    if (cursor !== `${this.#id}_${this.#revision}`) return;
    const waiter = new Wakeup(clock);
    this.#waiters.add(waiter);
    await waiter.wait(ANSWERS_POLL_MS, signal);
    this.#waiters.delete(waiter);
  }

  /** Returns the answers that have changed. With the cursor of another term, it starts from the beginning. */
  after(cursor: string): AnswerPage {
    const [id, position] = cursor.split("_");
    let copied = id === this.#id ? Number(position) : 0;
    let size = 0;
    const answers: [string, NameEntry][] = [];
    for (const [name, { revision, entry }] of this.#answers) {
      if (copied === this.#revision || size >= PAGE_SIZE) break;
      if (revision <= copied) continue;
      answers.push([name, entry]);
      size += 1 + instanceCount(entry);
      copied = revision;
    }
    return { answers, cursor: `${this.#id}_${copied}`, hasMore: copied < this.#revision };
  }
}
