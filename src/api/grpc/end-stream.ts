/** Ends a server's stream with an error, also where the other side does not read. */
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { http2StreamOf } from "../../wire/grpc-internals.ts";
import { toStatus } from "./status.ts";
import { startTimeout } from "../../util/async/timeout.ts";

export interface EndingStream {
  emit(event: "error", error: unknown): boolean;
  once(event: "close", listener: () => void): unknown;
}

/** HTTP/2's REFUSED_STREAM, which clients are told as UNAVAILABLE. */
const REFUSED_STREAM = 7;

/**
 * A status goes behind all that was written, so one who reads nothing would keep the stream, and what waits in it, for as
 * long as the connection lives. After a while it is reset.
 */
export function endWithError(stream: EndingStream, thrown: unknown, clock: Clock = systemClock): void {
  const cancel = startTimeout(limits.streamPatienceMs, () => http2StreamOf(stream)?.close(REFUSED_STREAM), clock);
  stream.once("close", cancel);
  stream.emit("error", toStatus(thrown));
}
