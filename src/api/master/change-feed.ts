/**
 * Coalesces the operator's event stream for one browser. Once a kind is known to have changed, its further events cost the leader
 * only a lookup until the next summary. The feed continues when this master gains or loses the leadership.
 */
import { toMesarchError } from "../../util/base/errors.ts";
import { type ChangeKind, CHANGE_KINDS, type ChangeSummary } from "../../core/model/browser/browser-api.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { OperatorEvent } from "../../wire/gen/mesarch/v1/operator.ts";
import type { OperatorCalls } from "./operator-calls.ts";

export interface ChangeFilter {
  /** Empty means all. */
  readonly kinds: readonly ChangeKind[];
  /** Keeps only the events that name this task, launch, agent, framework or operation. Empty keeps all. */
  readonly id: string;
  /** The number of events that a summary lists. */
  readonly limit: number;
}

type Changes = Pick<ChangeSummary, "stale" | "changed" | "events" | "dropped">;

export class ChangeFeed implements Disposable {
  readonly #operators: Pick<OperatorCalls, "subscribe">;
  readonly #caller: Caller;
  readonly #filter: ChangeFilter;
  readonly #changed = new Set<ChangeKind>();
  #events: OperatorEvent[] = [];
  #dropped = false;
  /** Defined while this master leads. */
  #unsubscribe: (() => void) | undefined;
  /** The subscription began or ended since the last summary, so events may be missing. */
  #hasGap = false;
  #isLive = false;
  #revision: number | undefined;

  constructor(operators: Pick<OperatorCalls, "subscribe">, caller: Caller, filter: ChangeFilter) {
    this.#operators = operators;
    this.#caller = caller;
    this.#filter = { ...filter, kinds: filter.kinds.length === 0 ? CHANGE_KINDS : filter.kinds };
  }

  /** Returns the changes since the last call. Throws if the caller may no longer subscribe. */
  take(isLeading: boolean, revision: number): Changes {
    if (isLeading && this.#unsubscribe === undefined) this.#subscribe();
    const isUnknown = this.#revision !== undefined && (this.#hasGap || (this.#unsubscribe === undefined && revision !== this.#revision));
    const changed = isUnknown ? this.#filter.kinds : [...this.#changed];
    const changes = { stale: !isLeading, changed, events: this.#events, dropped: this.#dropped || isUnknown };
    // A subscription takes effect only after a step of the leader, so the next summary covers that time too.
    this.#hasGap &&= this.#unsubscribe !== undefined && !this.#isLive;
    this.#changed.clear();
    [this.#events, this.#dropped, this.#revision] = [[], false, revision];
    return changes;
  }

  #subscribe(): void {
    let isClosed = false;
    const sink = {
      wants: (event: OperatorEvent) => this.#wants(event),
      send: (event: OperatorEvent) => this.#add(event),
      whenIdle: () => {},
      onLive: () => void (this.#isLive = true),
      close: () => {
        isClosed = this.#hasGap = true;
        this.#unsubscribe = undefined;
      },
    };
    [this.#hasGap, this.#isLive] = [true, false];
    try {
      const unsubscribe = this.#operators.subscribe(sink, false, this.#caller);
      if (!isClosed) this.#unsubscribe = unsubscribe;
    } catch (error) {
      if (toMesarchError(error).code !== "no_leader") throw error;
    }
  }

  #wants({ event }: OperatorEvent): boolean {
    if (event === undefined || event.$case === "heartbeat" || event.$case === "preemption") return false;
    if (this.#dropped && this.#changed.has(event.$case)) return false;
    const { kinds, id } = this.#filter;
    return kinds.includes(event.$case) && (id === "" || idsOf(event).includes(id));
  }

  #add(event: OperatorEvent): void {
    this.#changed.add(event.event!.$case as ChangeKind);
    if (this.#events.length < this.#filter.limit) this.#events.push(event);
    else this.#dropped = true;
  }

  [Symbol.dispose](): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }
}

function idsOf(event: NonNullable<OperatorEvent["event"]>): readonly (string | undefined)[] {
  switch (event.$case) {
    case "task": {
      const { launchId, info, agentId, frameworkId } = event.value.record ?? {};
      return [launchId, info?.taskId?.value, agentId, frameworkId];
    }
    case "agent":
    case "framework":
      return [event.value.id];
    case "operation":
      return [event.value.uuid, event.value.agentId, event.value.frameworkId];
    default:
      return [];
  }
}
