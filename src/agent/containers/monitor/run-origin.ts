/** A run's origin, as JSON in the environment of its monitor (8.20). The task does not inherit it. */
import type { RunOrigin } from "../../../core/interfaces/leftovers.ts";

export const ORIGIN_VARIABLE = "MESARCH_RUN_ORIGIN";
export const UNKNOWN_ORIGIN: RunOrigin = { clusterId: "", agentId: "", taskId: "", ports: [] };

/** A task that runs as the agent's user can imitate a monitor, so the text may be anything. */
export function parseOrigin(text: string): RunOrigin {
  try {
    const { clusterId, agentId, taskId, ports } = JSON.parse(text) as RunOrigin;
    const hasIds = [clusterId, agentId, taskId].every((id) => typeof id === "string");
    const hasPorts = ports.length % 2 === 0 && ports.every((port) => Number.isSafeInteger(port) && port >= 0 && port < 2 ** 32);
    return hasIds && hasPorts ? { clusterId, agentId, taskId, ports } : UNKNOWN_ORIGIN;
  } catch {
    return UNKNOWN_ORIGIN;
  }
}
