/** Records when the faults of a drill happened, and which master led when. */
import { failoverGap, gapsOf, type LeadershipGaps } from "../../core/model/availability.ts";
import type { FaultTimes, Timeline } from "../../core/model/drill-application.ts";

export type Moment = Exclude<keyof FaultTimes, "round">;
type Leadership = LeadershipGaps & { readonly master: string; readonly number: number };

/** Two for each of the most rounds. */
const MAX_LEADERS = 2_000;

export class TimelineRecorder {
  readonly startedAt: Date = new Date();
  readonly #origin = performance.now();
  readonly #faults = new Map<number, FaultTimes>();
  readonly #leaderships = new Map<number, Leadership>();

  /** Returns the milliseconds since the start of the drill. */
  readonly now = (): number => performance.now() - this.#origin;

  mark(round: number, moment: Moment): void {
    const at = Math.round(this.now());
    this.#faults.set(round, { round, fault_ms: at, ...this.#faults.get(round), [moment]: at });
  }

  addLeaderships(history: readonly Leadership[]): void {
    for (const leadership of history) this.#leaderships.set(leadership.number, leadership);
  }

  get timeline(): Timeline {
    const end_ms = Math.round(this.now());
    const history = [...this.#leaderships.values()].sort((a, b) => a.number - b.number);
    return { end_ms, faults: [...this.#faults.values()], leaders: servingTimes(history, this.startedAt.getTime(), end_ms).slice(0, MAX_LEADERS) };
  }
}

/** Returns the times between the gaps of a history, which is oldest first. Its times are those of the masters' clocks. */
export function servingTimes(history: readonly Leadership[], startedAtMs: number, endMs: number): Timeline["leaders"] {
  const times: Timeline["leaders"][number][] = [];
  let [master, from_ms]: [string | undefined, number] = [undefined, 0];
  const offset = (wallMs: number): number => Math.min(endMs, Math.max(from_ms, Math.round(wallMs - startedAtMs)));
  for (const leadership of history) {
    const election = failoverGap(leadership) === undefined ? [{ beganAtMs: leadership.electedAtMs, durationMs: 0 }] : [];
    for (const { beganAtMs, durationMs } of [...election, ...gapsOf(leadership)].sort((a, b) => a.beganAtMs - b.beganAtMs)) {
      if (master !== undefined) times.push({ master, from_ms, to_ms: offset(beganAtMs) });
      [master, from_ms] = [leadership.master, offset(beganAtMs + durationMs)];
    }
  }
  if (master !== undefined) times.push({ master, from_ms, to_ms: endMs });
  return times.filter((time) => time.to_ms > time.from_ms);
}
