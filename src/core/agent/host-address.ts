/** Corrects the status of a task that keeps running while its host gets another address. */
import type { TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { hostOf } from "../model/network/host-port.ts";
import { HOST_ADDRESS_LABEL, HOST_ADDRESS_VARIABLE, labelOf } from "../model/labels.ts";
import { withLabels } from "./diagnosis.ts";
import { addressOf, runAddress } from "./networks.ts";
import { type AgentState, type AgentTask, latestUpdate } from "./state.ts";

/** Returns the fields that are outdated in the task's latest status, with their new values, or undefined if there are none. */
export function addressChanges({ settings }: AgentState, task: AgentTask): Partial<TaskStatus> | undefined {
  const last = latestUpdate(task)!.status!;
  const address = hostOf(settings.address);
  const known = labelOf(last, HOST_ADDRESS_LABEL) ?? addressAtLaunch(task) ?? address;
  const labels = known === address ? undefined : withLabels(task, [{ key: HOST_ADDRESS_LABEL, value: address }]);
  // A task with its own network keeps its own address.
  if (task.run.networks !== undefined || runAddress(last.containerStatus?.networkInfos, settings.ip) === settings.ip) return labels;
  const networkInfos = [{ groups: [], portMappings: [], ipAddresses: [addressOf(settings.ip)] }];
  return { ...labels, containerStatus: { ...last.containerStatus, networkInfos } };
}

/** Whether others find the task by the address in its status: it has its own network, or is an instance of a service. */
export function needsAddress(task: AgentTask): boolean {
  return task.run.networks !== undefined || addressAtLaunch(task) !== undefined;
}

function addressAtLaunch(task: AgentTask): string | undefined {
  return task.accepted.task?.command?.environment?.variables.find(({ name }) => name === HOST_ADDRESS_VARIABLE)?.value;
}
