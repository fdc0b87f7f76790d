import test from "ava";
import { daemonSignals, type Sink, writeOn } from "../../src/cli/io.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";

test("output without end waits while its reader has enough, and no longer than its writer", async (t) => {
  const room = Promise.withResolvers<void>();
  const written: unknown[] = [];
  const sink: Sink = { write: (data) => (written.push(data), room.promise) };
  const stop = new AbortController();
  const first = writeOn(sink, "a", stop.signal).then(() => written.push("taken"));
  const second = writeOn(sink, "b", stop.signal);
  t.deepEqual(written, ["a", "b"]);
  room.resolve();
  await Promise.all([first, second]);
  t.deepEqual(written, ["a", "b", "taken"]);
  const stalled: Sink = { write: () => new Promise(() => {}) };
  const third = writeOn(stalled, "c", stop.signal);
  stop.abort(new Error("stopped"));
  await t.throwsAsync(third, { message: "stopped" });
});

test("a daemon goes on after SIGHUP", (t) => {
  let hangup = (): void => {};
  const io = memoryIo();
  using signals = daemonSignals({ ...io, onStop: (callback, onHangup) => ((hangup = onHangup ?? t.fail), io.onStop(callback)) });
  let reopened = 0;
  signals.onHangup(() => (reopened += 1));
  hangup();
  t.deepEqual([reopened, signals.signal.aborted], [1, false]);
  io.interrupt();
  t.true(signals.signal.aborted);
});
