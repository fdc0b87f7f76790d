/** Connects the agent's tasks to the reporter of their usage. */
import { type AgentState, phaseOf } from "../../core/agent/state.ts";
import type { Containers } from "../../core/interfaces/containers.ts";
import type { VolumeUsage } from "../../core/model/usage-reports.ts";
import { mountsOf } from "../runs/launch-volumes.ts";
import { reportUsage } from "../services-api/usage-reporter.ts";
import type { HostTaskVolumes } from "../volumes/task-volumes.ts";
import type { Assembly } from "./assembly.ts";

export function startUsageReports(
  { scope, clock, log, agent, services }: Assembly,
  state: Readonly<AgentState>,
  containers: Containers,
  volumes: Pick<HostTaskVolumes, "usageOf">,
): void {
  const measure = containers.usage?.bind(containers);
  if (measure === undefined) return;
  const onError = (error: unknown): void => log.debug("cannot report the usage of services", { error });
  const runningTasks = (): Map<string, string> => runningTasksOfServices(state);
  const volumesOf = (runId: string): VolumeUsage[] => {
    const task = state.tasks.get(runId);
    return task === undefined ? [] : mountsOf(task).flatMap(({ volume }) => volumes.usageOf(volume) ?? []);
  };
  const openPorts = agent.privatePorts?.openPorts ?? ((): undefined => undefined);
  scope.run((signal) => reportUsage({ api: services, clock, agentId: agent.agentId, runningTasks, measure, volumesOf, openPorts, onError }, signal));
}

function runningTasksOfServices({ frameworks, tasks }: Readonly<AgentState>): Map<string, string> {
  const found = new Map<string, string>();
  if (!frameworks.values().some(({ info }) => info.name === "services")) return found;
  for (const task of tasks.values()) {
    const framework = frameworks.get(task.accepted.framework?.id?.value ?? "");
    if (framework?.info.name === "services" && phaseOf(task) === "running") found.set(task.run.id, task.accepted.task?.taskId?.value ?? "");
  }
  return found;
}
