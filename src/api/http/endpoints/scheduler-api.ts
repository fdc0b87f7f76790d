/** The master's `/api/v1/scheduler` endpoint: the Mesos scheduler API over HTTP (Mesos 4, 5). */
import type { Answer, OpenSubscription } from "../../master/scheduler-sessions.ts";
import { callError } from "../../../core/validation/call.ts";
import { limits } from "../../../core/model/bounds/limits.ts";
import { acceptsAllReasons, withoutNewerReason } from "../../../core/model/older-clients.ts";
import { CALL_HEADER, REPLY_HEADER } from "../../../core/model/sdk-http.ts";
import { NumberedCall, Reply } from "../../../wire/gen/mesarch/v1/scheduler.ts";
import { Call, Call_Type, Event } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { SteppedReader } from "../../../wire/protobuf-steps.ts";
import { EventStream } from "../event-stream.ts";
import type { Exchange } from "../exchange.ts";
import type { MasterServices } from "../master-server.ts";
import { acceptedFormat, bodyFormat, JSON_TYPE } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";
import { NotLeading, HttpError } from "../http-error.ts";

/** Names the subscription that a call belongs to. */
const STREAM_ID = "mesos-stream-id";
/** The protobuf tag of `Call.type`. It precedes all large fields, except those that a newer client may add. */
const TYPE_TAG = 2 << 3;
const FIRST_FIELDS = 64;

export async function schedulerCall(exchange: Exchange, services: MasterServices): Promise<void> {
  const result = await dispatch(exchange, services);
  if (result === undefined) return;
  const { answer, events } = result;
  if (answer.kind === "notLeading") throw new NotLeading();
  if (answer.kind === "status") exchange.answer(answer.code, answer.message, replyHeader(exchange, answer, events));
  // Drop the connection as if the leader had crashed, because the call may have taken effect (3.7).
  else exchange.abort();
}

interface CallResult {
  readonly answer: Answer;
  /** The number of events that were sent on the call's subscription before this response. */
  readonly events: number;
}

/** Dispatches the calls of a connection in arrival order, because some clients pipeline them. Returns undefined for a subscription. */
async function dispatch(exchange: Exchange, services: MasterServices): Promise<CallResult | undefined> {
  let result: Promise<CallResult>;
  {
    using turn = exchange.takeTurn();
    const form = bodyFormat(exchange.header("content-type"));
    const subscription = exchange.header(STREAM_ID);
    // Backpressure: the body is not read while the leader's queue is full (3.18).
    if (subscription !== undefined) await services.schedulers.room([subscription]);
    const body = await exchange.body();
    const call = await decodeMessage(exchange, Call, form, body, form === JSON_TYPE ? undefined : elementLimit(body));
    await turn.ready;
    if (call.type === Call_Type.SUBSCRIBE) return subscribe(exchange, call, body.length, services).then(() => undefined);
    const named = { call, subscription, ...exchange.origin };
    const { schedulers } = services;
    if (call.type === Call_Type.REQUEST && callMetadata(exchange).closing === true) {
      return { answer: schedulers.closeExplicitly(subscription, exchange.caller), events: 0 };
    }
    result = new Promise((resolve) =>
      schedulers.call(named, exchange.caller, body.length, (answer) => {
        resolve({ answer, events: subscription === undefined ? 0 : schedulers.eventsOf(subscription) });
      }),
    );
  }
  return result;
}

/** Returns the element limit of a protobuf call, which depends on its type. */
function elementLimit(body: Uint8Array): number {
  const reader = new SteppedReader(body, FIRST_FIELDS);
  try {
    while (reader.pos < body.length) {
      const tag = reader.uint32();
      if (tag === TYPE_TAG) return reader.uint32() === Call_Type.RECONCILE ? limits.reconcileWords : limits.callWords;
      reader.skip(tag & 7);
    }
  } catch {
    // The decoder reports the error later.
  }
  return limits.callWords;
}

/** Resolves when the response starts, which happens with the first event. */
function subscribe(exchange: Exchange, call: Call, bytes: number, { schedulers, log }: MasterServices): Promise<void> {
  const malformed = callError(call, exchange.caller.principal);
  if (malformed !== undefined) throw new HttpError(400, malformed);
  const form = acceptedFormat(exchange.header("accept"));
  if (exchange.header(STREAM_ID) !== undefined) throw new HttpError(400, "SUBSCRIBE begins a stream, so it must not have a 'Mesos-Stream-Id' header");
  const { epoch, told } = callMetadata(exchange);
  exchange.claimStream();
  // The closures below live as long as the stream, so none of them refers to the call, which may be large.
  const framework = call.frameworkId?.value;
  const hidesReasons = form === JSON_TYPE && !acceptsAllReasons(call.subscribe?.frameworkInfo);
  const { promise, resolve: onStarted, reject: onRejected } = Promise.withResolvers<void>();
  let stream: EventStream<Event> | undefined;
  const begin = (): EventStream<Event> => {
    onStarted();
    const records = exchange.records({ "Content-Type": form, "Mesos-Stream-Id": opened.id, ...replyHeader(exchange) }, (waiting) => {
      log.warn("a framework does not read its stream; closing it", { framework, waiting });
    });
    return new EventStream<Event>(records, Event, form);
  };
  const opened: OpenSubscription = schedulers.subscribe(
    { call, epoch, told },
    exchange.caller,
    {
      event: (event) => (stream ??= begin()).send(hidesReasons ? withoutNewerReason(event) : event),
      notLeading: () => {},
      // If no event was sent, this master did not accept the subscription.
      close: () => (stream === undefined ? onRejected(new NotLeading()) : stream.close()),
      abort: () => (stream === undefined ? onRejected(new NotLeading()) : stream.abort()),
    },
    bytes,
  );
  exchange.onEnd((byServer) => opened.closed(byServer));
  return promise;
}

/** Decodes the metadata that the SDK sends in a header along with the call. */
function callMetadata(exchange: Exchange): Partial<NumberedCall> {
  const text = exchange.header(CALL_HEADER);
  if (text === undefined) return {};
  try {
    return NumberedCall.decode(Buffer.from(text, "base64"));
  } catch {
    throw new HttpError(400, `The header '${CALL_HEADER}' cannot be read`);
  }
}

/** Builds the reply header, for the SDK only. It shows that calls may be retried here, and carries the state that the SDK tracks (9.6). */
function replyHeader(exchange: Exchange, status: Partial<Extract<Answer, { kind: "status" }>> = {}, events?: number): Record<string, string> {
  if (exchange.header(CALL_HEADER) === undefined) return {};
  const { code = 200, revision = 0, epoch, mark } = status;
  const encoded = Reply.encode({ number: 0, code, message: "", revision, epoch, mark, events }).finish();
  return { [REPLY_HEADER]: Buffer.from(encoded).toString("base64") };
}
