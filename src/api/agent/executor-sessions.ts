/**
 * The sessions of this host's executors, independent of the transport: one event stream each, and calls. The agent's state machine
 * makes the decisions; this module routes its events and replies to the right connection (Mesos 11).
 */
import { denial } from "../../core/authorization/policy.ts";
import type { Input } from "../../core/agent/input.ts";
import type { Output } from "../../core/agent/output.ts";
import type { ConnectionId } from "../../core/agent/state.ts";
import { executorCallError } from "../../core/validation/executor-call.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { type Call, Call_Type as CallType, type Event } from "../../wire/gen/mesos/v1/executor/executor.ts";
import type { Status } from "../status.ts";
import { Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { pools } from "../../core/model/bounds/pools.ts";

export interface ExecutorSink {
  event(event: Event): void;
  /** Ends the stream. `refusal` is set if the subscription was rejected before any event was sent. */
  close(refusal?: Status): void;
  /** Ends the stream as a lost connection would, so that the executor subscribes again. */
  abort(): void;
}

/** The client that calls on behalf of an executor. */
export interface Peer {
  readonly caller: Caller;
  /** True if the client is a process on this host. */
  readonly isLocal: boolean;
}

/** Looks up the run of the executor that a call names. */
type RunOf = (call: Call) => { readonly id: string; readonly hasToken: boolean } | undefined;

type ExecutorOutput = Extract<Output, { kind: "toExecutor" | "closeExecutor" | "executorReply" }>;

const ACCEPTED: Status = { code: 202, message: "" };

export class ExecutorSessions {
  /** Returns false if the mailbox is full. */
  readonly #submit: (input: Input) => boolean;
  readonly #deliver: (input: Input) => void;
  readonly #runOf: RunOf;
  readonly #sinks = new Map<ConnectionId, ExecutorSink>();
  readonly #pendingReplies = new Map<number, (reply: Status) => void>();
  readonly #hasRunWithoutToken: () => boolean;
  readonly #queued = new Shares(limits.mailboxInputs, pools.executorCallsPerConsumer);
  #lastId = 0;

  /** Without `runOf`, no executor needs a token. */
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
  admit({ caller, isLocal }: Peer): Status | undefined {
    if (caller.kind === "anybody") return isLocal && this.#hasRunWithoutToken() ? undefined : { code: 401, message: NO_TOKEN };
    const reason = denial({}, caller, "serveExecutor", { owner: caller.principal });
    return reason === undefined ? undefined : { code: 403, message: reason };
  }

  /** Handles SUBSCRIBE. Returns a function to call when the connection closes. */
  subscribe(call: Call, sink: ExecutorSink, peer: Peer): () => void {
    const connection = ++this.#lastId;
    this.#sinks.set(connection, sink);
    const denied = this.#denial(call, peer);
    if (denied !== undefined) this.#close(connection, denied);
    else if (!this.#submit({ kind: "executorSubscribed", connection, call })) this.#close(connection, BUSY);
    return () => {
      if (this.#sinks.delete(connection)) this.#deliver({ kind: "executorClosed", connection });
    };
  }

  /** Handles every call except SUBSCRIBE. */
  call(call: Call, peer: Peer): Promise<Status> {
    const malformed = executorCallError(call);
    if (malformed !== undefined) return Promise.resolve({ code: 400, message: malformed });
    // As in Mesos, a heartbeat is accepted before the caller is checked.
    if (call.type === CallType.HEARTBEAT) return Promise.resolve(ACCEPTED);
    const denied = this.#denial(call, peer);
    if (denied !== undefined) return Promise.resolve(denied);
    const consumer = consumerOf(peer.caller);
    if (!this.#queued.tryAcquire(consumer)) return Promise.resolve(BUSY);
    const token = ++this.#lastId;
    return new Promise((resolve) => {
      this.#pendingReplies.set(token, (reply) => {
        this.#queued.release(consumer);
        resolve(reply);
      });
      if (!this.#submit({ kind: "executorCall", token, call })) this.#reply(token, BUSY);
    });
  }

  say(output: ExecutorOutput): void {
    if (output.kind === "executorReply") return this.#reply(output.token, output);
    if (output.kind === "toExecutor") return this.#sinks.get(output.connection)?.event(output.event);
    const { code, message = "" } = output;
    this.#close(output.connection, code === undefined ? undefined : { code, message });
  }

  /** Called when the agent stops. Executors keep running, and resubscribe when it has restarted. */
  end(): void {
    const sinks = [...this.#sinks.values()];
    this.#sinks.clear();
    for (const sink of sinks) sink.abort();
    for (const token of [...this.#pendingReplies.keys()]) this.#reply(token, BUSY);
  }

  /** Rejects unknown executors here: the machine does not check tokens, and may know the executor by the time it processes the call. */
  #denial(call: Call, { caller, isLocal }: Peer): Status | undefined {
    if (caller.kind === undefined) return undefined;
    const run = this.#runOf(call);
    // An executor that was given no token may call without one, from this host.
    if (caller.kind === "anybody") return run?.hasToken === false && isLocal ? undefined : { code: 401, message: NO_TOKEN };
    if (run === undefined && caller.kind === "executor") return { code: 400, message: "Executor cannot be found" };
    const reason = denial({}, caller, "serveExecutor", { owner: run?.id });
    return reason === undefined ? undefined : { code: 403, message: reason };
  }

  #close(connection: ConnectionId, refusal?: Status): void {
    const sink = this.#sinks.get(connection);
    this.#sinks.delete(connection);
    sink?.close(refusal);
  }

  #reply(token: number, { code, message }: Status): void {
    const reply = this.#pendingReplies.get(token);
    this.#pendingReplies.delete(token);
    reply?.({ code, message });
  }
}

const NO_TOKEN = "This executor must authenticate with the token in MESOS_EXECUTOR_AUTHENTICATION_TOKEN";
const BUSY: Status = { code: 503, message: "The agent is overloaded or shutting down; try again" };
