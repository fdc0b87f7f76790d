/** The problem of daemons whose exports to OpenTelemetry fail. An outage of the collector affects them all, so each role is one problem. */
import type { Condition } from "./problem.ts";

const CODES = {
  masters: "daemon_telemetry",
  agents: "daemon_telemetry",
  ingresses: "ingress_telemetry",
  services: "framework_telemetry",
  cron: "framework_telemetry",
} as const;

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

export function telemetryCondition(subject: keyof typeof CODES, cause: string): Condition {
  return { code: CODES[subject], subject, title: `The telemetry of ${subject} is not exported`, cause, remedy: TELEMETRY_REMEDY };
}
