/** Measures how much of the machine is idle. */
import { cpus } from "node:os";
import { setTimeout as delay } from "node:timers/promises";

const SAMPLE_MS = 2_000;

/** Resolves with the average number of idle cores during the next two seconds. Infinite if the system reports no times. */
export async function idleCores(): Promise<number> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const [before, start] = [idleMs(), performance.now()];
  await delay(SAMPLE_MS, undefined, { ref: false });
  return before === 0 ? Infinity : (idleMs() - before) / (performance.now() - start);
}
