/**
 * Shares a framework's event loop and its writes among the callers of its API, in round-robin order.
 *
 * A request needs a turn to begin, and another one after each `takeTurn`. A turn lasts until the request waits for I/O. If `ads` sends 40
 * large documents and `pay` one small one, the turns go: 4 ms of ads' first document, pay's document, 4 ms more of ads' first, and so on.
 *
 * A long command is paused too, but no change gets a turn meanwhile. So a check and a command in the same turn see the same state.
 *
 * The current request is kept in an `AsyncLocalStorage`, so that routes and commands need not pass it on.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { shareKeyOf } from "../../core/model/bounds/share-key.ts";
import { type ApiRequest, type ApiResponse, type Clock, MesarchError } from "../../sdk/index.ts";
import { runToEnd, type Steps, TURN_MS } from "./steps.ts";
import { WriteBudget } from "./write-budget.ts";

/** A caller's next change begins only while its changes in progress have less than this. A parsed body takes up to 300 times its size. */
const MAX_BODY_BYTES_IN_PROGRESS = 96 * 1024;
/** A change counts as at least this much, so that a caller has at most 32 in progress. */
const MIN_BODY_BYTES = 3 * 1024;
const MAX_TURNS_PER_ROUND = 32;
/** A caller pauses for as long as its turn has exceeded this. Requests of others need several rounds, and can finish in that pause. */
const LONG_TURN_MS = 20;
/** A longer turn probably means that the process was suspended. */
const MAX_PAUSE_MS = 1_000;

/** The reads and the changes of a principal are two callers, so that reads never wait for the store. */
interface Caller {
  readonly isReader: boolean;
  readonly writes: WriteBudget;
  /** The requests that wait for their first turn, and those that wait for a further one. */
  readonly starting: (() => void)[];
  readonly resuming: (() => void)[];
  requests: number;
  bodyBytes: number;
  pausedUntil: number;
}

interface CurrentRequest {
  readonly clock: Clock;
  takeTurn(): Promise<void>;
  chargeWrite(bytes: number, stored: Promise<unknown>): void;
  holdChanges(done: Promise<void>): void;
}

const currentRequest = new AsyncLocalStorage<CurrentRequest>();

/** Waits for the next turn of the current request's caller. Call it before expensive work or a large write that follows I/O. */
export async function takeTurn(): Promise<void> {
  await currentRequest.getStore()?.takeTurn();
}

/** Runs long work in the turns of the current request's caller. */
export async function inTurns<Result>(steps: Steps<Result>): Promise<Result> {
  const request = currentRequest.getStore();
  if (request === undefined) return runToEnd(steps);
  for (;;) {
    await request.takeTurn();
    const endsAt = request.clock.now() + TURN_MS;
    do {
      const step = steps.next();
      if (step.done === true) return step.value;
    } while (request.clock.now() < endsAt);
  }
}

/** Counts a write against the current request's caller. `stored` must not reject. */
export function chargeWrite(bytes: number, stored: Promise<unknown>): void {
  currentRequest.getStore()?.chargeWrite(bytes, stored);
}

/** Gives turns only to reads until `done`, which must not reject. That time counts as a turn of the current request's caller. */
export function holdChanges(done: Promise<void>): void {
  currentRequest.getStore()?.holdChanges(done);
}

export function isRead({ method }: Pick<ApiRequest, "method">): boolean {
  return method === "GET" || method === "HEAD";
}

export class Turns {
  readonly #clock: Clock;
  readonly #callers: Map<string, Caller> = new Map();
  /** The callers with waiting requests, in the order of their turns. `serveApi` bounds the number of requests. */
  readonly #waiting: Set<Caller> = new Set();
  #isRoundScheduled: boolean = false;
  #holds: number = 0;
  #cancelTimer: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `handle` in a turn of the request's caller. Without authentication, each address is a caller. */
  async serve<T>(request: ApiRequest, handle: () => Promise<T>): Promise<T> {
    const caller = this.#callerOf(request);
    const bodyBytes = isRead(request) ? 0 : Math.max(MIN_BODY_BYTES, request.body.length);
    const current: CurrentRequest = {
      clock: this.#clock,
      takeTurn: () => this.#wait(caller, caller.resuming).then(() => throwIfEnded(request)),
      chargeWrite: (bytes, stored) => void (isRead(request) || this.#chargeWrite(caller, bytes, stored)),
      holdChanges: (done) => void this.#holdChanges(caller, done),
    };
    caller.requests += 1;
    await this.#wait(caller, caller.starting, () => (caller.bodyBytes += bodyBytes));
    try {
      throwIfEnded(request);
      return await currentRequest.run(current, handle);
    } finally {
      caller.requests -= 1;
      caller.bodyBytes -= bodyBytes;
      this.#schedule();
    }
  }

  /** Produces each part of a long response in a turn of its own. An event stream is left alone, because it must not fall behind. */
  paced(request: ApiRequest, response: ApiResponse): ApiResponse {
    const { body, headers } = response;
    const isEventStream = String(headers?.["content-type"]).startsWith("text/event-stream");
    return typeof body !== "object" || isEventStream ? response : { ...response, body: this.#parts(request, body) };
  }

  async *#parts<Part>(request: ApiRequest, parts: AsyncIterable<Part>): AsyncGenerator<Part> {
    for await (const part of parts) {
      yield part;
      await this.serve(request, async () => {});
    }
  }

  #callerOf(request: ApiRequest): Caller {
    const { principal } = request.user;
    const key = JSON.stringify([principal === "" ? request.address : shareKeyOf(request.user), isRead(request)]);
    const known = this.#callers.get(key);
    if (known !== undefined) return known;
    this.#forgetIdleCallers();
    const writes = new WriteBudget(principal !== "");
    const caller: Caller = { isReader: isRead(request), writes, starting: [], resuming: [], requests: 0, bodyBytes: 0, pausedUntil: -Infinity };
    this.#callers.set(key, caller);
    return caller;
  }

