import type { IDuplexStream, IEvent, IWatchRequest, IWatchResponse } from "etcd3";
import { onAbort } from "../../util/async/abort.ts";
import { StoreUnavailable } from "../../core/interfaces/store-errors.ts";
import type { EtcdClient } from "./client.ts";
import { grpcStreamOf } from "./etcd3-internals.ts";
import { storeError } from "./faults.ts";
import type { KeyRange } from "./keys.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { AttemptTimeouts } from "../../util/async/attempt-timeouts.ts";

/** A member that does not confirm a watch within this time, in milliseconds, is left for another. */
const createTimeouts = new AttemptTimeouts(1_000, 4_000);

export type StreamEnd =
  | { readonly kind: "aborted" }
  | { readonly kind: "compacted"; readonly compactRevision: number }
  /** The connection or the member failed, and the client has turned to another one. */
  | { readonly kind: "broken" };

/**
 * One watch stream on one member, from a revision on. `deliver` gets the events of whole revisions, in order; what it
 * throws ends the stream and is thrown, and nothing is read while it is at it. The caller resumes a broken stream after the last event delivered, not after
 * the last header seen: etcd numbers its answers ahead of the events it still has to send. `fragment`: it is to send large
 * answers in parts.
 */
export async function watchOnce(
  client: EtcdClient,
  range: KeyRange,
  from: number,
  deliver: (events: readonly IEvent[]) => void | Promise<void>,
  signal: AbortSignal,
  fragment = false,
): Promise<StreamEnd> {
  const endpoint = client.endpoint();
  const lost = endpoint.lost;
  const broken = (cause: unknown): StreamEnd => {
    const error = storeError("watch", endpoint.address, cause);
    client.avoid(endpoint, error instanceof StoreUnavailable ? error : new StoreUnavailable("watch", endpoint.address, error.message, false, { cause }));
    return { kind: "broken" };
  };
  if (signal.aborted || client.closed) return { kind: "aborted" };

  let stream: IDuplexStream<IWatchRequest, IWatchResponse>;
  try {
    stream = await endpoint.etcd.watchClient.watch(endpoint.streaming());
  } catch (cause) {
    return broken(cause);
  }
  return new Promise((resolve, reject) => {
    let events: IEvent[] = [];
    let ended = false;
    let taken: Promise<void> = Promise.resolve();
    const flow = grpcStreamOf(stream);
    const stopListening = [endpoint.countStream()];
    const end = (settle: () => void): void => {
      if (ended) return;
      ended = true;
      cancelTimeout();
      for (const stop of stopListening) stop();
      stream.end(); // first, or etcd3 takes the cancellation for a failure of the host
      stream.cancel();
      // What was delivered last may still be taken, and nothing else may come meanwhile.
      void taken.then(settle);
    };
    const fail = (cause: unknown): void => end(() => resolve(client.closed ? { kind: "aborted" } : broken(cause)));
    const attempt = createTimeouts.begin(endpoint.address);
    const cancelTimeout = startTimeout(attempt.timeoutMs, () => {
      attempt.end({ timedOut: true });
      fail(new Error(`watch not confirmed within ${attempt.timeoutMs} ms`));
    });

    stream.on("error", fail);
    stream.on("end", () => fail(new Error("stream ended")));
    stream.on("data", (response) => {
      if (ended) return;
      if (response.created) {
        cancelTimeout();
        attempt.end({ timedOut: false });
      }
      if (response.canceled) {
        const compactRevision = Number(response.compact_revision);
        if (compactRevision > 0) end(() => resolve({ kind: "compacted", compactRevision }));
        else fail(new Error(`watch cancelled: ${response.cancel_reason}`));
        return;
      }
      events = events.length === 0 ? response.events : events.concat(response.events);
      // A fragment may end within a revision, whose rest comes with the next one.
      const whole = events.splice(0, response.fragment ? lastRevisionAt(events) : events.length);
      if (whole.length === 0) return;
      flow.pause();
      taken = Promise.try(deliver, whole).then(
        () => void flow.resume(),
        (error: unknown) => end(() => reject(error)),
      );
    });
    // Last, since both may have fired while the stream was being opened.
    stopListening.push(onAbort(signal, () => end(() => resolve({ kind: "aborted" }))));
    stopListening.push(onAbort(lost, () => fail(new Error("the member does not answer any more"))));
    if (!ended) stream.write({ create_request: { key: range.start, range_end: range.end, start_revision: from, fragment } });
  });
}

/** Where the events of the last revision begin. */
function lastRevisionAt(events: readonly IEvent[]): number {
  const last = events.at(-1)?.kv.mod_revision;
  return events.findLastIndex(({ kv }) => kv.mod_revision !== last) + 1;
}
