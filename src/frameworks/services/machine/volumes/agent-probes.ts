/** Asks the masters for the state of an agent, by reconciling a task that does not exist. */
import type { TaskStatus } from "../../../../sdk/index.ts";
import type { State } from "../state.ts";

/** No instance has such an id, because the id of a service has no capitals. */
const PROBE_PREFIX = "AgentProbe.";

export function askAboutAgent(state: State, agentId: string): void {
  state.calls.push({ type: "reconcile", tasks: [{ taskId: `${PROBE_PREFIX}${agentId}`, agentId }] });
}

/** Returns undefined unless the status is the answer about an agent. */
export function probedAgentOf({ taskId }: TaskStatus): string | undefined {
  return taskId?.value?.startsWith(PROBE_PREFIX) === true ? taskId.value.slice(PROBE_PREFIX.length) : undefined;
}
