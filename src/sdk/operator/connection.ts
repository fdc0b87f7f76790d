/** The connection of `OperatorClient`: follows the leader, and retries calls across failovers until their timeout. */
import { connectivityState, status, type ServiceError } from "@grpc/grpc-js";
import { anySignal, onAbort, withDeadline } from "../../util/async/abort.ts";
import { systemClock, type Clock } from "../../util/async/clock.ts";
import { compareEpochs, NO_EPOCH, type Epoch } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import { LEADER_KEY } from "../../core/model/metadata-keys.ts";
import { OperatorServiceClient, OperatorRequest, type OperatorResponse, type TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import { invalidArgument, numberOf, objectOf, optionsOf, stringOf } from "../arguments.ts";
import { Channels, traceMetadata } from "../transport/channels.ts";
import { grpcError } from "../errors.ts";
import { GrpcTransport } from "../transport/grpc-transport.ts";
import { LeaderTracker, type Leader } from "../discovery/leader.ts";
import { type OwnCredentials, ownCredentials } from "../transport/own-credentials.ts";
import { connectBackoff } from "../transport/connect-backoff.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";
import { traceCall, type TraceHeaders } from "../tracing.ts";
import type { OperatorOptions, ReadOptions, Request, Succession } from "./options.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { AttemptTimeouts } from "../../util/async/attempt-timeouts.ts";
import { startTimeout } from "../../util/async/timeout.ts";

type Answer = NonNullable<OperatorResponse["answer"]>;
type AnswerCase = Answer["$case"];
type AnswerValue<C extends AnswerCase> = Extract<Answer, { $case: C }>["value"];

/** A call without a response is retried after this long, because a frozen leader does not close its sockets. */
const ATTEMPT_MS = 5_000;
/** The limit doubles up to this while attempts time out, so that a slow leader can finish one. */
const MAX_ATTEMPT_MS = 40_000;
/** After a handover, the former leader's last responses may arrive just after the announcement of its successor. */
const LAST_RESPONSE_MS = 250;
/** A channel is idle after the master has closed its connection, and the next call opens a new one. */
const USABLE_STATES: ReadonlySet<connectivityState> = new Set([connectivityState.READY, connectivityState.IDLE]);

type Ask<T> = (address: string, signal: AbortSignal, timeoutMs: number) => Promise<T>;

export class OperatorConnection implements Disposable {
  readonly masters: Channels;
  readonly tracker: LeaderTracker;
  /** Separate from the channels to masters, because they are closed when they are idle. */
  readonly agents: Channels;
  readonly own: OwnCredentials;
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly #trace: TraceHeaders | undefined;
  #turn: number = 0;
  /** The leadership whose latest attempt got no response. */
  #unresponsive: Leader | undefined;

  constructor(options: OperatorOptions) {
    const own = ownCredentials(objectOf("options", options));
    this.own = own;
    this.masters = new Channels(own.toMasters);
    this.tracker = new LeaderTracker(options, { transport: new GrpcTransport(this.masters, own.identity) });
    this.agents = new Channels(own.toAgents);
    this.timeoutMs = numberOf("timeoutMs", options.timeoutMs ?? 10_000);
    this.clock = options.clock ?? systemClock;
    this.#trace = options.trace;
  }

  /** Resolves with the leader, once there is one newer than `after`. */
  async nextLeader(after: Epoch = NO_EPOCH, options: CallOptions = {}): Promise<Leader> {
    const timeoutMs = optionsOf(options).timeoutMs ?? this.timeoutMs;
    using deadline = withDeadline(options.signal ?? undefined, timeoutMs, this.clock);
    // Awaited here: the deadline ends with this function.
    return await this.tracker.next(after, deadline.signal, false).catch((error: unknown) => {
      throw options.signal?.aborted ? error : this.tracker.noLeader(timeoutMs);
    });
  }

  /** Any request, with the envelope of its answer: the epoch and revision it is true for. */
  async call(given: Request, options: ReadOptions = {}): Promise<OperatorResponse> {
    const request = completeRequest(given);
    return this.retry(request.$case, options, (address, signal, timeoutMs) => this.#call(address, request, { ...options, timeoutMs, signal }));
  }

  /** Retries across leaders until there is a response or the timeout has passed. */
  async retry<T>(what: string, options: ReadOptions, ask: Ask<T>): Promise<T> {
    const timeoutMs = optionsOf(options).timeoutMs ?? this.timeoutMs;
    using deadline = withDeadline(options.signal ?? undefined, timeoutMs, this.clock);
    const { signal } = deadline;
    const pauses = connectBackoff();
    const timeouts = new AttemptTimeouts(ATTEMPT_MS, MAX_ATTEMPT_MS, this.clock);
    let last: unknown;
    try {
      for (;;) {
        const address = options.allowStale ? this.#anyMaster() : (await this.tracker.next(NO_EPOCH, signal, false)).address;
        const { leader } = this.tracker;
        const epoch = leader?.epoch ?? NO_EPOCH;
        const attempt = timeouts.begin(address);
        const superseded = new AbortController();
        const stopWatching = this.#onSuperseded(address, () => superseded.abort());
        using either = anySignal([signal, superseded.signal]);
        try {
          const response = await ask(address, either.signal, attempt.timeoutMs);
          if (address === leader?.address) this.#unresponsive = undefined;
          return response;
        } catch (error) {
          if (superseded.signal.aborted && !signal.aborted) continue;
          if (address === leader?.address) this.#unresponsive = signal.aborted || isWorthRepeating(error) ? leader : undefined;
          attempt.end({ timedOut: (error as { cause?: ServiceError } | undefined)?.cause?.code === status.DEADLINE_EXCEEDED });
          // An attempt that the deadline cut short explains less than the one before it.
          last = signal.aborted ? (last ?? error) : error;
          if (signal.aborted || !isWorthRepeating(error)) throw error;
        } finally {
          stopWatching();
        }
        await this.tracker.pause(pauses.next().value, epoch, signal);
      }
    } catch (error) {
      if (options.signal?.aborted) throw options.signal.reason;
      if (!signal.aborted) throw error;
      const { leader } = this.tracker;
      if (leader === undefined || last === undefined || this.tracker.isLockedOut) throw this.tracker.noLeader(timeoutMs);
      throw new MesarchError("timed_out", `${what}: ${leader.address} did not answer within ${timeoutMs} ms`, {
        cause: last === signal.reason ? undefined : last,
      });
    }
  }

  /** Calls back shortly after another master has become the leader: a host without power closes no connection. Returns the cancel function. */
  #onSuperseded(address: string, callback: () => void): () => void {
    let cancelTimeout: (() => void) | undefined;
    const stopWatching = this.tracker.onLeader((leader) => {
      if (leader.address !== address) cancelTimeout ??= startTimeout(LAST_RESPONSE_MS, callback, this.clock);
    });
    return () => {
      stopWatching();
      cancelTimeout?.();
    };
  }

  #note(tasks: readonly TaskView[]): void {
    for (const { agentAddress, agentPrincipal } of tasks) if (agentPrincipal !== undefined) this.own.certified.add(hostOf(agentAddress));
  }

  async query<C extends AnswerCase>(request: Request, expected: C, options: ReadOptions): Promise<AnswerValue<C>> {
    const { answer } = await this.call(request, options);
    if (answer?.$case === "tasks") this.#note(answer.value.tasks);
    for (const { record } of answer?.$case === "agents" ? answer.value.agents : []) {
      if (record?.principal !== undefined) this.own.certified.add(hostOf(record.address));
    }
    if (answer?.$case === expected) return answer.value as AnswerValue<C>;
    throw new MesarchError("internal", `${request.$case} got an unexpected answer: ${answer?.$case ?? "nothing"}`, {
      remedy: "Use a client of the same version as the cluster.",
    });
  }

  /** Sends a command that ends a leadership. The leader may exit before it responds, so a successor counts as the response. */
  succession(order: Request, options: CallOptions): Promise<Succession> {
    return this.traced(order, options, (traced) => this.#succeeded(order, traced));
  }

  async #succeeded(order: Request, options: CallOptions): Promise<Succession> {
    const from = await this.nextLeader(NO_EPOCH, options);
    const over = new AbortController();
    using either = anySignal([options.signal, over.signal]);
    const sent = this.#sendOnce(from, order, { ...options, signal: either.signal }).then(
      () => {},
      (error: unknown) => {
        if (!(error instanceof MesarchError) || !["unavailable", "timed_out"].includes(error.code)) throw error;
      },
    );
    const next = this.nextLeader(from.epoch, { ...options, signal: either.signal });
    try {
      // Whichever comes first: a refusal, or a successor of one that does not answer any more.
      await Promise.race([next, sent]);
      return { from, to: await next };
    } finally {
      over.abort();
      await Promise.allSettled([next, sent]);
    }
  }

  /** The command is not retried, so it waits for a connection. It is not sent once the client knows that the leadership has ended. */
  async #sendOnce(leader: Leader, command: Request, options: CallOptions & { readonly signal: AbortSignal }): Promise<void> {
    const channel = this.masters.to(leader.address);
    await this.tracker.untilUsable(leader.address, () => USABLE_STATES.has(channel.getConnectivityState(false)), options.signal);
    if (compareEpochs(this.tracker.leader?.epoch ?? NO_EPOCH, leader.epoch) === 0) await this.#call(leader.address, command, options);
  }

  command(request: Request, options: CallOptions): Promise<string> {
    return this.traced(request, options, async (traced) => (await this.query(request, "done", traced)).message);
  }

  async traced<T>({ $case }: Request, options: CallOptions, order: (options: CallOptions) => Promise<T>): Promise<T> {
    const trace = traceCall(`mesarch.v1.OperatorService/${$case.replace(/[A-Z]/g, "_$&").toUpperCase()}`, {}, optionsOf(options), this.#trace);
    try {
      const result = await order({ ...options, ...trace.headers });
      trace.end();
      return result;
    } catch (error) {
      trace.fail(error);
      throw error;
    }
  }

  /** Returns the leader while it responds, and otherwise each master in turn, except those behind a failed link. */
  #anyMaster(): string {
    const { leader } = this.tracker;
    if (leader !== undefined && leader !== this.#unresponsive) return leader.address;
    const connected = this.tracker.connectedAddresses;
    const addresses = connected.length > 0 ? connected : this.tracker.addresses;
    return addresses[this.#turn++ % addresses.length]!;
  }

  #call(address: string, request: Request, options: ReadOptions): Promise<OperatorResponse> {
    const { signal, timeoutMs = this.timeoutMs } = options;
    const client = this.masters.client(OperatorServiceClient, address);
    const message: OperatorRequest = { allowStale: options.allowStale ?? false, call: request };
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      const call = client.call(message, traceMetadata(options), callTimeout(timeoutMs), (error: ServiceError | null, response: OperatorResponse) => {
        stopListening();
        if (error === null) return resolve(response);
        const [leader] = error.metadata?.get(LEADER_KEY) ?? [];
        if (leader !== undefined) this.tracker.learn(String(leader));
        reject(signal?.aborted ? signal.reason : grpcError(error, `${request.$case} at ${address}`));
      });
      const stopListening = onAbort(signal, () => call.cancel());
    });
  }

  [Symbol.dispose](): void {
    this.tracker[Symbol.dispose]();
    this.agents[Symbol.dispose]();
  }
}

/** Fills in protobuf's defaults. Throws "invalid" for a request that cannot be encoded. */
function completeRequest(given: Request): Request {
  const name = stringOf("request.$case", objectOf("request", given).$case);
  const value = objectOf("request.value", given.value ?? {});
  try {
    const request = OperatorRequest.fromPartial({ call: { $case: name, value } as Request });
    OperatorRequest.encode(request);
    if (request.call !== undefined) return request.call;
  } catch (cause) {
    throw new MesarchError("invalid", `request.value of ${name} has a field of the wrong type: ${(cause as Error).message}`, { cause });
  }
  throw invalidArgument("request.$case", "the name of an operator call", name);
}

/** As a uint32: Infinity becomes the largest value. */
export function countOf(name: string, given: number): number {
  return Math.min(Math.ceil(numberOf(name, given)), 2 ** 32 - 1);
}

/** Commands are idempotent, except those that end a leadership, which are not retried. */
function isWorthRepeating(error: unknown): boolean {
  const { cause } = error as { cause?: ServiceError };
  return cause?.code === status.UNAVAILABLE || cause?.code === status.DEADLINE_EXCEEDED || cause?.code === status.CANCELLED;
}
