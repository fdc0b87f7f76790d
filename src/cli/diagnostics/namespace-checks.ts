/** Names the setting with which the frameworks and the ingress of an older cluster export its id. It renames their jobs, so it is only a hint. */
import type { Status } from "../../sdk/index.ts";
import { type Finding, ok } from "./finding.ts";
import type { DaemonFlags } from "./tenant-checks.ts";

const ATTRIBUTES = "OTEL_RESOURCE_ATTRIBUTES";

export function checkTelemetryNamespace(status: Status | undefined, daemons: readonly DaemonFlags[]): Finding[] {
  if (status === undefined || status.telemetryNamespace !== undefined) return [];
  if (!daemons.some(({ flags }) => exportsWithoutNamespace(new URLSearchParams(flags["telemetry"])))) return [];
  const message = "services, cron and the ingress export no service.namespace, so a collector mixes their series with those of another cluster";
  const remedy =
    `If clusters share a collector, add service.namespace=${status.clusterId} to ${ATTRIBUTES} in /etc/mesarch/environment, ` +
    "and run mesarch host restart, on each host. In Prometheus, the jobs of these daemons then begin with that id.";
  return [{ ...ok("telemetry-namespace", message), remedy }];
}

function exportsWithoutNamespace(variables: URLSearchParams): boolean {
  const hasCollector = variables.keys().some((name) => name.endsWith("_ENDPOINT"));
  return hasCollector && variables.get(ATTRIBUTES)?.includes("service.namespace=") !== true;
}
