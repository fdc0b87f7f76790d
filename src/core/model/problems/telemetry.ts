/** The problem of daemons whose exports to OpenTelemetry fail. An outage of the collector affects them all, so each role is one problem. */
import type { Problem } from "./problem.ts";

export type TelemetrySubject = "masters" | "agents" | "ingresses" | "services" | "cron";

export const TELEMETRY_REMEDY =
  "Tasks are not affected. Check the collector, and the OTEL_ variables of that daemon. See docs/monitor/traces.md#when-nothing-arrives.";
/** Daemons report their own failures, so the receiver bounds them. */
export const MAX_FAILURE_LENGTH = 600;

/** `name` and `failure` are those of the first of `count` daemons. */
export function describeExportFailure(role: "master" | "agent" | "ingress", name: string, failure: string, count: number): string {
  const others = count > 1 ? ` (${count - 1} more cannot export either)` : "";
  return `telemetry is not exported by the ${role} ${name}${others}: ${failure.slice(0, MAX_FAILURE_LENGTH)}`;
}

export function describeFrameworkExportFailure(framework: "services" | "cron", failure: string): string {
  return `telemetry is not exported by the framework ${framework}: ${failure}`;
}

export function telemetryProblem(subject: TelemetrySubject, cause: string): Problem {
  const title = `The telemetry of ${subject} is not exported`;
  return { kind: "telemetry", subject, severity: "warning", title, cause, remedy: TELEMETRY_REMEDY, commands: [] };
}
