/** The tasks of a default executor share its limits and their own, unless they set `share_cgroups` to false. */
import { type AgentState, type AgentTask, hasProcess, livingIn } from "../../core/agent/state.ts";
import type { RunLimits } from "../../core/interfaces/containers.ts";
import { limitsOfAll, withCpuCap } from "./run-spec.ts";

/** Returns the run id of the default executor whose limits the task shares. */
export function sharedGroupOf(task: AgentTask | undefined): string | undefined {
  if (task === undefined) return undefined;
  const { host, run, accepted } = task;
  const isShared = host !== undefined && host !== run && !hasProcess(host) && accepted.task?.container?.linuxInfo?.shareCgroups !== false;
  return isShared ? host.id : undefined;
}

/** Returns the sum for that executor and its live tasks, or undefined once none of them shares it. */
export function sharedLimitsOf(state: AgentState, executorRunId: string): RunLimits | undefined {
  const executor = state.runs.get(executorRunId);
  const members = [...(executor?.livingMembers ?? [])].filter((task) => sharedGroupOf(task) !== undefined);
  if (members.length === 0) return undefined;
  const launches = [...livingIn(executor), ...members].flatMap(({ accepted }) => accepted.task ?? []);
  return limitsOfAll(launches.map((launch) => withCpuCap(launch, state.settings)));
}
