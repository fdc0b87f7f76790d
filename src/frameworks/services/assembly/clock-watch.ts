/**
 * Ends a term after the host's clock was set (11.3). A term's time cannot jump, because leases and timeouts are measured with it. But
 * certificates, maintenance windows and the schedules of backups need the corrected time, which the next term reads.
 */
import type { Clock, Term } from "../../../sdk/index.ts";
import { nextTick } from "../../../util/async/abort.ts";
import type { Log } from "../../common/framework.ts";

const CHECK_MS = 1_000;
/** A smaller error does less harm than a takeover. */
const MAX_ERROR_MS = 30_000;
/** Limits the takeovers if two programs keep setting the clock. */
const PAUSE_MS = 300_000;

export class ClockWatch {
  readonly #clock: Clock;
  #pausedUntil: number = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call it at the start of each term. It resolves when that has ended. */
  async watch({ session, signal }: Pick<Term, "session" | "signal">, log: Pick<Log, "warn">): Promise<void> {
    const clock = this.#clock;
    const origin = clock.wall() - clock.now();
    while (!signal.aborted) {
      const jumpMs = clock.wall() - clock.now() - origin;
      // Without a leader, no next term could begin.
      const mayEnd = session.leader !== undefined && clock.now() >= this.#pausedUntil;
      if (mayEnd && Math.abs(jumpMs) > MAX_ERROR_MS) {
        this.#pausedUntil = clock.now() + PAUSE_MS;
        log.warn("the clock of this host was set; a new term begins with the new time", { seconds: Math.round(jumpMs / 1_000) });
        return session.close();
      }
      await nextTick(CHECK_MS, signal, clock).catch(() => {});
    }
  }
}
