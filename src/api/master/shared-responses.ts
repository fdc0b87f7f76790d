/**
 * Streams responses about the whole cluster in parts. The leader produces a few parts ahead of the readers, because each part waits for
 * the registry. Identical queries that arrive before the first part share one response. While a response is in progress, the next one
 * to the same query starts at least a second after it (13.9).
 */
import { delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Token } from "../../core/master/step/input.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { ClusterQuery, Row } from "../../core/views/mesos/queries.ts";
import { redactFor } from "../permission.ts";
import { viewFilterKey } from "../../core/views/view-filter.ts";
import { type Caller, plainCaller } from "../../core/model/access/caller.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { LeadershipAccess, Numbers } from "./leadership.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { pools } from "../../core/model/bounds/pools.ts";
import { startTimeout } from "../../util/async/timeout.ts";

interface Part {
  readonly number: number;
  readonly rows: readonly Row[];
  /** Undefined for the last part. */
  readonly next: Promise<Part> | undefined;
}

/** A part that the leader has not produced yet. */
interface PendingPart {
  readonly number: number;
  readonly promise: Promise<Part>;
  resolve(part: Part): void;
  reject(error: MesarchError): void;
}

interface Reader {
  /** The part that this reader took last. Set to undefined when the reader is dropped for lagging. */
  part: Part | undefined;
}

/** One response, shared by all its readers. */
interface SharedResponse {
  readonly token: Token;
  readonly key: string;
  readonly query: ClusterQuery;
  readonly caller: Caller;
  /** The response counts against the share of the caller that requested it first. */
  readonly consumer: Consumer;
  readonly readers: Set<Reader>;
  /** Called when the first part arrives. Any later event describes a change after the snapshot. */
  readonly onSnapshot: Set<() => void>;
  readonly first: Promise<Part>;
  /** The next part expected from the leader, or undefined once the response has ended. */
  awaited: PendingPart | undefined;
  /** The number of the last part requested from the leader. */
  requested: number;
  /** True while a lagging reader blocks the others. */
  isBlocked: boolean;
  cancelWait: () => void;
}

export class SharedResponses {
  readonly #numbers: Numbers;
  readonly #clock: Clock;
  readonly #policy: Policy;
  readonly #responses = new Map<Token, SharedResponse>();
  /** Responses that have no first part yet and can still be joined, by query key. */
  readonly #joinable = new Map<string, SharedResponse>();
  /** The most recently started response for each query key, until it ends. */
  readonly #started = new Map<string, { readonly pass: SharedResponse; readonly at: number }>();
  readonly #shares = new Shares(limits.mailboxInputs, pools.longAnswersPerConsumer);
  #leadership: LeadershipAccess | undefined;

  constructor(numbers: Numbers, clock: Clock, policy: Policy = {}) {
    this.#policy = policy;
    this.#numbers = numbers;
    this.#clock = clock;
  }

  begin(leadership: LeadershipAccess): void {
    this.#leadership = leadership;
  }

