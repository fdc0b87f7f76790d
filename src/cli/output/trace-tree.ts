/** Reconstructs traces from the registry, using the span names that are exported to a collector. */
import { failoverGap, formatGap } from "../../core/model/availability.ts";
import { gapLength } from "./leader-history.ts";
import { epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { isTerminal, stateName } from "../../core/model/task-state.ts";
import { exitStatus } from "../../sdk/tasks/tasks.ts";
import { inOrder } from "../../telemetry/traces/failover.ts";
import { parseTraceparent } from "../../telemetry/traces/traceparent.ts";
import type { LeadershipDetails, TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import { measured, type Kind } from "./render.ts";

/** Times are in milliseconds since the Unix epoch. */
export interface Span {
  readonly name: string;
  readonly startMs: number | undefined;
  /** Undefined if the span has not ended or is a point in time. */
  readonly endMs?: number | undefined;
  readonly note?: string;
  readonly children: readonly Span[];
}

export interface Trace {
  /** Undefined if the trace was not exported to a collector. */
  readonly traceId: string | undefined;
  readonly root: Span;
}

export function taskTrace({ record, shownState }: TaskView): Trace {
  const { times, status, traceparent = "", frameworkId = "", agentId = "" } = record ?? {};
  const { calledMs, decidedMs, epoch, runningMs, states = [] } = times ?? {};
  const last = states.at(-1);
  // A state that has not been delivered to the framework yet has no recorded time.
  const end = isTerminal(shownState) && last?.state === shownState ? last : undefined;
  const endMs = end?.atMs;
  const exit = status === undefined ? undefined : exitStatus(status);
  const noteParts = [stateName(shownState), exit === undefined ? "" : `exit code ${exit}`, (end && status?.message) ?? ""];
  const runSpan: Span = {
    name: "mesarch.task.run",
    startMs: runningMs ?? endMs,
    endMs,
    note: noteParts.filter((part) => part !== "").join(", "),
    children: [],
  };
  const statusSpans = states.map(({ state, atMs }): Span => ({ name: "mesarch.status", startMs: atMs, note: stateName(state), children: [] }));
  const children = [...statusSpans, ...(runSpan.startMs === undefined ? [] : [runSpan])].toSorted((a, b) => a.startMs! - b.startMs!);
  const accept: Span = { name: "mesarch.accept", startMs: decidedMs, note: `on agent ${agentId}`, children };
  const call: Span = {
    name: "mesarch.call ACCEPT",
    startMs: calledMs,
    endMs: decidedMs,
    note: `of framework ${frameworkId}, leadership ${epochText(epoch ?? NO_EPOCH)}`,
    children: [accept],
  };
  return { traceId: traceIdOf(traceparent), root: calledMs === undefined ? accept : call };
}

export function failoverTrace(leadership: LeadershipDetails): Trace {
  const { electedAtMs, phases = {}, cause, master, previousMaster, traceparent } = leadership;
  const startedAt = electedAtMs - (phases.electedMs ?? 0);
  const at = (ms: number | undefined): number | undefined => (ms === undefined || ms < 0 ? undefined : startedAt + ms);
  const ends = {
    detected: at(phases.detectedMs),
    deposed: at(phases.deposedMs),
    elected: at(phases.electedMs),
    loaded: at(phases.loadedMs),
    agents_confirmed: at(phases.agentsConfirmedMs),
    first_launch: at(phases.firstLaunchMs),
  };
  const known = Object.fromEntries(Object.entries(ends).filter(([, end]) => end !== undefined));
  const children = inOrder({ startedAt, phases: known }).map(({ phase, start, end }): Span => ({
    name: `mesarch.failover.${phase}`,
    startMs: start,
    endMs: end,
    children: [],
  }));
  const endMs = Math.max(startedAt, ...children.map((child) => child.endMs!));
  const gap = failoverGap(leadership);
  const bounds = gap !== undefined && gap.uncertainMs > 0 ? `, a gap of ${formatGap(gap, gapLength)}` : "";
  const note = `${cause}: ${previousMaster === "" ? "" : `from ${previousMaster} `}to ${master}${bounds}`;
  return { traceId: traceIdOf(traceparent), root: { name: "mesarch.failover", startMs: startedAt, endMs, note, children } };
}

/** Returns undefined if the trace was not sampled, because no collector has it then. */
function traceIdOf(traceparent: string): string | undefined {
  const context = parseTraceparent(traceparent);
  return context?.sampled === true ? context.traceId : undefined;
}

interface Row extends Span {
  readonly depth: number;
  readonly sinceMs: number | undefined;
}

/** Flattens the tree depth-first, into one row per span. */
export function rowsOf({ root }: Trace): Row[] {
  const first = root.startMs ?? Math.min(...root.children.map(({ startMs }) => startMs ?? Infinity));
  const flatten = (span: Span, depth: number): Row[] => {
    const sinceMs = span.startMs === undefined ? undefined : span.startMs - first;
    return [{ ...span, depth, sinceMs }, ...span.children.flatMap((child) => flatten(child, depth + 1))];
  };
  return flatten(root, 0);
}

export const spans: Kind<Row> = {
  name: "Span",
  columns: [
    { header: "AFTER", value: (row) => measured(row.sinceMs), align: "right" },
    { header: "SPAN", value: (row) => `${"  ".repeat(row.depth)}${row.name}` },
    { header: "TOOK", value: (row) => (row.endMs === undefined ? undefined : measured(row.endMs - row.startMs!)), align: "right" },
    { header: "WHAT", value: (row) => row.note },
  ],
};
