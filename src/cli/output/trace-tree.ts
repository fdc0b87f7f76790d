/** Traces as the registry knows them, with the names of the spans that a collector gets. */
import { epochText, NO_EPOCH } from "../../base/epoch.ts";
import { isTerminal, stateName } from "../../model/task-state.ts";
import { exitStatus } from "../../sdk/tasks/tasks.ts";
import { inOrder } from "../../telemetry/traces/failover.ts";
import { parseTraceparent } from "../../telemetry/traces/traceparent.ts";
import type { LeadershipDetails, TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import { measured, type Kind } from "./render.ts";

/** Times: milliseconds since 1970. */
export interface Span {
  readonly name: string;
  readonly startMs: number | undefined;
  /** Undefined: it is not over, or was a moment. */
  readonly endMs?: number | undefined;
  readonly note?: string;
  readonly children: readonly Span[];
}

export interface Trace {
  /** Undefined: nothing was sent to a collector. */
  readonly traceId: string | undefined;
  readonly root: Span;
}

export function taskTrace({ record, shownState }: TaskView): Trace {
  const { times, status, traceparent = "", frameworkId = "", agentId = "" } = record ?? {};
  const { calledMs, decidedMs, epoch, runningMs, states = [] } = times ?? {};
  const last = states.at(-1);
  // What its framework has not heard yet has no time here.
  const end = isTerminal(shownState) && last?.state === shownState ? last : undefined;
  const endMs = end?.atMs;
  const exit = status === undefined ? undefined : exitStatus(status);
  const words = [stateName(shownState), exit === undefined ? "" : `exit code ${exit}`, (end && status?.message) ?? ""];
  const life: Span = {
    name: "mesarch.task.run",
    startMs: runningMs ?? endMs,
    endMs,
    note: words.filter((word) => word !== "").join(", "),
    children: [],
  };
  const said = states.map(({ state, atMs }): Span => ({ name: "mesarch.status", startMs: atMs, note: stateName(state), children: [] }));
  const children = [...said, ...(life.startMs === undefined ? [] : [life])].toSorted((a, b) => a.startMs! - b.startMs!);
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

export function failoverTrace({ electedAtMs, phases = {}, cause, master, previousMaster, traceparent }: LeadershipDetails): Trace {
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
  const note = `${cause}: ${previousMaster === "" ? "" : `from ${previousMaster} `}to ${master}`;
  return { traceId: traceIdOf(traceparent), root: { name: "mesarch.failover", startMs: startedAt, endMs, note, children } };
}

/** Undefined: its spans are not kept, so that no collector knows it. */
function traceIdOf(traceparent: string): string | undefined {
  const context = parseTraceparent(traceparent);
  return context?.sampled === true ? context.traceId : undefined;
}

interface Row extends Span {
  readonly depth: number;
  readonly sinceMs: number | undefined;
}

/** One row a span, children below their parent. */
export function rowsOf({ root }: Trace): Row[] {
  const first = root.startMs ?? Math.min(...root.children.map(({ startMs }) => startMs ?? Infinity));
  const below = (span: Span, depth: number): Row[] => {
    const sinceMs = span.startMs === undefined ? undefined : span.startMs - first;
    return [{ ...span, depth, sinceMs }, ...span.children.flatMap((child) => below(child, depth + 1))];
  };
  return below(root, 0);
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
