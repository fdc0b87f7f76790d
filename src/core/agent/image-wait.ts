/** Reports to a task's framework why the task's image is not being pulled yet (6.14). */
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { instructionOf } from "../model/volumes/copy-labels.ts";
import type { Input } from "./input.ts";
import { type AgentState, latestUpdate } from "./state.ts";
import { makeUpdate } from "./status-stream.ts";
import type { Step } from "./step.ts";

/** Only a command task gets this update, and only once. With a copy instruction, its first acknowledgement must be that of its report (21.9). */
export function imageAwaited(state: AgentState, step: Step, { runId, message }: Extract<Input, { kind: "imageAwaited" }>): void {
  const task = state.tasks.get(runId);
  const info = task?.accepted.task;
  if (task === undefined || info === undefined || info.executor !== undefined || task.host !== undefined) return;
  if (latestUpdate(task) !== undefined || instructionOf(info) !== undefined) return;
  makeUpdate(state, step, task, { state: TaskState.TASK_STARTING, message });
}
