/** The service that a Compose project gets for its shared volumes. It is a process on the host that only waits. */
import type { App } from "./app.ts";

/** It waits in the background, because a shell runs a trap only between commands. */
export const IDLE_COMMAND = "trap 'exit 0' TERM; while :; do sleep 86400 & wait; done";

/** None of these can make the process run other code. */
const HOLDER_FIELDS: ReadonlySet<string> = new Set<keyof App>([
  ...(["id", "instances", "cmd", "cpus", "mem", "disk", "gpus", "role", "labels", "constraints", "container", "networks", "durability"] as const),
  ...(["upgradeStrategy", "backoffSeconds", "backoffFactor", "maxLaunchDelaySeconds", "killSelection", "unreachableStrategy"] as const),
  ...(["dependencies", "minReadySeconds", "progressDeadlineSeconds", "autoRollback", "taskKillGracePeriodSeconds"] as const),
]);

export function isIdleHolder(app: App): boolean {
  const isEmpty = (value: unknown): boolean => value === undefined || value === false || ["[]", "{}"].includes(JSON.stringify(value));
  const { container, cmd } = app;
  if (cmd !== IDLE_COMMAND || container?.docker !== undefined) return false;
  const hasOnlyVolumes = container?.volumes.every((volume) => "persistent" in volume) === true && app.networks[0]?.mode === "host";
  return hasOnlyVolumes && Object.entries(app).every(([field, value]) => HOLDER_FIELDS.has(field) || isEmpty(value));
}
