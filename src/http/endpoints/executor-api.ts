/** `/api/v1/executor` of an agent: the executor API of Mesos over the transport that it comes with (Mesos 11). */
import type { ExecutorSessions, ExecutorSink, Peer } from "../../api/executor-sessions.ts";
import type { Status } from "../../api/status.ts";
import { systemClock } from "../../async/clock.ts";
import { executorCallError } from "../../core/validation/executor-call.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { Call, Call_Type as CallType, Event, Event_Type as EventType } from "../../wire/gen/mesos/v1/executor/executor.ts";
import { EventStream } from "../event-stream.ts";
import type { Exchange } from "../exchange.ts";
import { formOfAnswer, formOfBody, type MessageForm } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";
import { Refusal } from "../refusal.ts";

/** As seldom as Mesos does it: there are executors that end at the first one. */
const HEARTBEAT_MS = 30 * 60_000;

export async function executorCall(exchange: Exchange, executors: ExecutorSessions, log: Logger): Promise<void> {
  if (exchange.method !== "POST") throw new Refusal(405, "This takes POST only", { Allow: "POST" });
  const denied = executors.admit(exchange);
  if (denied !== undefined) throw new Refusal(denied.code, denied.message);
  const answer = await handOver(exchange, executors, log);
  if (answer !== undefined) exchange.answer(answer.code, answer.message);
}

/** In the order in which calls came on a connection: some executors do not wait for the answers. Undefined: it is a stream now. */
async function handOver(exchange: Exchange, executors: ExecutorSessions, log: Logger): Promise<Status | undefined> {
  let answer: Promise<Status>;
  {
    using turn = exchange.takeTurn();
    const call = await decodeMessage(exchange, Call, formOfBody(exchange.header("content-type")), await exchange.body());
    await turn.comes;
    if (call.type === CallType.SUBSCRIBE) return subscribe(exchange, call, executors, log).then(() => undefined);
    answer = executors.call(call, exchange);
  }
  return answer;
}

/** Resolves when it is answered, which is with its first event. */
function subscribe(exchange: Exchange, call: Call, executors: ExecutorSessions, log: Logger): Promise<void> {
  const malformed = executorCallError(call);
  if (malformed !== undefined) throw new Refusal(400, malformed);
  const form = formOfAnswer(exchange.header("accept"));
  exchange.claimStream();
  const executor = call.executorId?.value;
  return streamEvents(exchange, form, executor, log, executors.subscribe.bind(executors, call));
}

/** The closures here live as long as the stream, so none of them refers to the call, which may be large. */
function streamEvents(
  exchange: Exchange,
  form: MessageForm,
  executor: string | undefined,
  log: Logger,
  open: (sink: ExecutorSink, peer: Peer) => () => void,
): Promise<void> {
  const { promise, resolve: begun, reject: refused } = Promise.withResolvers<void>();
  let stream: EventStream<Event> | undefined;
  const begin = (): EventStream<Event> => {
    begun();
    const records = exchange.records({ "Content-Type": form }, (waiting) => {
      log.warn("an executor does not read its stream; closing it", { executor, waiting });
    });
    return new EventStream<Event>(records, Event, form);
  };
  const sink: ExecutorSink = {
    event: (event) => (stream ??= begin()).send(event),
    close: ({ code, message }: Status = LOST) => (stream === undefined ? refused(new Refusal(code, message)) : stream.close()),
    abort: () => (stream === undefined ? refused(new Refusal(LOST.code, LOST.message)) : stream.abort()),
  };
  const ended = open(sink, exchange);
  const heartbeat = (): (() => void) =>
    systemClock.after(HEARTBEAT_MS, () => {
      stream?.send({ type: EventType.HEARTBEAT });
      stop = heartbeat();
    });
  let stop = heartbeat();
  exchange.onEnd(() => {
    stop();
    ended();
  });
  return promise;
}

const LOST: Status = { code: 503, message: "The agent is ending; try again" };
