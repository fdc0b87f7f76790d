/** Runs a framework's state machine during one term: it stores the machine's writes, and then makes its calls. */
import {
  type Clock,
  makeCall,
  MesarchError,
  type PipelineChange,
  type SchedulerEvent,
  type Term,
  type TrackerCall,
  WritePipeline,
} from "../../sdk/index.ts";
import { Fifo } from "../../util/async/fifo.ts";
import type { Log } from "./framework.ts";
import { RoleSubscriptions } from "./role-subscriptions.ts";
import { inOneStep, runToEnd, type Steps, TURN_MS } from "./steps.ts";
import { chargeWrite, holdChanges } from "./turns.ts";

export interface InverseOfferResponse {
  readonly type: "acceptInverseOffers" | "declineInverseOffers";
  readonly inverseOfferId: string;
  readonly refuseSeconds: number;
}

export interface ExecutorMessage {
  readonly type: "message";
  readonly agentId: string;
  readonly executorId: string;
  readonly data: Uint8Array;
}

export type Call = TrackerCall | InverseOfferResponse | ExecutorMessage | { readonly type: "addRole" | "removeRole"; readonly role: string };

export interface Output<Event> {
  /** Each list is atomic if it fits one write of the store. After a command, the runner may pause between the lists. */
  readonly writes: Iterable<readonly PipelineChange[]>;
  readonly calls: readonly Call[];
  readonly events: readonly Event[];
  /** When to call `take` again, on the scale of `Clock.now`. */
  readonly wakeAt: number | undefined;
}

/** An output whose writes are in the pipeline. */
interface QueuedOutput<Event> extends Pick<Output<Event>, "calls" | "events"> {
  readonly bytes: number;
}

interface Outcome<Result, Event> {
  readonly result: Result;
  readonly output: QueuedOutput<Event> | undefined;
}

export interface Machine<Event> {
  handle(event: SchedulerEvent): void;
  callFailed(call: TrackerCall, error: unknown): void;
  /** @param pendingBytes how much of the earlier output is not stored yet. */
  take(pendingBytes: number): Output<Event>;
}

export interface RunnerOptions<Event> {
  /** The framework's name, for messages. */
  readonly name: string;
  readonly log: Pick<Log, "warn">;
  readonly clock: Clock;
  /** Called for each event of the machine once its cause is stored. */
  readonly onEvent: (event: Event) => void;
}

/** Commands are refused while this much is not stored yet, for example during an outage of etcd. One owner cannot reach it. */
const MAX_PENDING_BYTES = 32 * 1024 * 1024;
/** Definitions may not take the last part of the store, because a failed write of a task's state would end the term. */
const USABLE_SHARE_OF_STORE = 0.8;
/** Well below a session's limit of pending calls. */
const MAX_CALLS_IN_FLIGHT = 5_000;
const RESPONSE_RETRY_MS = 1_000;
const USAGE_REFRESH_MS = 5_000;

/** Returns a function for long loops to await: it lets the event loop run whenever a turn's time is used up. */
export function pacer(clock: Clock): () => Promise<void> | undefined {
  let turnEndsAt = clock.now() + TURN_MS;
  return () =>
    clock.now() < turnEndsAt
      ? undefined
      : new Promise<void>((resolve) => clock.after(0, resolve)).then(() => void (turnEndsAt = clock.now() + TURN_MS));
}

export class MachineRunner<Event> {
  /** Settles when the runner has stopped: it resolves if the term has ended, and rejects after a failure. */
  readonly done: Promise<void>;
  readonly #term: Term;
  readonly #machine: Machine<Event>;
  readonly #options: RunnerOptions<Event>;
  readonly #pipeline: WritePipeline;
  readonly #roles: RoleSubscriptions;
  /** The events whose causes are stored. All outputs share the queue, so that a pause keeps their order. */
  readonly #unpublished: Fifo<Event> = new Fifo();
  readonly #stopped = Promise.withResolvers<void>();
  #isStopped = false;
  /** Set while a command is paused. The machine gets no other input, and gives no output, until it resolves. */
  #paused: PromiseWithResolvers<void> | undefined;
  #scheduledFlush: Promise<boolean> | undefined;
  #cancelTimer: () => void = () => {};
  #cancelUsageRefresh: (() => void) | undefined;
  /** The calls of each batch are sent after those of the one before. */
  #sending: Promise<void> = Promise.resolve();
  #callsInFlight = 0;
  #onCallSettled: () => void = () => {};

  constructor(term: Term, machine: Machine<Event>, options: RunnerOptions<Event>) {
    this.#term = term;
    this.#machine = machine;
    this.#options = options;
    this.done = this.#stopped.promise;
    this.#pipeline = new WritePipeline(term.store);
    this.#roles = new RoleSubscriptions(term.session, term.signal, options.clock, (role, error) =>
      options.log.warn("cannot subscribe to a role", { role, error }),
    );
    if (term.signal.aborted) this.#stop();
    term.signal.addEventListener("abort", () => this.#stop(), { once: true });
  }

