/** The history of leaders for people: one line for each failover and each long stall, and the availability. */
import { availabilityOf, failoverGap, formatAvailability, formatGap, type RecordedGap } from "../../core/model/availability.ts";
import { epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import type { LeadershipDetails } from "../../wire/gen/mesarch/v1/operator.ts";
import { age, type Column, counted, measured, table } from "./render.ts";

/** The line of a stall has only some of a leadership's fields. */
interface Line extends Partial<LeadershipDetails> {
  /** When the gap ended. */
  readonly sinceMs: number;
  readonly gap: Omit<RecordedGap, "beganAtMs"> | undefined;
}

/** A leader's shorter stalls share one line, unless they fell into a drill. On a busy machine there are many of them. */
const LONG_STALL_MS = 5_000;

const COLUMNS: readonly Column<Line>[] = [
  { header: "EPOCH", value: (row) => epochText(row.epoch ?? NO_EPOCH) },
  { header: "MASTER", value: (row) => row.master },
  { header: "SINCE", value: (row) => (row.sinceMs === 0 ? undefined : new Date(row.sinceMs).toISOString()) },
  { header: "CAUSE", value: (row) => row.cause },
  { header: "FROM", value: (row) => row.previousMaster },
  { header: "DETECTED", value: (row) => measured(row.phases?.detectedMs), align: "right", wide: true },
  { header: "DEPOSED", value: (row) => measured(row.phases?.deposedMs), align: "right", wide: true },
  { header: "ELECTED", value: (row) => measured(row.phases?.electedMs), align: "right" },
  { header: "LOADED", value: (row) => measured(row.phases?.loadedMs), align: "right" },
  { header: "AGENTS", value: (row) => measured(row.phases?.agentsConfirmedMs), align: "right" },
  { header: "FIRST LAUNCH", value: (row) => measured(row.phases?.firstLaunchMs), align: "right" },
  { header: "TASKS", value: (row) => row.tasksCarried, align: "right" },
  { header: "GAP", value: (row) => row.gap && formatGap(row.gap, gapLength), align: "right" },
  { header: "DRILL", value: (row) => row.gap?.drill },
];

export function gapLength(ms: number): string {
  return ms < 100_000 ? measured(ms)! : age(ms);
}

export function historyTable(history: readonly LeadershipDetails[], isWide: boolean): string {
  return table(
    COLUMNS,
    history.flatMap((leadership) => linesOf(leadership, isWide)),
    isWide,
  );
}

function linesOf(leadership: LeadershipDetails, isWide: boolean): Line[] {
  const { epoch, master, stalls, electedAtMs } = leadership;
  const { listed = [], omitted = 0, omittedMs = 0 } = stalls ?? {};
  const short = isWide ? [] : listed.filter(({ durationMs, drill }) => durationMs < LONG_STALL_MS && drill === undefined);
  const single = listed.filter((stall) => !short.includes(stall)).map((stall) => stallLine([stall], 0, 0));
  const shared = short.length + omitted > 0 ? [stallLine(short, omitted, omittedMs)] : [];
  const stallLines = [...single, ...shared].toSorted((a, b) => b.sinceMs - a.sinceMs).map((line) => ({ ...line, epoch, master }));
  return [...stallLines, { ...leadership, sinceMs: electedAtMs, gap: failoverGap(leadership) }];
}

/** Sums up the stalls, and is dated by the last one. Of the omitted ones, only an upper bound of the sum is known. */
function stallLine(stalls: readonly RecordedGap[], omitted: number, omittedMs: number): Line {
  const count = stalls.length + omitted;
  const sum = (field: "durationMs" | "uncertainMs"): number => stalls.reduce((ms, stall) => ms + stall[field], omittedMs);
  const last = stalls.at(-1);
  return {
    cause: count === 1 ? "stall" : `${count} stalls`,
    sinceMs: last === undefined ? 0 : last.beganAtMs + last.durationMs,
    gap: { durationMs: sum("durationMs"), uncertainMs: sum("uncertainMs"), drill: last?.drill },
  };
}

/** `nowMs` is undefined if no leader serves. */
export function historySummary(history: readonly LeadershipDetails[], nowMs: number | undefined): string[] {
  const warnings = nowMs === undefined ? ["No leader serves calls now. That gap is recorded when it ends. See: mesarch status"] : [];
  const sum = availabilityOf(history, nowMs);
  if (sum === undefined) return warnings;

  const span = nowMs === undefined ? `the ${age(sum.spanMs)} up to the last record` : `the last ${age(sum.spanMs)}`;
  const parts = [
    sum.gaps === 0 ? "no gap" : `${counted(sum.gaps, "gap")} of ${formatGap(sum, gapLength)} in all`,
    ...(sum.drillMs > 0 ? [`of which ${gapLength(sum.drillMs)} in drills`] : []),
  ];
  if (sum.mayLackGaps) warnings.unshift("It may have been less: leaders of 0.6.0 and earlier did not record all of their gaps.");
  const bound = sum.uncertainMs > 0 && !sum.mayLackGaps ? "at least " : "";
  return [`Available for ${bound}${formatAvailability(sum)} of ${span}: ${parts.join(", ")}.`, ...warnings];
}
