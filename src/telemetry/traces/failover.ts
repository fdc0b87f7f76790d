/** A failover told as one trace, by the new leader or one after it, from times that survived the old one. */

import { failoverPhases, type FailoverPhase } from "./spans.ts";
import type { outageKinds } from "../metrics/instruments.ts";
import type { Telemetry } from "../telemetry.ts";
import { relativeOf } from "./traceparent.ts";

export interface FailoverRecord {
  readonly id: string;
  /** LeaderRecord.cause of registry.proto: bootstrap, crash, silence, stuck, handover or expiry. It is also on a metric. */
  readonly cause: string;
  /** The new leader's epoch, `<generation>-<revision>`. */
  readonly epoch: string;
  readonly master: string;
  /** When a leader last served calls, in milliseconds since the Unix epoch. */
  readonly startedAt: number;
  /** The gap may have begun up to this much later. */
  readonly uncertainMs?: number | undefined;
  /** When each phase ended, in milliseconds since the Unix epoch. A phase that did not happen is absent. */
  readonly phases: { readonly [P in FailoverPhase]?: number };
  /** Of the root span, if others may write it, too; those of the phases follow from it. */
  readonly traceparent?: string;
  /** Traceparents of the tasks carried over; the first 128 are linked. */
  readonly carried?: readonly (string | undefined)[] | undefined;
  readonly tasksCarried?: number;
  /** Who led before. */
  readonly previousMaster?: string | undefined;
  /** Id of the drill that brought it about. */
  readonly drill?: string | undefined;
}

/** Phases that begin when the registry is loaded, not when the phase before them ends: they overlap. */
const afterLoaded: ReadonlySet<FailoverPhase> = new Set(["agents_confirmed", "first_launch"]);

/**
 * Records the trace and the metrics of a finished failover; returns the traceparent of its root, undefined when spans
 * are not recorded.
 */
export function recordFailover(telemetry: Telemetry, failover: FailoverRecord): string | undefined {
  const { startedAt, cause } = failover;
  const { failoverDuration, failovers, outageDuration } = telemetry.instruments;
  for (const { phase, end } of inOrder(failover)) {
    const seconds = (end - startedAt) / 1000;
    failoverDuration.record(seconds, { phase });
    if (phase === "loaded" && cause !== "bootstrap") outageDuration.record(seconds, { kind: outageKind(failover) });
  }
  failovers.add(1, { cause });
  return traceFailover(telemetry, failover);
}

function outageKind({ cause, drill, startedAt }: FailoverRecord): (typeof outageKinds)[number] {
  if (drill) return "drill";
  const processStartedAt = Date.now() - process.uptime() * 1000;
  if (startedAt < processStartedAt) return "cold_start";
  return cause === "handover" ? "handover" : "failover";
}

/** The trace alone: of a failover that another process measured. */
export function traceFailover(telemetry: Telemetry, failover: FailoverRecord): string | undefined {
  const { id, cause, epoch, startedAt, traceparent } = failover;
  const attributes = { "mesarch.failover.id": id, "mesarch.failover.cause": cause, "mesarch.epoch": epoch };
  const root = telemetry.startSpan("mesarch.failover", {
    identity: traceparent,
    startTime: startedAt,
    ...(failover.carried && { links: failover.carried }),
    attributes: {
      ...attributes,
      "mesarch.master.id": failover.master,
      "mesarch.master.previous": failover.previousMaster,
      "mesarch.tasks.carried": failover.tasksCarried,
      "mesarch.gap.uncertain_ms": failover.uncertainMs && Math.round(failover.uncertainMs),
      "mesarch.drill.id": failover.drill,
    },
  });
  const phases = inOrder(failover);
  root.end(undefined, Math.max(startedAt, ...phases.map(({ end }) => end)));
  for (const { phase, start, end } of phases) {
    const identity = traceparent && relativeOf(traceparent, failoverPhases.indexOf(phase) + 1);
    telemetry.startSpan(`mesarch.failover.${phase}`, { identity, parent: root.traceparent, startTime: start, attributes }).end(undefined, end);
  }
  return root.traceparent;
}

/** The times come from several wall clocks: a phase never ends before it begins. */
export function inOrder({
  startedAt,
  phases,
}: Pick<FailoverRecord, "startedAt" | "phases">): { readonly phase: FailoverPhase; readonly start: number; readonly end: number }[] {
  let start = startedAt;
  return failoverPhases.flatMap((phase) => {
    const at = phases[phase];
    if (at === undefined) return [];
    const end = Math.max(at, start);
    const timed = { phase, start, end };
    if (!afterLoaded.has(phase)) start = end;
    return timed;
  });
}
