/** The Mesos operator API over gRPC. Each call has its own response stream, which is written with backpressure. */
import type { ServerWritableStream } from "@grpc/grpc-js";
import { originOf } from "../call-traces.ts";
import type { MesosOperator, OperatorOutcome } from "../master/mesos-operator.ts";
import { inTurns } from "../transport/decode-turns.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { memoized } from "../../util/base/memoized.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { MesosOperatorItem, MesosOperatorServiceService } from "../../wire/gen/mesarch/v1/mesos_operator.ts";
import { Call, Call_Type as CallType, type Event } from "../../wire/gen/mesos/v1/master/master.ts";
import { decodeAdaptively, SteppedReader } from "../../wire/protobuf-steps.ts";
import { requireCaller, endOnLostAccess } from "./authentication.ts";
import { asIs, encodedOutbox } from "./encoded-stream.ts";
import { endWithError } from "./end-stream.ts";

export const mesosOperatorCall = {
  ...MesosOperatorServiceService.call,
  requestDeserialize: inTurns((input) => decodeAdaptively(Call, new SteppedReader(input, limits.callWords))),
  responseSerialize: asIs,
};

export type MesosOperatorStream = ServerWritableStream<Call, Buffer>;

const OK_STATUS: MesosOperatorItem = { item: { $case: "status", value: { code: 200, message: "" } } };

/** Resolves when the whole response is written or the caller has disconnected. */
export async function serveMesosCall(stream: MesosOperatorStream, operator: MesosOperator): Promise<void> {
  endOnLostAccess(stream);
  if (stream.request.type === CallType.SUBSCRIBE) return subscribe(stream, operator);
  const outcome = await operator.call(
    stream.request,
    requireCaller(stream),
    originOf((name) => stream.metadata.get(name)[0]?.toString()),
  );
  if (outcome.kind === "notLeading") throw new MesarchError("no_leader", "this master is not the leader");
  if (outcome.kind === "status") stream.write(encoded({ item: { $case: "status", value: { code: outcome.code, message: outcome.message } } }));
  else await writeAll(stream, outcome);
  stream.end();
}

async function writeAll(stream: MesosOperatorStream, { parts }: Extract<OperatorOutcome, { kind: "response" }>): Promise<void> {
  const disconnected = Promise.withResolvers<void>();
  for (const event of ["cancelled", "close", "error"] as const) stream.once(event, () => disconnected.resolve());
  stream.write(encoded(OK_STATUS));
  for await (const value of parts) {
    if (stream.destroyed || stream.cancelled) return;
    if (stream.write(encoded({ item: { $case: "response", value } }))) continue;
    await Promise.race([disconnected.promise, new Promise((resolve) => stream.once("drain", resolve))]);
  }
}

function subscribe(stream: MesosOperatorStream, operator: MesosOperator): void {
  const outbox = encodedOutbox<{ bytes: Uint8Array }>(
    stream,
    (items) => items.map(({ bytes }) => Buffer.from(bytes)),
    (waiting) => endWithError(stream, new MesarchError("exhausted", `the stream was not read: ${waiting} bytes were waiting`)),
  );
  const close = (): void => {
    outbox.flush();
    stream.end();
  };
  const unsubscribe = operator.subscribe(
    {
      send: (event) => void outbox.push({ bytes: encodedEvent(event) }),
      whenIdle: (callback) => outbox.whenIdle(callback),
      close,
      // A gRPC client subscribes again after any end of the stream.
      abort: close,
    },
    requireCaller(stream),
  );
  outbox.push({ bytes: encoded(OK_STATUS) });
  const end = (): void => {
    unsubscribe();
    outbox.close();
  };
  for (const event of ["cancelled", "close", "error"] as const) stream.once(event, end);
}

/** Encodes each event once for all subscribers. */
const encodedEvent = memoized((event: Event) => encoded({ item: { $case: "event", value: event } }));

function encoded(item: MesosOperatorItem): Buffer {
  return Buffer.from(MesosOperatorItem.encode(item).finish());
}
