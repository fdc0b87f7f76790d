import { backgroundClock } from "./clock.ts";
import { startTimeout } from "./timeout.ts";

/** The part of a Node socket that shows its activity. */
interface Socket {
  readonly bytesRead: number;
  readonly bytesWritten: number;
  setTimeout(ms: number): unknown;
  on(event: "timeout" | "close", callback: () => void): unknown;
  off(event: "timeout" | "close", callback: () => void): unknown;
}

/**
 * Calls `onIdle` whenever the socket has had no traffic for `ms`, until it closes or the returned function is called.
 * The socket's own timer measures the first half, so an active socket costs nothing extra. The second half does not count stalls.
 */
export function startIdleTimeout(socket: Socket, ms: number, onIdle: () => void): () => void {
  const traffic = (): number => socket.bytesRead + socket.bytesWritten;
  let cancelSecondHalf: (() => void) | undefined;
  const startSecondHalf = (): void => {
    const before = traffic();
    cancelSecondHalf?.();
    cancelSecondHalf = startTimeout(ms / 2, () => traffic() === before && onIdle(), backgroundClock);
  };
  const cancel = (): void => {
    cancelSecondHalf?.();
    socket.setTimeout(0);
    socket.off("timeout", startSecondHalf);
    socket.off("close", cancel);
  };
  socket.setTimeout(ms / 2);
  socket.on("timeout", startSecondHalf);
  socket.on("close", cancel);
  return cancel;
}
