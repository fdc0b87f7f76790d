/** Which tasks may have a copy instruction, and how their statuses get the agent's report (21.9). */
import type { TaskInfo, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { copyLabel, instructionOf } from "../model/volumes/copy-labels.ts";
import { COPY_LABEL } from "../model/volumes/copy-tasks.ts";
import { labelOf } from "../model/labels.ts";
import { volumeMountsOf } from "../model/volumes/volume-spec.ts";
import { type AgentTask, latestUpdate } from "./state.ts";

/** Returns why the task's instruction is invalid, or undefined. */
export function instructionError(task: TaskInfo): string | undefined {
  const instruction = instructionOf(task);
  if (instruction === undefined) return undefined;
  if (!instruction.ok) return `Invalid task: ${instruction.error}`;
  if (task.executor !== undefined) return `Only a command task can have the label ${COPY_LABEL}`;
  const { action } = instruction.value;
  const hasVolumes = volumeMountsOf(task.resources).length > 0;
  if (action === "read") return hasVolumes ? "A task that reads a snapshot cannot have persistent volumes" : undefined;
  return hasVolumes ? undefined : `A task with the copy instruction "${action}" needs persistent volumes`;
}

/** Replaces any report in the status, which an executor may have written, by the agent's latest one. */
export function withCopyReport(task: AgentTask, status: TaskStatus): TaskStatus {
  const { copyReport } = task.run;
  const value = copyReport === undefined ? lastReportText(task) : copyLabel(copyReport).value;
  if (value === undefined && labelOf(status, COPY_LABEL) === undefined) return status;
  const others = status.labels?.labels.filter(({ key }) => key !== COPY_LABEL) ?? [];
  return { ...status, labels: { labels: value === undefined ? others : [...others, { key: COPY_LABEL, value }] } };
}

export function lastReportText(task: AgentTask): string | undefined {
  return task.host === undefined ? labelOf(latestUpdate(task)?.status, COPY_LABEL) : undefined;
}
