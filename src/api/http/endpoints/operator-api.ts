/** The master's `/api/v1` endpoint: the Mesos operator API over HTTP (Mesos 12). */
import { memoized } from "../../../util/base/memoized.ts";
import { operatorCallError } from "../../../core/validation/operator-call.ts";
import {
  Call,
  Call_Type as CallType,
  Event,
  Event_Type as EventType,
  Response,
  Response_Type as ResponseType,
} from "../../../wire/gen/mesos/v1/master/master.ts";
import { partsWriter } from "../response-parts.ts";
import type { Exchange } from "../exchange.ts";
import { responseLists } from "../json-parts.ts";
import type { MasterServices } from "../master-server.ts";
import { acceptedFormat, bodyFormat, JSON_TYPE, type MessageFormat, PROTOBUF_TYPE } from "../media-types.ts";
import { decodeMessage, encodeRecordOf } from "../messages.ts";
import type { RecordStream } from "../record-stream.ts";
import { NotLeading, HttpError } from "../http-error.ts";
import { JsonSnapshot, ProtobufSnapshot } from "../snapshot.ts";
import { pools } from "../../../core/model/bounds/pools.ts";

export async function operatorCall(exchange: Exchange, services: MasterServices): Promise<void> {
  const call = await decodeMessage(exchange, Call, bodyFormat(exchange.header("content-type")), await exchange.body(pools.operatorCallBytes));
  const malformed = operatorCallError(call);
  if (malformed !== undefined) throw new HttpError(400, malformed);
  const form = acceptedFormat(exchange.header("accept"));
  if (call.type === CallType.SUBSCRIBE) return subscribe(exchange, form, services);
  const outcome = await services.mesosOperator.call(call, exchange.caller, exchange.origin);
  if (outcome.kind === "notLeading") throw new NotLeading();
  if (outcome.kind === "status") exchange.answer(outcome.code, outcome.message);
  else await exchange.parts({ "Content-Type": form }, writeParts(form, outcome.parts));
}

const writeParts = partsWriter(Response, ResponseType, responseLists);

/** Resolves when the response starts, which happens once the snapshot is complete. */
function subscribe(exchange: Exchange, form: MessageFormat, { mesosOperator, log }: MasterServices): Promise<void> {
  exchange.claimStream();
  const snapshot = form === JSON_TYPE ? new JsonSnapshot() : new ProtobufSnapshot();
  return new Promise((onStarted, onRejected) => {
    let stream: RecordStream | undefined;
    const begin = (): RecordStream => {
      onStarted();
      const onSlowReader = (waiting: number): void => log.warn("an operator does not read its events; closing the stream", { waiting });
      const opened = exchange.records({ "Content-Type": form }, onSlowReader);
      opened.send(...snapshot.record());
      return opened;
    };
    const unsubscribe = mesosOperator.subscribe(
      {
        send: (event) => (event.type === EventType.SUBSCRIBED ? snapshot.add(event) : (stream ??= begin()).send(recordOf[form](event))),
        whenIdle: (callback) => void (stream === undefined ? setImmediate(callback) : stream.whenIdle(callback)),
        // If the snapshot was never sent, this master did not accept the subscription.
        close: () => (stream === undefined ? onRejected(new NotLeading()) : stream.close()),
        abort: () => (stream === undefined ? onRejected(new NotLeading()) : stream.abort()),
      },
      exchange.caller,
    );
    exchange.onEnd(unsubscribe);
  });
}

/** Encodes each event once for all subscribers. */
const recordOf = {
  [JSON_TYPE]: memoized((event: Event) => encodeRecordOf(Event, JSON_TYPE, event)),
  [PROTOBUF_TYPE]: memoized((event: Event) => encodeRecordOf(Event, PROTOBUF_TYPE, event)),
};
