/**
 * Executors of this host, whatever carries their words: a stream of events each, and calls. What they say is decided by the
 * agent's machine; this only keeps who is to hear the answer (Mesos 11).
 */
import { denial } from "../core/authorization/policy.ts";
import type { Input } from "../core/agent/input.ts";
import type { Output } from "../core/agent/output.ts";
import type { ConnectionId } from "../core/agent/state.ts";
import { executorCallError } from "../core/validation/executor-call.ts";
import type { Caller } from "../model/caller.ts";
import { type Call, Call_Type as CallType, type Event } from "../wire/gen/mesos/v1/executor/executor.ts";
import type { Status } from "./status.ts";
import { Shares } from "../base/shares.ts";
import { consumerOf } from "../model/consumer.ts";
import { limits } from "../model/limits.ts";
import { pools } from "../model/pools.ts";

export interface ExecutorSink {
  event(event: Event): void;
  /** The last word. `refusal`: there was none before. */
  close(refusal?: Status): void;
  /** Ends the stream as a lost connection would, so that the executor subscribes again. */
  abort(): void;
}

/** Who speaks for an executor. */
export interface Peer {
  readonly caller: Caller;
  /** It is a process of this host. */
  readonly isFromHere: boolean;
}

/** The run of the executor that a call names. */
type RunOf = (call: Call) => { readonly id: string; readonly hasToken: boolean } | undefined;

type Said = Extract<Output, { kind: "toExecutor" | "closeExecutor" | "executorReply" }>;

const ACCEPTED: Status = { code: 202, message: "" };

export class ExecutorSessions {
  /** False: there is no room for it now. */
  readonly #submit: (input: Input) => boolean;
  readonly #deliver: (input: Input) => void;
  readonly #runOf: RunOf;
  readonly #sinks = new Map<ConnectionId, ExecutorSink>();
  readonly #unanswered = new Map<number, (answer: Status) => void>();
  readonly #hasRunWithoutToken: () => boolean;
  readonly #queued = new Shares(limits.mailboxInputs, pools.executorCallsPerConsumer);
  #last = 0;

  /** `runOf`: default: nobody is asked for a token. */
  constructor(
    submit: (input: Input) => boolean,
    deliver: (input: Input) => void,
    runOf: RunOf = () => undefined,
    hasRunWithoutToken: () => boolean = () => false,
  ) {
    this.#hasRunWithoutToken = hasRunWithoutToken;
    this.#runOf = runOf;
    this.#submit = submit;
    this.#deliver = deliver;
  }

  /** Checks the peer before its call is read. Returns a refusal if it cannot be any executor of this agent. */
  admit({ caller, isFromHere }: Peer): Status | undefined {
    if (caller.kind === "anybody") return isFromHere && this.#hasRunWithoutToken() ? undefined : { code: 401, message: NO_TOKEN };
    const why = denial({}, caller, "serveExecutor", { owner: caller.principal });
    return why === undefined ? undefined : { code: 403, message: why };
  }

  /** SUBSCRIBE. Returns what to call when the connection has ended. */
  subscribe(call: Call, sink: ExecutorSink, peer: Peer): () => void {
    const connection = ++this.#last;
    this.#sinks.set(connection, sink);
    const denied = this.#denial(call, peer);
    if (denied !== undefined) this.#close(connection, denied);
    else if (!this.#submit({ kind: "executorSubscribed", connection, call })) this.#close(connection, BUSY);
    return () => {
      if (this.#sinks.delete(connection)) this.#deliver({ kind: "executorClosed", connection });
    };
  }

  /** Any other call. */
  call(call: Call, peer: Peer): Promise<Status> {
    const malformed = executorCallError(call);
    if (malformed !== undefined) return Promise.resolve({ code: 400, message: malformed });
    // Answered before anybody looks who it is, as by Mesos.
    if (call.type === CallType.HEARTBEAT) return Promise.resolve(ACCEPTED);
    const denied = this.#denial(call, peer);
    if (denied !== undefined) return Promise.resolve(denied);
    const consumer = consumerOf(peer.caller);
    if (!this.#queued.tryAcquire(consumer)) return Promise.resolve(BUSY);
    const token = ++this.#last;
    return new Promise((resolve) => {
      this.#unanswered.set(token, (answer) => {
        this.#queued.release(consumer);
        resolve(answer);
      });
      if (!this.#submit({ kind: "executorCall", token, call })) this.#answer(token, BUSY);
    });
  }

  say(output: Said): void {
    if (output.kind === "executorReply") return this.#answer(output.token, output);
    if (output.kind === "toExecutor") return this.#sinks.get(output.connection)?.event(output.event);
    const { code, message = "" } = output;
    this.#close(output.connection, code === undefined ? undefined : { code, message });
  }

  /** The agent ends: executors go on, and come back to the next one. */
  end(): void {
    const sinks = [...this.#sinks.values()];
    this.#sinks.clear();
    for (const sink of sinks) sink.abort();
    for (const token of [...this.#unanswered.keys()]) this.#answer(token, BUSY);
  }

  /** The machine does not check tokens, and may know the executor by the time it takes the call. So an unknown one is refused here. */
  #denial(call: Call, { caller, isFromHere }: Peer): Status | undefined {
    if (caller.kind === undefined) return undefined;
    const run = this.#runOf(call);
    // An executor that was given no token may call without one, from this host.
    if (caller.kind === "anybody") return run?.hasToken === false && isFromHere ? undefined : { code: 401, message: NO_TOKEN };
    if (run === undefined && caller.kind === "executor") return { code: 400, message: "Executor cannot be found" };
    const why = denial({}, caller, "serveExecutor", { owner: run?.id });
    return why === undefined ? undefined : { code: 403, message: why };
  }

  #close(connection: ConnectionId, refusal?: Status): void {
    const sink = this.#sinks.get(connection);
    this.#sinks.delete(connection);
    sink?.close(refusal);
  }

  #answer(token: number, { code, message }: Status): void {
    const answer = this.#unanswered.get(token);
    this.#unanswered.delete(token);
    answer?.({ code, message });
  }
}

const NO_TOKEN = "This executor must authenticate with the token in MESOS_EXECUTOR_AUTHENTICATION_TOKEN";
const BUSY: Status = { code: 503, message: "The agent has too much to do, or is ending; try again" };