  #forgetIdleCallers(): void {
    const now = this.#clock.now();
    for (const [key, { requests, pausedUntil, writes }] of this.#callers) {
      if (requests === 0 && Math.max(pausedUntil, writes.fullAt) <= now) this.#callers.delete(key);
    }
  }

  async #chargeWrite({ writes }: Caller, bytes: number, stored: Promise<unknown>): Promise<void> {
    writes.queued(bytes, this.#clock.now());
    await stored;
    writes.stored(bytes);
    this.#schedule();
  }

  async #holdChanges(caller: Caller, done: Promise<void>): Promise<void> {
    const startedAt = this.#clock.now();
    this.#holds += 1;
    await done;
    this.#holds -= 1;
    pauseAfterTurn(caller, startedAt, this.#clock.now());
    this.#schedule();
  }

  #wait(caller: Caller, queue: (() => void)[], onTurn?: () => void): Promise<void> {
    return new Promise((resolve) => {
      queue.push(() => {
        onTurn?.();
        resolve();
      });
      this.#waiting.add(caller);
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isRoundScheduled) return;
    this.#cancelTimer();
    const waitMs = Math.min(...this.#waiting.values().map((caller) => this.#readyAt(caller))) - this.#clock.now();
    if (waitMs <= 0) this.#scheduleRound();
    else if (waitMs < Infinity) this.#cancelTimer = this.#clock.after(waitMs, () => this.#schedule());
  }

  /**
   * A round gives turns for `TURN_MS` of one iteration of the event loop. Each turn begins in a callback of its own. Node runs all
   * promise continuations before the next callback, which can therefore measure how long the turn took.
   */
  #scheduleRound(): void {
    this.#isRoundScheduled = true;
    let endsAt: number | undefined;
    let previous: Caller | undefined;
    let previousAt = 0;
    for (let turn = 0; turn <= MAX_TURNS_PER_ROUND; turn += 1) {
      this.#clock.after(0, () => {
        const now = this.#clock.now();
        const isLast = turn === MAX_TURNS_PER_ROUND;
        endsAt ??= now + TURN_MS;
        if (previous !== undefined) pauseAfterTurn(previous, previousAt, now);
        previous = isLast || now >= endsAt ? undefined : this.#giveTurn(now);
        previousAt = now;
        if (!isLast) return;
        this.#isRoundScheduled = false;
        this.#schedule();
      });
    }
  }

  /** Returns the caller that got the turn, if any was ready. */
  #giveTurn(now: number): Caller | undefined {
    const caller = this.#waiting.values().find((each) => this.#readyAt(each) <= now);
    if (caller === undefined) return undefined;
    const proceed = caller.resuming.shift() ?? caller.starting.shift()!;
    proceed();
    this.#waiting.delete(caller);
    if (caller.resuming.length + caller.starting.length > 0) this.#waiting.add(caller);
    return caller;
  }

  #readyAt({ isReader, resuming, bodyBytes, pausedUntil, writes }: Caller): number {
    if (this.#holds > 0 && !isReader) return Infinity;
    if (resuming.length === 0 && bodyBytes >= MAX_BODY_BYTES_IN_PROGRESS) return Infinity;
    return Math.max(pausedUntil, writes.availableAt);
  }
}

function pauseAfterTurn(caller: Caller, startedAt: number, now: number): void {
  caller.pausedUntil = Math.max(caller.pausedUntil, now + Math.min(MAX_PAUSE_MS, now - startedAt - LONG_TURN_MS));
}

/** The client is gone, or its credentials were revoked. */
function throwIfEnded({ signal }: ApiRequest): void {
  if (signal.aborted) throw new MesarchError("unavailable", "the request ended while it waited for its turn", { remedy: "Repeat the request." });
}
