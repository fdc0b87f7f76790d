import { MesarchError } from "../base/errors.ts";
import { anySignal } from "./abort.ts";
import { type Clock, systemClock } from "./clock.ts";
import { startTimeout } from "./timeout.ts";

/** Reads a stream, and throws "unavailable" if the next item takes longer than `ms`. The time that the consumer takes does not count. */
export async function* untilStalled<T>(
  open: (signal: AbortSignal) => AsyncIterable<T>,
  ms: number,
  signal: AbortSignal,
  clock: Clock = systemClock,
): AsyncGenerator<T, void> {
  const stalled = new AbortController();
  using either = anySignal([signal, stalled.signal]);
  const watch = (): (() => void) => startTimeout(ms, () => stalled.abort(new MesarchError("unavailable", `no data arrived for ${ms} ms`)), clock);
  let cancel = watch();
  try {
    for await (const item of open(either.signal)) {
      cancel();
      yield item;
      cancel = watch();
    }
  } finally {
    cancel();
  }
}
