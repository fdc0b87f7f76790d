/**
 * A subscription over HTTP, and the calls beside it. The stream and its calls end together: a connection that is lost with a
 * call on it takes the subscription with it, as over gRPC, where both are one.
 */
import type { ClientRequest, IncomingMessage } from "node:http";
import { Fifo } from "../../async/fifo.ts";
import { CALL_HEADER, REPLY_HEADER } from "../../model/sdk-http.ts";
import { NumberedCall, Reply, type SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { Call, Call_Type, Event, Event_Type } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { httpRefusal } from "../errors.ts";
import { type HttpAnswer, type HttpClient, httpTrouble, MAX_REDIRECTS, type Question, readAnswer } from "./http-client.ts";
import { HttpPipeline } from "./http-pipeline.ts";
import { onRecords } from "./http-records.ts";
import { headersOf } from "../tracing.ts";
import { CLOSE_TIMEOUT_MS, type Ending, type SchedulerStream, type StreamHandlers } from "./transport.ts";

const PATH = "/api/v1/scheduler";
const PROTOBUF = "application/x-protobuf";
/** A leader that says nothing for this many of its heartbeats is gone. */
const MISSED_HEARTBEATS = 3;
/** Those of Mesos, until the leader says otherwise. */
const HEARTBEAT_MS = 15_000;
/** A call takes as long as its write: longer is no answer. */
const CALL_SILENCE_MS = 30_000;
/** Calls under way at once: of those that are done in their order, and of those that may overtake others. */
const IN_ORDER = 64;
const ASIDE = 8;
/** To a call of a subscription that the master does not have, or no longer: it was not done, and the stream is about to end. */
const NOT_SUBSCRIBED = /^(Framework (cannot be found|is not subscribed)|The stream )/;
/** How long it may take to end then. */
const PARTING_MS = 2_000;

/** Calls that wait for those before them. */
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
  readonly #over = new AbortController();
  /** One, until it is known that the master takes calls where it is thought to be. */
  readonly #inOrder = new Lane(1);
  #pipeline: HttpPipeline;
  readonly #aside = new Lane(ASIDE);
  /** Sent, and not answered. */
  readonly #underWay = new Set<NumberedCall>();
  /** What calls name; undefined before the subscription began, and when it is about to end. */
  #id: string | undefined;
  /** Of mesarch: it knows a call again that it had before. */
  #knowsCalls = false;
  /** Events heard. */
  #events = 0;
  /** Answers whose master had told more events before: those come on another connection. */
  readonly #early = new Fifo<Reply>();
  #parting: NodeJS.Timeout | undefined;

  constructor(client: HttpClient, address: string, subscribe: Uint8Array, handlers: StreamHandlers<SchedulerItem>) {
    this.#client = client;
    this.#address = address;
    this.#handlers = handlers;
    this.#pipeline = new HttpPipeline(address, CALL_SILENCE_MS, client.options);
    this.#request = client.open(address, { ...question(NumberedCall.decode(subscribe)), silenceMs: MISSED_HEARTBEATS * HEARTBEAT_MS });
    this.#request.once("socket", (socket) => {
      if (socket.connecting) socket.once("connect", () => (this.isConnected = true));
      else this.isConnected = true;
    });
    this.#request.on("error", (error) => this.#broke(error));
    this.#request.on("response", (answer) => {
      if (answer.statusCode === 200) this.#begin(answer);
      else
        readAnswer(answer).then(
          (refusal) => this.#refused(refusal),
          (error: Error) => this.#broke(error),
        );
    });
  }

  send(call: Uint8Array, urgent = false): void {
    const lane = urgent ? this.#aside : this.#inOrder;
    lane.waiting.push(NumberedCall.decode(call));
    this.#go(lane);
  }

  cancel(): void {
    this.#close();
  }

  async close(notice: Uint8Array): Promise<void> {
    const id = this.#id;
    // No further calls are sent.
    this.#id = undefined;
    // Apache Mesos does not distinguish a close from a lost connection.
    if (id !== undefined && this.#knowsCalls) {
      const { headers, ...rest } = question(NumberedCall.decode(notice));
      const limits = { silenceMs: CLOSE_TIMEOUT_MS, signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) };
      await this.#client.follow(this.#address, { ...rest, ...limits, headers: { ...headers, "Mesos-Stream-Id": id } }).catch(() => {});
    }
    this.#close();
  }

  #begin(answer: IncomingMessage): void {
    this.#id = String(answer.headers["mesos-stream-id"] ?? "");
    this.#knowsCalls = answer.headers[REPLY_HEADER] !== undefined;
    onRecords(
      answer,
      (record) => {
        this.#events += 1;
        this.#event(Event.decode(record));
        this.#passOn();
      },
      (ending) => this.#end(ending),
    );
    this.#go(this.#inOrder);
    this.#go(this.#aside);
  }

  #event(event: Event): void {
    const seconds = event.subscribed?.heartbeatIntervalSeconds;
    if (seconds !== undefined && seconds > 0) this.#request.setTimeout(MISSED_HEARTBEATS * seconds * 1_000);
    if (!this.#over.signal.aborted) this.#handlers.onItem({ item: { $case: "event", value: event } });
  }

  /** SUBSCRIBE was not taken, here or at all. */
  #refused({ status, text, elsewhere }: HttpAnswer): void {
    if (this.#over.signal.aborted) return;
    // Mesos answers 404 as it starts.
    if (status === 307 || status === 404 || status === 503) {
      this.#handlers.onItem({ item: { $case: "notLeading", value: { leaderAddress: elsewhere ?? "" } } });
    } else if (status < 500 && status !== 401) this.#event({ type: Event_Type.ERROR, error: { message: text } });
    // Who asks may be known to it in a moment, or to the next leader.
    const refusal = status === 401 ? httpRefusal(status, text, this.#address) : undefined;
    this.#end({ reason: text, broke: status === 401 || (status >= 500 && status !== 503), refusal });
  }

  #go(lane: Lane): void {
    while (this.#id !== undefined && !this.#over.signal.aborted && lane.running < lane.width && lane.waiting.length > 0) {
      lane.running += 1;
      void this.#say(lane.waiting.shift()!, this.#id, lane).then(() => {
        lane.running -= 1;
        this.#go(lane);
      });
    }
  }

  async #say(numbered: NumberedCall, id: string, lane: Lane): Promise<void> {
    const { headers, ...rest } = question(numbered);
    const asked = { ...rest, headers: { ...headers, "Mesos-Stream-Id": id }, silenceMs: CALL_SILENCE_MS, signal: this.#over.signal };
    this.#underWay.add(numbered);
    try {
      const answer = await (lane === this.#inOrder ? this.#inTurn(asked) : this.#client.follow(this.#address, asked));
      if (!this.#underWay.delete(numbered)) return;
      if ((answer.status === 400 || answer.status === 403) && NOT_SUBSCRIBED.test(answer.text)) return this.#part(answer.text);
      this.#answer(numbered, answer);
      // What follows it must not overtake it when it is sent again.
      if (answer.status === 503) for (const next of lane.waiting.take(lane.waiting.length)) this.#answer(next, answer);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).syscall === "connect") this.#underWay.delete(numbered);
      this.#broke(error as Error);
    }
  }

  async #inTurn(asked: Question): Promise<HttpAnswer> {
    let answer = await this.#pipeline.ask(asked);
    // Only the first call can be sent elsewhere: a master that ceases to lead ends the subscription.
    for (let i = 0; i < MAX_REDIRECTS && this.#inOrder.width === 1 && answer.elsewhere !== undefined; i += 1) {
      this.#pipeline[Symbol.dispose]();
      this.#pipeline = new HttpPipeline(answer.elsewhere, CALL_SILENCE_MS, this.#client.options);
      answer = await this.#pipeline.ask(asked);
    }
    if (answer.elsewhere === undefined) this.#inOrder.width = IN_ORDER;
    return answer;
  }

  #answer({ number }: NumberedCall, { status, text, headers }: HttpAnswer): void {
    const { epoch, revision = 0, mark, events } = replyIn(headers[REPLY_HEADER]);
    // A 307 that leads nowhere is said by who does not know the leader yet.
    const code = status === 307 ? 503 : status;
    this.#early.push({ number, code, message: code < 300 ? "" : text, epoch, revision, mark, events });
    this.#passOn();
  }

  /** Answers, each after the events that were told before it. */
  #passOn(): void {
    while (!this.#over.signal.aborted && this.#early.length > 0 && (this.#early.peek()!.events ?? 0) <= this.#events) {
      this.#handlers.onItem({ item: { $case: "reply", value: this.#early.shift()! } });
    }
  }

  /** The stream says better why it ends: another process may have the framework now. */
  #part(reason: string): void {
    this.#id = undefined;
    this.#parting ??= setTimeout(() => this.#end({ reason, broke: true }), PARTING_MS);
  }

  #broke(error: Error): void {
    this.#end({ reason: httpTrouble(error), broke: true });
  }

  #end(ending: Ending): void {
    if (this.#over.signal.aborted) return;
    this.#close();
    this.#handlers.onEnd(ending);
  }

  #close(): void {
    if (this.#over.signal.aborted) return;
    const unknown = [...this.#underWay];
    this.#underWay.clear();
    this.#over.abort();
    clearTimeout(this.#parting);
    this.#request.destroy();
    this.#pipeline[Symbol.dispose]();
    if (this.#knowsCalls) return;
    // Apache Mesos would say of running tasks that they were never started.
    for (const { number, call } of unknown) {
      if (call?.type !== Call_Type.ACCEPT) continue;
      const message = "the connection was lost before it was answered";
      this.#handlers.onItem({ item: { $case: "reply", value: { number, code: 500, message, epoch: undefined, revision: 0, mark: undefined } } });
    }
  }
}

function question({
  call,
  traceparent,
  traceBaggage,
  ...besides
}: NumberedCall): Pick<Question, "path" | "body"> & { readonly headers: Record<string, string> } {
  const said = NumberedCall.encode({ ...besides, call: undefined, traceparent: "" }).finish();
  return {
    path: PATH,
    body: Call.encode(call ?? {}).finish(),
    headers: {
      "Content-Type": PROTOBUF,
      Accept: PROTOBUF,
      [CALL_HEADER]: Buffer.from(said).toString("base64"),
      ...headersOf({ traceparent, ...traceBaggage }),
    },
  };
}

/** Empty for a master that has none. */
function replyIn(header: string | readonly string[] | undefined): Partial<Reply> {
  return header === undefined ? {} : Reply.decode(Buffer.from(String(header), "base64"));
}
