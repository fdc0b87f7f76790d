import type { Sink } from "../io.ts";
import type { Progress } from "./snapshot-file.ts";

const INTERVAL_MS = 2_000;

/** Writes a line every two seconds, so that quick commands write none. */
export function progressLines(sink: Sink): Progress {
  let last = performance.now();
  return (activity, done, total) => {
    if (performance.now() - last < INTERVAL_MS) return;
    last = performance.now();
    sink.write(`${activity}: ${total === undefined ? `${done} rows` : `${Math.floor((100 * done) / total)}%`}\n`);
  };
}
