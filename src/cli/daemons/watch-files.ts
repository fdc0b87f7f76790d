/** Reloads files while a daemon runs, periodically and on SIGHUP, so that changing them needs no restart. */
import { isDeepStrictEqual } from "node:util";
import { backgroundClock, type Clock } from "../../util/async/clock.ts";
import { afterTick } from "../../util/async/ticks.ts";
import { ConfigError } from "../config/compile.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { DaemonSignals } from "../io.ts";

export const RELOAD_INTERVAL_MS = 10_000;

/** The facilities of the daemon that reloading needs. */
export interface ReloadContext extends Pick<DaemonSignals, "onHangup"> {
  readonly log: Pick<Logger, "info" | "warn">;
  readonly clock?: Clock;
}

export interface ReloadableFiles<T> {
  /** Describes the files in log messages. Must be a plural noun phrase. */
  readonly what: string;
  /** Rejects with a message for the operator if the files are unusable. */
  readonly read: () => Promise<T>;
  /** The initial value, if the caller has already read the files. */
  readonly known?: T | undefined;
  readonly onChange?: (value: T) => void;
}

/** Returns a getter for the latest valid value. Rejects if the first `read` does; later failures are only logged. */
export async function watchFiles<T>(
  { what, read, known, onChange }: ReloadableFiles<T>,
  { log, onHangup, clock = backgroundClock }: ReloadContext,
): Promise<() => T> {
  let current = known ?? (await read());
  let lastWarning = "";
  const reload = async (): Promise<void> => {
    try {
      const latest = await read();
      lastWarning = "";
      if (isDeepStrictEqual(latest, current)) return;
      current = latest;
      onChange?.(latest);
      log.info(`${what} changed and were reloaded`);
    } catch (error) {
      const message = error instanceof ConfigError ? error.problems.join("; ") : (error as Error).message;
      if (message !== lastWarning) log.warn(`${what} changed and cannot be used, so the previous version stays in effect: ${message}`);
      lastWarning = message;
    }
  };
  // Reloads are serialized, so that an older read cannot overwrite a newer one.
  let last = Promise.resolve();
  const enqueueReload = (): Promise<void> => (last = last.then(reload));
  const schedule = (): void => void afterTick(clock, RELOAD_INTERVAL_MS, () => void enqueueReload().then(schedule));
  schedule();
  onHangup(() => void enqueueReload());
  return () => current;
}
