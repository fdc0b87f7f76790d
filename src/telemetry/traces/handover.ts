/** A handover told as one trace, by the master that hands over. */
import { handoverPhases, type HandoverPhase } from "./spans.ts";
import type { Telemetry } from "../telemetry.ts";

/** The cause: the process is stopping, an operator's command, a peer that reaches more agents, or a failed disk. */
export type HandoverOrder = "stop" | "operator" | "reach" | "disk";

export interface HandoverTimes {
  readonly order: HandoverOrder;
  /** Traceparent of what it is part of. */
  readonly parent?: string | undefined;
  readonly epoch: string;
  readonly master: string;
  /** Milliseconds since the Unix epoch, as all times here. */
  readonly orderedAt: number;
  /** When each phase ended. One that did not happen is absent. */
  readonly phases: { readonly [P in HandoverPhase]?: number };
}

/** Records the trace of a finished handover; returns the traceparent of its root, undefined when spans are not recorded. */
export function recordHandover(telemetry: Telemetry, { order, parent, epoch, master, orderedAt, phases }: HandoverTimes): string | undefined {
  const attributes = { "mesarch.handover.order": order, "mesarch.epoch": epoch };
  const root = telemetry.startSpan("mesarch.handover", { parent, startTime: orderedAt, attributes: { ...attributes, "mesarch.master.id": master } });
  let previous = orderedAt;
  for (const phase of handoverPhases) {
    const end = phases[phase];
    if (end === undefined) continue;
    telemetry.startSpan(`mesarch.handover.${phase}`, { parent: root.traceparent, startTime: previous, attributes }).end(undefined, end);
    previous = end;
  }
  root.end(undefined, previous);
  return root.traceparent;
}
