/** The agent reports whether an instance listens only on loopback, where the clients of discovery cannot reach it. */
import { LOOPBACK_ONLY_LABEL, type TaskStatus } from "../../../sdk/index.ts";

/** Returns undefined if the status has no information: nothing listens yet, or the agent or the task is older than this report. */
export function isLoopbackOnly(status: TaskStatus): boolean | undefined {
  const label = status.labels?.labels.find(({ key }) => key === LOOPBACK_ONLY_LABEL);
  return label && label.value === "true";
}
