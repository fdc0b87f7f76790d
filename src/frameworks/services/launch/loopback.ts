/** The agent reports whether an instance listens only on loopback, where the clients of discovery cannot reach it. */
import { LOOPBACK_ONLY_LABEL, PUBLISHED_PORTS_LABEL } from "../../../core/model/labels.ts";
import type { TaskStatus } from "../../../sdk/index.ts";
import type { Labels } from "../definitions/app.ts";
import { containerPortOf, type Launch } from "./launch.ts";

/** Returns the task label that requests the report. A service without TCP ports and without a check of a port needs none. */
export function loopbackRequestOf(launch: Launch): Labels {
  const { ports, healthChecks } = launch.app;
  const published = ports.flatMap(({ protocol }, index) => (protocol === "udp" ? [] : [containerPortOf(launch, index)]));
  const isServer = published.length > 0 || healthChecks.some(({ port }) => port !== undefined);
  return isServer ? { [PUBLISHED_PORTS_LABEL]: published.join(",") } : {};
}

/** Returns undefined if the status has no information: nothing listens yet, or the agent or the task is older than this report. */
export function isLoopbackOnly(status: TaskStatus): boolean | undefined {
  const label = status.labels?.labels.find(({ key }) => key === LOOPBACK_ONLY_LABEL);
  return label && label.value === "true";
}
