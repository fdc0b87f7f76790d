/** The gaps in a history of leaders, and their sum (5.6, 5.10). The command line and the UI both take their figures from here. */
import type { Stall, Stalls } from "../../wire/gen/mesarch/v1/registry.ts";

/** The fields of a leadership that describe its gaps. */
export interface LeadershipGaps {
  readonly cause: string;
  readonly electedAtMs: number;
  readonly phases?: { readonly electedMs?: number | undefined; readonly loadedMs?: number | undefined } | undefined;
  readonly uncertainMs?: number | undefined;
  readonly drill?: string | undefined;
  readonly stalls?: (Pick<Stalls, "omitted" | "omittedMs"> & { readonly listed: readonly RecordedGap[] }) | undefined;
}

/** A time without service. It lasted at most `durationMs`, and may have begun up to `uncertainMs` later. */
export type RecordedGap = Pick<Stall, "beganAtMs" | "durationMs" | "uncertainMs" | "drill">;
type Length = Pick<RecordedGap, "durationMs" | "uncertainMs">;

export interface Availability extends Length {
  readonly spanMs: number;
  readonly gaps: number;
  /** The part of `durationMs` that fell into drills. */
  readonly drillMs: number;
  /** A master of 0.6.0 or earlier led in this span. It recorded no stalls, and its gap can be too short. */
  readonly mayLackGaps: boolean;
}

/** Undefined for the first leadership of a registry. */
export function failoverGap({ cause, electedAtMs, phases, uncertainMs = 0, drill }: LeadershipGaps): RecordedGap | undefined {
  const { electedMs = 0, loadedMs = -1 } = phases ?? {};
  if (cause === "bootstrap" || loadedMs < 0) return undefined;
  return { beganAtMs: electedAtMs - electedMs, durationMs: loadedMs, uncertainMs, drill };
}

export function gapsOf(leadership: LeadershipGaps): RecordedGap[] {
  return [failoverGap(leadership) ?? [], leadership.stalls?.listed ?? []].flat();
}

/**
 * Sums the gaps from the beginning of the history, which is newest first, or from `sinceMs`. A gap is recorded only when it ends. So pass
 * `nowMs` only while a leader serves; without it, the sum ends with the last record. Returns undefined if that leaves no time.
 */
export function availabilityOf(history: readonly LeadershipGaps[], nowMs: number | undefined, sinceMs = 0): Availability | undefined {
  const oldest = history.at(-1);
  if (oldest === undefined) return undefined;
  const fromMs = Math.max(sinceMs, failoverGap(oldest)?.beganAtMs ?? oldest.electedAtMs);
  const sum = { gaps: 0, durationMs: 0, uncertainMs: 0, drillMs: 0 };
  let untilMs = nowMs ?? 0;
  for (const leadership of history) {
    for (const { beganAtMs, durationMs, uncertainMs, drill } of gapsOf(leadership)) {
      const outsideMs = Math.max(0, sinceMs - beganAtMs);
      if (outsideMs > durationMs) continue;
      untilMs = Math.max(untilMs, beganAtMs + durationMs);
      sum.gaps += 1;
      sum.durationMs += durationMs - outsideMs;
      sum.uncertainMs += Math.max(0, uncertainMs - outsideMs);
      if (drill !== undefined) sum.drillMs += durationMs - outsideMs;
    }
    // The times of omitted stalls are lost, so they count as uncertain in any span that they can have fallen into.
    const { listed = [], omitted = 0, omittedMs = 0 } = leadership.stalls ?? {};
    if ((listed.at(-1)?.beganAtMs ?? 0) < sinceMs) continue;
    sum.gaps += omitted;
    sum.durationMs += omittedMs;
    sum.uncertainMs += omittedMs;
  }
  const endOf = (index: number): number => history[index - 1]?.electedAtMs ?? Infinity;
  const mayLackGaps = history.some(({ uncertainMs }, index) => uncertainMs === undefined && endOf(index) > sinceMs);
  return untilMs > fromMs ? { ...sum, mayLackGaps, spanMs: untilMs - fromMs } : undefined;
}

/** Rounded down, so that only a history without gaps has 100 %. */
export function formatAvailability({ spanMs, durationMs }: Availability): string {
  return `${Math.floor(1e5 * Math.max(0, 1 - durationMs / spanMs)) / 1e3} %`;
}

/** Bounds that differ by less than this share are shown as one figure. */
const PRECISION = 0.005;
/** A lower bound below this share of the upper one is left out. */
const NEGLIGIBLE = 0.1;

/** "110ms", "up to 430ms" or "34.10s to 35.20s". */
export function formatGap({ durationMs, uncertainMs }: Length, format: (ms: number) => string): string {
  const shortestMs = Math.max(0, durationMs - uncertainMs);
  if (uncertainMs <= PRECISION * durationMs || format(shortestMs) === format(durationMs)) return format(durationMs);
  return shortestMs < NEGLIGIBLE * durationMs ? `up to ${format(durationMs)}` : `${format(shortestMs)} to ${format(durationMs)}`;
}

interface StatusWarning {
  readonly kind?: string | undefined;
  readonly message: string;
  readonly isReadOnly?: boolean | undefined;
}

/** Whether a status comes from a leader that can write. One whose etcd is only nearly full can, although its warning has the same kind. */
export function isServing(status: {
  readonly leaderAddress: string;
  readonly faults?: { readonly warnings: readonly StatusWarning[] } | undefined;
}): boolean {
  // A leader of release 0.9.0 sends no `isReadOnly`.
  const isBlocked = status.faults?.warnings.some(
    ({ kind, message, isReadOnly }) => kind === "stalled" || (kind === "storeFull" && (isReadOnly ?? message.startsWith("read-only"))),
  );
  return status.leaderAddress !== "" && isBlocked !== true;
}