  /** Begins to pass the session's events to the machine. */
  start(): void {
    this.#readEvents().then(
      () => this.#stop(),
      (error: unknown) => this.#stop({ error }),
    );
    void this.flush();
  }

  /**
   * Runs a command of the machine, and resolves when its effect is stored. "unavailable" means that the term has ended, and that the
   * command may or may not have been stored.
   *
   * @param needsSpace whether to refuse the command while the store is nearly full.
   */
  command<T>(run: () => T, needsSpace: boolean = false): Promise<T> {
    // It is never paused: background work cannot hold the turns of changes, whose checks would then be stale when their commands run.
    const whole = inOneStep(() => runToEnd(this.#withOutput(inOneStep(run))));
    return this.#run(whole, needsSpace);
  }

  /** Like `command`, but the event loop runs between the steps. To the machine it is still one input, with one output. Call it in a request. */
  commandInSteps<T>(steps: Steps<T>, needsSpace: boolean = false): Promise<T> {
    return this.#run(this.#withOutput(steps), needsSpace);
  }

  async #run<T>(withOutput: Steps<Outcome<T, Event>>, needsSpace: boolean): Promise<T> {
    while (this.#paused !== undefined) await this.#paused.promise;
    if (this.#isStopped) throw this.#unavailable();
    if (this.#pipeline.pendingBytes > MAX_PENDING_BYTES) {
      throw new MesarchError("exhausted", "too many changes are waiting to be stored", { remedy: "Check the masters and etcd, and try again." });
    }
    if (needsSpace && this.isStoreFullerThan(USABLE_SHARE_OF_STORE)) {
      this.#refreshUsageWhileFull();
      throw new MesarchError("exhausted", "the framework's store is nearly full", { remedy: "Remove definitions that are no longer needed." });
    }
    let step: ReturnType<typeof withOutput.next>;
    try {
      const pace = pacer(this.#options.clock);
      while ((step = withOutput.next()).done !== true) {
        const nextTurn = pace();
        if (nextTurn === undefined) continue;
        if (this.#paused === undefined) holdChanges((this.#paused = Promise.withResolvers()).promise);
        await nextTurn;
        if (this.#isStopped) throw this.#unavailable();
      }
    } catch (error) {
      // Any other error is a bug that may have left the state half changed. The next term loads the stored state.
      if (!(error instanceof MesarchError)) this.#stop({ error });
      throw error;
    } finally {
      this.#paused?.resolve();
      this.#paused = undefined;
    }
    const { result, output } = step.value;
    const stored = this.#release(output);
    chargeWrite(output?.bytes ?? 0, stored);
    if (!(await stored)) throw this.#unavailable();
    return result;
  }

  /** Like `#betweenCommands`, but it rejects once the runner has stopped, because a command may then remain half done. */
  readBetweenCommands<T>(run: () => T): Promise<T> {
    return this.#betweenCommands(() => {
      if (this.#isStopped) throw this.#unavailable();
      return run();
    });
  }

  /** Calls `run` when no command is paused. Usually that is immediately. */
  async #betweenCommands<T>(run: () => T | Promise<T>): Promise<T> {
    while (this.#paused !== undefined) await this.#paused.promise;
    return run();
  }

  /** Passes the result of background work to the machine. Unlike a command, it is never refused, and an error stops the framework. */
  input(run: () => void): void {
    void this.#betweenCommands(() => {
      if (this.#isStopped) return;
      this.guard(run);
      void this.flush();
    });
  }

  /** Runs work that has no caller to receive an error, such as a timer's. An error stops the framework instead of the process. */
  guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#stop({ error });
    }
  }

  /** Takes the machine's output in the next turn of the event loop. Resolves with whether it was stored. */
  flush(): Promise<boolean> {
    this.#scheduledFlush ??= new Promise<void>((resolve) => this.#options.clock.after(0, resolve)).then(() =>
      // The output of a paused command must not be taken in parts.
      this.#betweenCommands(() => {
        this.#scheduledFlush = undefined;
        return this.#release(runToEnd(this.#queueOutput()));
      }),
    );
    return this.#scheduledFlush;
  }

  /** Includes the writes that are not stored yet. */
  isStoreFullerThan(share: number): boolean {
    const { bytes, maxBytes } = this.#term.store.usage;
    return bytes + this.#pipeline.pendingBytes > maxBytes * share;
  }

  /** The store's limit rises when other stores shrink, but the masters report it only in the response to a call. Any key will do. */
  #refreshUsageWhileFull(): void {
    if (this.#isStopped || this.#cancelUsageRefresh !== undefined || !this.isStoreFullerThan(USABLE_SHARE_OF_STORE)) return;
    const repeat = (): void => {
      this.#cancelUsageRefresh = undefined;
      this.#refreshUsageWhileFull();
    };
    this.#cancelUsageRefresh = this.#options.clock.after(USAGE_REFRESH_MS, () => void this.#term.store.get("usage").then(repeat, repeat));
  }

  async #readEvents(): Promise<void> {
    let pace = pacer(this.#options.clock);
    for await (const event of this.#term.session.events) {
      // One event can have the offers of a thousand agents.
      for (const part of event.type === "offers" ? event.offers.map((offer) => ({ ...event, offers: [offer] })) : [event]) {
        while (this.#paused !== undefined) {
          await this.#paused.promise;
          // The events get a whole turn before the next long command.
          pace = pacer(this.#options.clock);
        }
        if (this.#isStopped) return;
        this.#machine.handle(part);
        void this.flush();
        await pace();
      }
    }
  }

  /** The output is taken before any other input, so that it has no writes of another caller's command. */
  *#withOutput<T>(command: Steps<T>): Steps<Outcome<T, Event>> {
    const result = yield* command;
    return { result, output: yield* this.#queueOutput() };
  }

  /** Returns undefined if the runner has stopped. */
  *#queueOutput(): Steps<QueuedOutput<Event> | undefined> {
    if (this.#isStopped) return undefined;
    try {
      const { writes, calls, events, wakeAt } = this.#machine.take(this.#pipeline.pendingBytes);
      const { clock } = this.#options;
      this.#cancelTimer();
      if (wakeAt !== undefined && wakeAt <= clock.now()) void this.flush();
      else if (wakeAt !== undefined) this.#cancelTimer = clock.after(wakeAt - clock.now(), () => void this.flush());
      let bytes = 0;
      for (const changes of writes) {
        yield;
        const pendingBefore = this.#pipeline.pendingBytes;
        this.#pipeline.write(changes).catch(() => {});
        bytes += this.#pipeline.pendingBytes - pendingBefore;
      }
      return { calls, events, bytes };
    } catch (error) {
      this.#stop({ error });
      return undefined;
    }
  }

  /** Makes the calls and publishes the events once the writes are stored. Resolves with whether they were. */
  async #release(output: QueuedOutput<Event> | undefined): Promise<boolean> {
    if (output === undefined) return false;
    const { calls, events } = output;
    try {
      // A failure also rejects the last write, which waits for all earlier ones. Batches resume from it in their order.
      await this.#pipeline.write([]);
      if (calls.length > 0) this.#sending = this.#sending.then(() => this.#sendAll(calls));
      for (const event of events) this.#unpublished.push(event);
      for (const pace = pacer(this.#options.clock); this.#unpublished.length > 0;) {
        this.#options.onEvent(this.#unpublished.shift()!);
        const nextTurn = pace();
        if (nextTurn !== undefined) await nextTurn;
      }
      this.#refreshUsageWhileFull();
      return true;
    } catch (error) {
      this.#stop({ error });
      return false;
    }
  }

  async #sendAll(calls: readonly Call[]): Promise<void> {
    const pace = pacer(this.#options.clock);
    for (const call of calls) {
      if (this.#callsInFlight >= MAX_CALLS_IN_FLIGHT) await new Promise<void>((resolve) => (this.#onCallSettled = resolve));
      if (this.#isStopped) return;
      if ("role" in call) this.#roles.set(call.role, call.type === "addRole");
      else if ("inverseOfferId" in call) void this.#respond(call);
      // Delivery is best effort in any case, so the machine repeats a message until it sees the effect.
      else if (call.type === "message") this.#term.session.message(call.agentId, call.executorId, call.data).catch(() => {});
      else void this.#send(call);
      await pace();
    }
  }

  async #send(call: TrackerCall): Promise<void> {
    this.#callsInFlight += 1;
    try {
      await makeCall(this.#term.session, call);
    } catch (error) {
      if (!this.#isStopped) this.#options.log.warn("a call to the masters failed", { call: call.type, error });
      this.input(() => this.#machine.callFailed(call, error));
    }
    this.#callsInFlight -= 1;
    this.#onCallSettled();
  }

  /** Retries until it succeeds, because the machine waits for the next inverse offer, which the master sends only after a response. */
  async #respond({ type, inverseOfferId, refuseSeconds }: InverseOfferResponse): Promise<void> {
    while (!this.#isStopped) {
      try {
        return await this.#term.session[type](inverseOfferId, { refuseSeconds });
      } catch {
        await new Promise<void>((resolve) => this.#options.clock.after(RESPONSE_RETRY_MS, resolve));
      }
    }
  }

  /** Errors that follow from the end of the term are not failures. */
  #stop(failure?: { readonly error: unknown }): void {
    this.#isStopped = true;
    this.#cancelTimer();
    this.#cancelUsageRefresh?.();
    if (failure === undefined || this.#term.signal.aborted) this.#stopped.resolve();
    else this.#stopped.reject(failure.error);
  }

  #unavailable(): MesarchError {
    return new MesarchError("unavailable", `this instance of the ${this.#options.name} framework is no longer active`, {
      remedy: "Repeat the request. It may already have taken effect.",
    });
  }
}
