/** Checks on a master's streams that an agent which has knocked does not wait behind idle agents (5.3). It reads only the messages. */
import type { AgentSessions } from "../../../src/api/master/agent-sessions.ts";
import type { SessionQueueSettings } from "../../../src/api/master/session-queue.ts";

/** With these settings, a few agents wait for their sessions as thousands do. */
export const SMALL_SESSION_QUEUE: SessionQueueSettings = { window: 1, urgentWindow: 3, reportTimeoutMs: 50, refillMs: 80 };

/** A full urgent window can delay a knock by one refill. */
const MAX_ROUNDS = 1;

interface WatchedStream {
  incarnation?: string | undefined;
  /** The revision of the last epoch in which it received `lead`. */
  ledIn?: number | undefined;
  /** While it knocks: the rounds in which other streams received `lead` before it. */
  passedIn?: Set<number> | undefined;
  /** A second stream of one process waits for a probe of the first (8.6). */
  isSpare?: boolean;
}

export function watchingKnocks(open: AgentSessions["open"], now: () => number, complain: (message: string) => void): AgentSessions["open"] {
  const streams = new Set<WatchedStream>();
  /** The `lead` messages of one refill are a round. It is named after its time. */
  let round = -Infinity;
  let latestEpoch: number | undefined;

  const onLead = (led: WatchedStream, epoch: number | undefined): void => {
    if (now() >= round + SMALL_SESSION_QUEUE.refillMs - 1) round = now();
    if (epoch !== latestEpoch) for (const { passedIn } of streams) passedIn?.clear();
    latestEpoch = epoch;
    led.passedIn?.delete(round);
    const rounds = led.ledIn === epoch || led.isSpare === true ? 0 : (led.passedIn?.size ?? 0);
    if (rounds > MAX_ROUNDS) complain(`an agent that had knocked waited for ${rounds} rounds of other sessions`);
    led.ledIn = epoch;
    if (led.passedIn === undefined) for (const { passedIn } of streams) passedIn?.add(round);
  };

  const onGreeting = (stream: WatchedStream, incarnation: string | undefined): void => {
    stream.isSpare = streams.values().some((other) => other.incarnation === incarnation);
    stream.incarnation = incarnation;
    // A knock can overtake the greeting, without which no session can open.
    stream.passedIn?.clear();
  };

  return (sink, caller) => {
    const stream: WatchedStream = {};
    streams.add(stream);
    const send: typeof sink.send = (message, fence) => {
      if (message.body?.$case === "lead") onLead(stream, fence.epoch?.revision);
      sink.send(message, fence);
    };
    const close = (reason: string): void => {
      streams.delete(stream);
      sink.close(reason);
    };
    const handle = open({ send, close }, caller);
    return {
      messages(messages, bytes) {
        for (const { body } of messages) {
          if (body?.$case === "greeting") onGreeting(stream, body.value.incarnation?.nonce);
          if (body?.$case === "knock") stream.passedIn = body.value.hasNews ? new Set() : undefined;
        }
        return handle.messages(messages, bytes);
      },
      closed() {
        streams.delete(stream);
        handle.closed();
      },
    };
  };
}
