/** Turns a drill's report into the bars of its timeline. A later bar of a lane is drawn over the earlier ones. */
import type { Interval, Timeline, UrlReport } from "../../../core/model/drill-application.ts";
import { formatCount, formatMeasured } from "../../format.ts";

export interface Span extends Interval {
  readonly kind: "fault" | "recovery" | "leader" | "requests" | "outage";
  /** The tooltip and the accessible name. */
  readonly title: string;
  /** Shown inside the bar if there is room. */
  readonly label?: string;
}

function span(kind: Span["kind"], what: string, from_ms: number, to_ms: number): Span {
  const length = to_ms > from_ms ? ` for ${formatMeasured(to_ms - from_ms)}` : "";
  return { kind, from_ms, to_ms, title: `${what}: at ${formatMeasured(from_ms)}${length}` };
}

/** A fault without a repair, such as a crash, is an instant. */
export function faultSpans({ faults, end_ms }: Timeline): Span[] {
  return faults.flatMap(({ round, fault_ms, repair_ms = fault_ms, recovered_ms }) => [
    span("recovery", recovered_ms === undefined ? "No complete recovery" : "Recovery", repair_ms, recovered_ms ?? end_ms),
    span("fault", `Fault of round ${round}`, fault_ms, repair_ms),
  ]);
}

/** The time after the last leadership is not drawn as a gap, because an abridged report lacks the later ones. */
export function leaderSpans({ leaders }: Timeline): Span[] {
  const terms = leaders.map(({ master, from_ms, to_ms }) => ({ ...span("leader", `${master} led`, from_ms, to_ms), label: master }));
  const gaps = leaders.slice(1).map(({ from_ms }, index) => span("outage", "No leader", leaders[index]!.to_ms, from_ms));
  return [...terms, ...gaps.filter(({ from_ms, to_ms }) => to_ms > from_ms)];
}

export function urlSpans({ sent, outages }: UrlReport, endMs: number): Span[] {
  return [
    { kind: "requests", from_ms: 0, to_ms: endMs, title: formatCount(sent, "request") },
    ...outages.map(({ failed, reason, from_ms, to_ms }) => ({
      ...span("outage", `${formatCount(failed, "request")} failed (${reason})`, from_ms, to_ms),
      label: reason,
    })),
  ];
}
