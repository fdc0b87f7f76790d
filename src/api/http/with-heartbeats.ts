import type { Clock } from "../../util/async/clock.ts";

/** Yields the items, and a heartbeat after each `everyMs` without an item. Closing this iterator also closes the source. */
export async function* withHeartbeats<T>(items: AsyncIterable<T>, heartbeat: T, everyMs: number, clock: Clock): AsyncGenerator<T, void> {
  const source = items[Symbol.asyncIterator]();
  try {
    for (let next = source.next(); ;) {
      const { promise: timeout, resolve } = Promise.withResolvers<void>();
      const cancel = clock.after(everyMs, resolve);
      const item = await Promise.race([next, timeout]).finally(cancel);
      if (item?.done === true) return;
      yield item === undefined ? heartbeat : item.value;
      if (item !== undefined) next = source.next();
    }
  } finally {
    // Not awaited: the source may be blocked on an item that never arrives.
    void source.return?.();
  }
}
