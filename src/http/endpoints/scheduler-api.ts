/** `/api/v1/scheduler`: the scheduler API of Mesos over the transport that it comes with (Mesos 4, 5). */
import type { Answer, OpenSubscription } from "../../api/scheduler-sessions.ts";
import { callError } from "../../core/validation/call.ts";
import { limits } from "../../model/limits.ts";
import { CALL_HEADER, REPLY_HEADER } from "../../model/sdk-http.ts";
import { NumberedCall, Reply } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { Call, Call_Type, Event } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { SteppedReader } from "../../wire/protobuf-steps.ts";
import { EventStream } from "../event-stream.ts";
import type { Exchange } from "../exchange.ts";
import type { MasterServices } from "../master-door.ts";
import { formOfAnswer, formOfBody, JSON_TYPE } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";
import { NotLeading, Refusal } from "../refusal.ts";

/** Names the subscription that a call belongs to. */
const STREAM_ID = "mesos-stream-id";
/** `Call.type`: field number and wire type. It comes before all that is long, but for what a newer client may add. */
const TYPE_TAG = 2 << 3;
const FIRST_FIELDS = 64;

export async function schedulerCall(exchange: Exchange, services: MasterServices): Promise<void> {
  const answered = await handOver(exchange, services);
  if (answered === undefined) return;
  const { answer, events } = answered;
  if (answer.kind === "notLeading") throw new NotLeading();
  if (answer.kind === "status") exchange.answer(answer.code, answer.message, reply(exchange, answer, events));
  // As if the leader had died: it may have taken effect (3.7).
  else exchange.breakOff();
}

interface Answered {
  readonly answer: Answer;
  /** That the subscription of the call was told before. */
  readonly events: number;
}

/** In the order in which calls came on a connection: some clients do not wait for the answers. Undefined: it is a stream now. */
async function handOver(exchange: Exchange, services: MasterServices): Promise<Answered | undefined> {
  let answered: Promise<Answered>;
  {
    using turn = exchange.takeTurn();
    const form = formOfBody(exchange.header("content-type"));
    const subscription = exchange.header(STREAM_ID);
    // While too much waits for the leader the rest stays with its senders (3.18).
    if (subscription !== undefined) await services.schedulers.room([subscription]);
    const body = await exchange.body();
    const call = await decodeMessage(exchange, Call, form, body, form === JSON_TYPE ? undefined : elementsOf(body));
    await turn.comes;
    if (call.type === Call_Type.SUBSCRIBE) return subscribe(exchange, call, body.length, services).then(() => undefined);
    const named = { call, subscription, ...exchange.origin };
    const { schedulers } = services;
    if (call.type === Call_Type.REQUEST && besides(exchange).closing === true) {
      return { answer: schedulers.closeExplicitly(subscription, exchange.caller), events: 0 };
    }
    answered = new Promise((resolve) =>
      schedulers.call(named, exchange.caller, body.length, (answer) => {
        resolve({ answer, events: subscription === undefined ? 0 : schedulers.eventsOf(subscription) });
      }),
    );
  }
  return answered;
}

/** What a call encoded as protobuf may have, by its type. */
function elementsOf(body: Uint8Array): number {
  const reader = new SteppedReader(body, FIRST_FIELDS);
  try {
    while (reader.pos < body.length) {
      const tag = reader.uint32();
      if (tag === TYPE_TAG) return reader.uint32() === Call_Type.RECONCILE ? limits.reconcileWords : limits.callWords;
      reader.skip(tag & 7);
    }
  } catch {
    // Whoever decodes it says what is wrong.
  }
  return limits.callWords;
}

/** Resolves when it is answered, which is with its first event. */
function subscribe(exchange: Exchange, call: Call, bytes: number, { schedulers, log }: MasterServices): Promise<void> {
  const malformed = callError(call, exchange.caller.principal);
  if (malformed !== undefined) throw new Refusal(400, malformed);
  const form = formOfAnswer(exchange.header("accept"));
  if (exchange.header(STREAM_ID) !== undefined) throw new Refusal(400, "SUBSCRIBE begins a stream, so it must not have a 'Mesos-Stream-Id' header");
  const { epoch, told } = besides(exchange);
  exchange.claimStream();
  // The closures below live as long as the stream, so none of them refers to the call, which may be large.
  const framework = call.frameworkId?.value;
  const { promise, resolve: begun, reject: notHere } = Promise.withResolvers<void>();
  let stream: EventStream<Event> | undefined;
  const begin = (): EventStream<Event> => {
    begun();
    const records = exchange.records({ "Content-Type": form, "Mesos-Stream-Id": opened.id, ...reply(exchange) }, (waiting) => {
      log.warn("a framework does not read its stream; closing it", { framework, waiting });
    });
    return new EventStream<Event>(records, Event, form);
  };
  const opened: OpenSubscription = schedulers.subscribe(
    { call, epoch, told },
    exchange.caller,
    {
      event: (event) => (stream ??= begin()).send(event),
      notLeading: () => {},
      // Without an event it was not taken, here or now.
      close: () => (stream === undefined ? notHere(new NotLeading()) : stream.close()),
      abort: () => (stream === undefined ? notHere(new NotLeading()) : stream.abort()),
    },
    bytes,
  );
  exchange.onEnd((ours) => opened.closed(ours));
  return promise;
}

/** What the SDK says besides the call. */
function besides(exchange: Exchange): Partial<NumberedCall> {
  const text = exchange.header(CALL_HEADER);
  if (text === undefined) return {};
  try {
    return NumberedCall.decode(Buffer.from(text, "base64"));
  } catch {
    throw new Refusal(400, `The header '${CALL_HEADER}' cannot be read`);
  }
}

/** For the SDK alone: that calls may be repeated here, and what it keeps (9.6). */
function reply(exchange: Exchange, said: Partial<Extract<Answer, { kind: "status" }>> = {}, events?: number): Record<string, string> {
  if (exchange.header(CALL_HEADER) === undefined) return {};
  const { code = 200, revision = 0, epoch, mark } = said;
  const encoded = Reply.encode({ number: 0, code, message: "", revision, epoch, mark, events }).finish();
  return { [REPLY_HEADER]: Buffer.from(encoded).toString("base64") };
}
