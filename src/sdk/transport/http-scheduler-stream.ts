/**
 * A scheduler subscription over HTTP, with its calls on separate connections. They fail together: losing a connection with a
 * call in flight also ends the subscription. This matches gRPC, where both share one stream.
 */
import type { ClientRequest, IncomingMessage } from "node:http";
import { Fifo } from "../../util/async/fifo.ts";
import { CALL_HEADER, REPLY_HEADER } from "../../core/model/sdk-http.ts";
import { NumberedCall, Reply, type SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { Call, Call_Type, Event, Event_Type } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { httpRefusal } from "../errors.ts";
import {
  type HttpResponse,
  type HttpClient,
  describeHttpError,
  MAX_REDIRECTS,
  type HttpRequestOptions,
  readResponse,
  limitSilence,
} from "./http-client.ts";
import { HttpPipeline } from "./http-pipeline.ts";
import { onRecords } from "./http-records.ts";
import { headersOf } from "../tracing.ts";
import type { Ending, SchedulerStream, StreamHandlers } from "./transport.ts";
import { startTimeout } from "../../util/async/timeout.ts";

const PATH = "/api/v1/scheduler";
const PROTOBUF = "application/x-protobuf";
/** The leader is considered lost after this many heartbeat intervals without data. */
const MISSED_HEARTBEATS = 3;
/** The Mesos default, used until the leader announces its interval. */
const HEARTBEAT_MS = 15_000;
/** A call waits only for its registry write, so a longer silence counts as a failure. */
const CALL_IDLE_TIMEOUT_MS = 30_000;
/** Limits on calls in flight: for ordered calls, and for urgent calls, which may overtake the others. */
const MAX_ORDERED_CALLS = 64;
const MAX_URGENT_CALLS = 8;
/** Matches the response to a call whose subscription the master does not have. The call was not applied, and the stream is about to end. */
const NOT_SUBSCRIBED = /^(Framework (cannot be found|is not subscribed)|The stream )/;
/** How long to wait for the stream to end after such a response. */
const END_WAIT_MS = 2_000;

/** A FIFO queue of calls, of which at most `width` are in flight. */
class Lane {
  readonly waiting = new Fifo<NumberedCall>();
  width: number;
  running = 0;

  constructor(width: number) {
    this.width = width;
  }
}

export class HttpSchedulerStream implements SchedulerStream {
  isConnected = false;
  readonly #client: HttpClient;
  readonly #address: string;
  readonly #handlers: StreamHandlers<SchedulerItem>;
  readonly #request: ClientRequest;
  readonly #closed = new AbortController();
  /** The width is 1 until a response confirms which address accepts calls. */
  readonly #inOrder = new Lane(1);
  #pipeline: HttpPipeline;
  readonly #urgent = new Lane(MAX_URGENT_CALLS);
  /** Calls that were sent and have no response yet. */
  readonly #inFlight = new Set<NumberedCall>();
  /** The `Mesos-Stream-Id` for calls. Undefined before the subscription starts, and when it is about to end. */
  #id: string | undefined;
  /** True for a mesarch master, which recognizes a call that is sent twice. */
  #deduplicatesCalls = false;
  /** The number of events received. */
  #events = 0;
  /** Replies that wait for the events that the master sent before them, which arrive on another connection. */
  readonly #early = new Fifo<Reply>();
  #cancelEndTimeout: (() => void) | undefined;
  #cancelSilenceLimit: () => void;

  constructor(client: HttpClient, address: string, subscribe: Uint8Array, handlers: StreamHandlers<SchedulerItem>) {
    this.#client = client;
    this.#address = address;
    this.#handlers = handlers;
    this.#pipeline = new HttpPipeline(address, CALL_IDLE_TIMEOUT_MS, client.options);
    this.#request = client.open(address, { ...toRequest(NumberedCall.decode(subscribe)), silenceMs: 0 });
    this.#cancelSilenceLimit = limitSilence(this.#request, MISSED_HEARTBEATS * HEARTBEAT_MS);
    this.#request.once("socket", (socket) => {
      if (socket.connecting) socket.once("connect", () => (this.isConnected = true));
      else this.isConnected = true;
    });
    this.#request.on("error", (error) => this.#fail(error));
    this.#request.on("response", (response) => {
      if (response.statusCode === 200) this.#begin(response);
      else
        readResponse(response).then(
          (refusal) => this.#refused(refusal),
          (error: Error) => this.#fail(error),
        );
    });
  }

  send(call: Uint8Array, urgent = false): void {
    const lane = urgent ? this.#urgent : this.#inOrder;
    lane.waiting.push(NumberedCall.decode(call));
    this.#drain(lane);
  }

  cancel(): void {
    this.#close();
  }

  async close(notice: Uint8Array): Promise<void> {
    const id = this.#id;
    // No further calls are sent.
    this.#id = undefined;
    // Apache Mesos does not distinguish a close from a lost connection.
    if (id !== undefined && this.#deduplicatesCalls) {
      const { headers, ...rest } = toRequest(NumberedCall.decode(notice));
      const limits = { silenceMs: 0, signal: this.#closed.signal };
      await this.#client.follow(this.#address, { ...rest, ...limits, headers: { ...headers, "Mesos-Stream-Id": id } }).catch(() => {});
    }
    this.#close();
  }

  #begin(response: IncomingMessage): void {
    this.#id = String(response.headers["mesos-stream-id"] ?? "");
    this.#deduplicatesCalls = response.headers[REPLY_HEADER] !== undefined;
    onRecords(
      response,
      (record) => {
        this.#events += 1;
        this.#event(Event.decode(record));
        this.#deliverReplies();
      },
      (ending) => this.#end(ending),
    );
    this.#drain(this.#inOrder);
    this.#drain(this.#urgent);
  }

  #event(event: Event): void {
    const seconds = event.subscribed?.heartbeatIntervalSeconds;
    if (seconds !== undefined && seconds > 0) {
      this.#cancelSilenceLimit();
      this.#cancelSilenceLimit = limitSilence(this.#request, MISSED_HEARTBEATS * seconds * 1_000);
    }
    if (!this.#closed.signal.aborted) this.#handlers.onItem({ item: { $case: "event", value: event } });
  }

  /** Handles a SUBSCRIBE that was redirected or rejected. */
  #refused({ status, text, redirectAddress }: HttpResponse): void {
    if (this.#closed.signal.aborted) return;
    // Mesos answers 404 as it starts.
    if (status === 307 || status === 404 || status === 503) {
      this.#handlers.onItem({ item: { $case: "notLeading", value: { leaderAddress: redirectAddress ?? "" } } });
    } else if (status < 500 && status !== 401) this.#event({ type: Event_Type.ERROR, error: { message: text } });
    // A 401 may be temporary: this master may soon know the credentials, or the next leader may.
    const refusal = status === 401 ? httpRefusal(status, text, this.#address) : undefined;
    this.#end({ reason: text, broke: status === 401 || (status >= 500 && status !== 503), refusal });
  }

  #drain(lane: Lane): void {
    while (this.#id !== undefined && !this.#closed.signal.aborted && lane.running < lane.width && lane.waiting.length > 0) {
      lane.running += 1;
      void this.#sendCall(lane.waiting.shift()!, this.#id, lane).then(() => {
        lane.running -= 1;
        this.#drain(lane);
      });
    }
  }

  async #sendCall(numbered: NumberedCall, id: string, lane: Lane): Promise<void> {
    const { headers, ...rest } = toRequest(numbered);
    const request = { ...rest, headers: { ...headers, "Mesos-Stream-Id": id }, silenceMs: CALL_IDLE_TIMEOUT_MS, signal: this.#closed.signal };
    this.#inFlight.add(numbered);
    try {
      const response = await (lane === this.#inOrder ? this.#sendPipelined(request) : this.#client.follow(this.#address, request));
      if (!this.#inFlight.delete(numbered)) return;
      if ((response.status === 400 || response.status === 403) && NOT_SUBSCRIBED.test(response.text)) return this.#awaitStreamEnd(response.text);
      this.#queueReply(numbered, response);
      // Fail the queued calls too, so that they do not overtake this call when it is retried.
      if (response.status === 503) for (const next of lane.waiting.take(lane.waiting.length)) this.#queueReply(next, response);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).syscall === "connect") this.#inFlight.delete(numbered);
      this.#fail(error as Error);
    }
  }

  async #sendPipelined(request: HttpRequestOptions): Promise<HttpResponse> {
    let response = await this.#pipeline.request(request);
    // Only the first call can be redirected, because a master that loses leadership ends the subscription.
    for (let i = 0; i < MAX_REDIRECTS && this.#inOrder.width === 1 && response.redirectAddress !== undefined; i += 1) {
      this.#pipeline[Symbol.dispose]();
      this.#pipeline = new HttpPipeline(response.redirectAddress, CALL_IDLE_TIMEOUT_MS, this.#client.options);
      response = await this.#pipeline.request(request);
    }
    if (response.redirectAddress === undefined) this.#inOrder.width = MAX_ORDERED_CALLS;
    return response;
  }

  #queueReply({ number }: NumberedCall, { status, text, headers }: HttpResponse): void {
    const { epoch, revision = 0, mark, events } = replyIn(headers[REPLY_HEADER]);
    // A 307 that could not be followed comes from a master that does not know the leader yet.
    const code = status === 307 ? 503 : status;
    this.#early.push({ number, code, message: code < 300 ? "" : text, epoch, revision, mark, events });
    this.#deliverReplies();
  }

  /** Delivers each reply once the events that the master sent before it have been delivered. */
  #deliverReplies(): void {
    while (!this.#closed.signal.aborted && this.#early.length > 0 && (this.#early.peek()!.events ?? 0) <= this.#events) {
      this.#handlers.onItem({ item: { $case: "reply", value: this.#early.shift()! } });
    }
  }

  /** Waits briefly for the stream to end, because it gives a more precise reason, such as a failover of the framework to another process. */
  #awaitStreamEnd(reason: string): void {
    this.#id = undefined;
    this.#cancelEndTimeout ??= startTimeout(END_WAIT_MS, () => this.#end({ reason, broke: true }));
  }

  #fail(error: Error): void {
    this.#end({ reason: describeHttpError(error), broke: true });
  }

  #end(ending: Ending): void {
    if (this.#closed.signal.aborted) return;
    this.#close();
    this.#handlers.onEnd(ending);
  }

  #close(): void {
    if (this.#closed.signal.aborted) return;
    const unknown = [...this.#inFlight];
    this.#inFlight.clear();
    this.#closed.abort();
    this.#cancelEndTimeout?.();
    this.#request.destroy();
    this.#pipeline[Symbol.dispose]();
    if (this.#deduplicatesCalls) return;
    // Fail these calls so that they are not resent: Apache Mesos would report the tasks as never started, although they may be running.
    for (const { number, call } of unknown) {
      if (call?.type !== Call_Type.ACCEPT) continue;
      const message = "the connection was lost before it was answered";
      this.#handlers.onItem({ item: { $case: "reply", value: { number, code: 500, message, epoch: undefined, revision: 0, mark: undefined } } });
    }
  }
}

function toRequest({
  call,
  traceparent,
  traceBaggage,
  ...metadata
}: NumberedCall): Pick<HttpRequestOptions, "path" | "body"> & { readonly headers: Record<string, string> } {
  const header = NumberedCall.encode({ ...metadata, call: undefined, traceparent: "" }).finish();
  return {
    path: PATH,
    body: Call.encode(call ?? {}).finish(),
    headers: {
      "Content-Type": PROTOBUF,
      Accept: PROTOBUF,
      [CALL_HEADER]: Buffer.from(header).toString("base64"),
      ...headersOf({ traceparent, ...traceBaggage }),
    },
  };
}

/** Returns an empty object if the master did not send the header. */
function replyIn(header: string | readonly string[] | undefined): Partial<Reply> {
  return header === undefined ? {} : Reply.decode(Buffer.from(String(header), "base64"));
}
