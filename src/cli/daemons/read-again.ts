/** Files that a daemon reads again while it runs, so that nobody has to restart it: from time to time, and at once on SIGHUP. */
import { isDeepStrictEqual } from "node:util";
import { backgroundClock, type Clock } from "../../async/clock.ts";
import { ConfigError } from "../../config/compile.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { DaemonSignals } from "../io.ts";

export const LOOK_MS = 10_000;

/** Who reads them. */
export interface Reader extends Pick<DaemonSignals, "onHangup"> {
  readonly log: Pick<Logger, "info" | "warn">;
  readonly clock?: Clock;
}

export interface Renewable<T> {
  /** Names them in log lines, which speak of several. */
  readonly what: string;
  /** Rejects, with what a person must know, where they cannot be used. */
  readonly read: () => Promise<T>;
  /** What they said before, if they were read already. */
  readonly known?: T | undefined;
  readonly onChange?: (value: T) => void;
}

/** Returns what tells what they say now. Rejects as `read` does, but later only the log hears of that. */
export async function readAgain<T>(
  { what, read, known, onChange }: Renewable<T>,
  { log, onHangup, clock = backgroundClock }: Reader,
): Promise<() => T> {
  let used = known ?? (await read());
  let said = "";
  const look = async (): Promise<void> => {
    try {
      const now = await read();
      said = "";
      if (isDeepStrictEqual(now, used)) return;
      used = now;
      onChange?.(now);
      log.info(`${what} changed and were reloaded`);
    } catch (error) {
      const message = error instanceof ConfigError ? error.problems.join("; ") : (error as Error).message;
      if (message !== said) log.warn(`${what} changed and cannot be used, so the previous version stays in effect: ${message}`);
      said = message;
    }
  };
  // One after the other, so that the newest counts.
  let last = Promise.resolve();
  const next = (): Promise<void> => (last = last.then(look));
  const wait = (): void => void clock.after(LOOK_MS, () => void next().then(wait));
  wait();
  onHangup(() => void next());
  return () => used;
}