  /** Fails all responses in progress, because the machine that produced them is gone. */
  interrupt(): void {
    this.#joinable.clear();
    for (const response of [...this.#responses.values()])
      this.#fail(response, new MesarchError("unavailable", "the leader changed during the response; try again"));
  }

  end(): void {
    this.#leadership = undefined;
    this.interrupt();
  }

  /**
   * Yields the rows in parts, some of which may be empty. Throws if the response is interrupted.
   *
   * @param onSnapshot called when the first part arrives, before any later output of the leader is handled.
   */
  async *ask(query: ClusterQuery, caller: Caller, onSnapshot?: () => void): AsyncGenerator<readonly Row[], void> {
    const response = this.#join(query, caller);
    if (onSnapshot !== undefined) response.onSnapshot.add(onSnapshot);
    const reader: Reader = { part: undefined };
    response.readers.add(reader);
    try {
      reader.part = await response.first;
      for (;;) {
        yield redactFor(this.#policy, caller, reader.part.rows);
        // A dropped reader loses its reference, so that its unread parts can be garbage collected.
        if (reader.part === undefined)
          throw new MesarchError("exhausted", "the response was read too slowly and delayed other clients that share it; try again");
        const { number, next }: Part = reader.part;
        if (next === undefined) return;
        this.#requestMore(response);
        // Pause between parts that are already available, so that the master has time for other work.
        if (response.awaited?.number !== number + 1) await delay(limits.answerPauseMs, undefined, this.#clock);
        reader.part = await next;
      }
    } finally {
      response.readers.delete(reader);
      if (onSnapshot !== undefined) response.onSnapshot.delete(onSnapshot);
      if (response.readers.size === 0) this.#cancel(response);
      else this.#requestMore(response);
    }
  }

  say({ token, rows, isAll }: Extract<Output, { kind: "rows" }>): void {
    const response = this.#responses.get(token);
    const awaited = response?.awaited;
    if (response === undefined || awaited === undefined) return;
    if (awaited.number === 0) {
      this.#joinable.delete(response.key);
      for (const callback of response.onSnapshot) callback();
    }
    response.awaited = isAll ? undefined : pendingPart(awaited.number + 1);
    awaited.resolve({ number: awaited.number, rows, next: response.awaited?.promise });
    if (isAll) this.#cleanUp(response);
  }

  #join(query: ClusterQuery, caller: Caller): SharedResponse {
    const key = `${JSON.stringify(query)}${viewFilterKey(this.#policy, caller)}`;
    const joinable = this.#joinable.get(key);
    if (joinable !== undefined) return joinable;
    const consumer = consumerOf(caller);
    if (!this.#shares.tryAcquire(consumer)) throw new MesarchError("unavailable", "this caller is reading too many responses at once; try again");
    const awaited = pendingPart(0);
    const response: SharedResponse = {
      token: this.#numbers.take(),
      key,
      query,
      caller,
      consumer,
      readers: new Set(),
      onSnapshot: new Set(),
      first: awaited.promise,
      awaited,
      requested: 0,
      isBlocked: false,
      cancelWait: () => {},
    };
    this.#responses.set(response.token, response);
    this.#joinable.set(key, response);
    const last = this.#started.get(key);
    if (last === undefined) this.#begin(response);
    else response.cancelWait = this.#clock.after(last.at + limits.sameAnswerMs - this.#clock.now(), () => this.#begin(response));
    return response;
  }

  #begin(response: SharedResponse): void {
    response.cancelWait();
    const { token, caller, query } = response;
    this.#started.set(response.key, { pass: response, at: this.#clock.now() });
    if (this.#leadership?.submit({ kind: "rowsWanted", token, caller: plainCaller(caller), question: query }) === true) return;
    this.#fail(response, new MesarchError("unavailable", "the master is overloaded or handing over leadership; try again"));
  }

  /** Flow control: requests parts ahead of the fastest reader. The slowest reader limits this until a timeout drops it. */
  #requestMore(response: SharedResponse): void {
    const positions = readerPositions(response);
    const wanted = Math.max(...positions) + 1 + limits.answerAhead;
    const upTo = Math.min(wanted, Math.min(...positions) + limits.answerLag);
    for (; response.requested < upTo && this.#responses.has(response.token); response.requested++)
      this.#leadership?.deliver({ kind: "rowsTaken", token: response.token, isEnough: false });
    if (response.isBlocked || response.requested >= wanted || !this.#responses.has(response.token)) return;
    response.isBlocked = true;
    response.cancelWait = startTimeout(
      limits.answerPatienceMs,
      () => {
        response.isBlocked = false;
        // Compare with the readers that remain: a reader that is alone by now blocks no other.
        const minPosition = Math.max(...readerPositions(response)) - limits.answerLag / 2;
        for (const reader of response.readers) if ((reader.part?.number ?? Infinity) < minPosition) reader.part = undefined;
        this.#requestMore(response);
      },
      this.#clock,
    );
  }

  #fail(response: SharedResponse, error: MesarchError): void {
    response.awaited?.reject(error);
    response.awaited = undefined;
    this.#cleanUp(response);
  }

  /** Cancels a response that has no readers left. */
  #cancel(response: SharedResponse): void {
    if (!this.#responses.has(response.token)) return;
    this.#leadership?.deliver({ kind: "rowsTaken", token: response.token, isEnough: true });
    this.#cleanUp(response);
  }

  #cleanUp(response: SharedResponse): void {
    response.cancelWait();
    if (this.#responses.delete(response.token)) this.#shares.release(response.consumer);
    if (this.#joinable.get(response.key) === response) this.#joinable.delete(response.key);
    if (this.#started.get(response.key)?.pass !== response) return;
    this.#started.delete(response.key);
    const waiting = this.#joinable.get(response.key);
    if (waiting !== undefined && this.#leadership !== undefined) this.#begin(waiting);
  }
}

/** Returns the number of the part that each reader took last. */
function readerPositions({ readers }: SharedResponse): number[] {
  return [...readers].flatMap(({ part }) => part?.number ?? []);
}

function pendingPart(number: number): PendingPart {
  const { promise, resolve, reject } = Promise.withResolvers<Part>();
  // All readers may have left, so a rejection may have no handler.
  promise.catch(() => {});
  return { number, promise, resolve, reject };
}
