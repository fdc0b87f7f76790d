/** The agent's `/api/v1/executor` endpoint: the Mesos executor API over HTTP (Mesos 11). */
import type { ExecutorSessions, ExecutorSink, Peer } from "../../agent/executor-sessions.ts";
import type { Status } from "../../status.ts";
import { systemClock } from "../../../util/async/clock.ts";
import { executorCallError } from "../../../core/validation/executor-call.ts";
import type { Logger } from "../../../telemetry/logs/logger.ts";
import { Call, Call_Type as CallType, Event, Event_Type as EventType } from "../../../wire/gen/mesos/v1/executor/executor.ts";
import { EventStream } from "../event-stream.ts";
import type { Exchange } from "../exchange.ts";
import { acceptedFormat, bodyFormat, type MessageFormat } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";
import { HttpError } from "../http-error.ts";

/** The same long interval as in Mesos, because some executors exit on their first heartbeat. */
const HEARTBEAT_MS = 30 * 60_000;

export async function executorCall(exchange: Exchange, executors: ExecutorSessions, log: Logger): Promise<void> {
  if (exchange.method !== "POST") throw new HttpError(405, "Only POST is allowed", { Allow: "POST" });
  const denied = executors.admit(exchange);
  if (denied !== undefined) throw new HttpError(denied.code, denied.message);
  const response = await dispatch(exchange, executors, log);
  if (response !== undefined) exchange.answer(response.code, response.message);
}

/** Dispatches the calls of a connection in arrival order, because some executors pipeline them. Returns undefined for a subscription. */
async function dispatch(exchange: Exchange, executors: ExecutorSessions, log: Logger): Promise<Status | undefined> {
  let response: Promise<Status>;
  {
    using turn = exchange.takeTurn();
    const call = await decodeMessage(exchange, Call, bodyFormat(exchange.header("content-type")), await exchange.body());
    await turn.ready;
    if (call.type === CallType.SUBSCRIBE) return subscribe(exchange, call, executors, log).then(() => undefined);
    response = executors.call(call, exchange);
  }
  return response;
}

/** Resolves when the response starts, which happens with the first event. */
function subscribe(exchange: Exchange, call: Call, executors: ExecutorSessions, log: Logger): Promise<void> {
  const malformed = executorCallError(call);
  if (malformed !== undefined) throw new HttpError(400, malformed);
  const form = acceptedFormat(exchange.header("accept"));
  exchange.claimStream();
  const executor = call.executorId?.value;
  return streamEvents(exchange, form, executor, log, executors.subscribe.bind(executors, call));
}

/** The closures here live as long as the stream, so none of them refers to the call, which may be large. */
function streamEvents(
  exchange: Exchange,
  form: MessageFormat,
  executor: string | undefined,
  log: Logger,
  open: (sink: ExecutorSink, peer: Peer) => () => void,
): Promise<void> {
  const { promise, resolve: onStarted, reject: onRejected } = Promise.withResolvers<void>();
  let stream: EventStream<Event> | undefined;
  const begin = (): EventStream<Event> => {
    onStarted();
    const records = exchange.records({ "Content-Type": form }, (waiting) => {
      log.warn("an executor does not read its stream; closing it", { executor, waiting });
    });
    return new EventStream<Event>(records, Event, form);
  };
  const sink: ExecutorSink = {
    event: (event) => (stream ??= begin()).send(event),
    close: ({ code, message }: Status = SHUTTING_DOWN) => (stream === undefined ? onRejected(new HttpError(code, message)) : stream.close()),
    abort: () => (stream === undefined ? onRejected(new HttpError(SHUTTING_DOWN.code, SHUTTING_DOWN.message)) : stream.abort()),
  };
  const onClosed = open(sink, exchange);
  const heartbeat = (): (() => void) =>
    systemClock.after(HEARTBEAT_MS, () => {
      stream?.send({ type: EventType.HEARTBEAT });
      stop = heartbeat();
    });
  let stop = heartbeat();
  exchange.onEnd(() => {
    stop();
    onClosed();
  });
  return promise;
}

const SHUTTING_DOWN: Status = { code: 503, message: "The agent is shutting down; try again" };
