/**
 * The time limits of connection attempts, for gRPC and HTTP. They grow while attempts to an address time out. All clients of a
 * process share them, because many clients live for only one attempt.
 */
import type { Socket } from "node:net";
import { type Attempt, AttemptTimeouts } from "../util/async/attempt-timeouts.ts";
import { backgroundClock } from "../util/async/clock.ts";
import { startTimeout } from "../util/async/timeout.ts";

export const FIRST_ATTEMPT_MS = 2_000;
export const LONGEST_ATTEMPT_MS = 60_000;
const KEEPALIVE_MS = 10_000;

/**
 * Until the TCP connection exists. This limit stays short: an abandoned SYN costs the server nothing, and the kernel retransmits
 * one less and less often, so a long attempt would be late to find a repaired network.
 */
export const tcpTimeouts: AttemptTimeouts = new AttemptTimeouts(FIRST_ATTEMPT_MS, 2 * FIRST_ATTEMPT_MS);

/**
 * From then until the server responds. An abandoned connection stays in the server's accept queue, ahead of the next attempt.
 * Waiting is cheap: if the server exits, its kernel resets the connection immediately.
 */
const handshakeTimeouts = new AttemptTimeouts(FIRST_ATTEMPT_MS, LONGEST_ATTEMPT_MS);

/** Calls `onTimeout` if a new socket does not connect in time. */
export function limitConnect(socket: Socket, address: string, onTimeout: () => void): void {
  limitUntil(socket, "connect", tcpTimeouts.begin(address), onTimeout);
}

/** Calls `onTimeout` if a new TLS socket connects, but does not complete its handshake in time. */
export function limitTlsHandshake(socket: Socket, address: string, onTimeout: () => void): void {
  socket.once("connect", () => limitUntil(socket, "secureConnect", handshakeTimeouts.begin(address), onTimeout));
}

function limitUntil(socket: Socket, event: string, attempt: Attempt, onTimeout: () => void): void {
  const cancel = startTimeout(attempt.timeoutMs, () => {
    attempt.end({ timedOut: true });
    onTimeout();
  });
  const end = (): void => {
    cancel();
    attempt.end({ timedOut: false });
  };
  socket.once(event, end).once("error", end).once("close", cancel);
}

/** Destroys a connected socket that receives nothing in time. HTTP/2 takes over the socket's events, so this reads its counter. */
export function limitFirstByte(socket: Socket, address: string): void {
  const attempt = handshakeTimeouts.begin(address);
  const earlyCheckMs = FIRST_ATTEMPT_MS / 2;
  const checkFinally = (): void => {
    const timedOut = socket.bytesRead === 0;
    attempt.end({ timedOut });
    if (timedOut) socket.destroy(new Error(`nothing was said within ${attempt.timeoutMs} ms`));
  };
  let cancel = backgroundClock.after(earlyCheckMs, () => {
    if (socket.bytesRead > 0) return attempt.end({ timedOut: false });
    // A host that loses power sends no reset.
    socket.setKeepAlive(true, KEEPALIVE_MS);
    cancel = startTimeout(attempt.timeoutMs - earlyCheckMs, checkFinally, backgroundClock);
  });
  socket.once("close", () => cancel());
}
