/** Decides whether an operator's signal may go to the process of a task. */
import type { ErrorCode } from "../../util/base/errors.ts";
import { parseSignal } from "../model/containers/signals.ts";
import type { AgentTask } from "./state.ts";

export function signalRefusal(task: AgentTask | undefined, signal: number): { readonly code: ErrorCode; readonly message: string } | undefined {
  if (parseSignal(String(signal)) === undefined) return { code: "invalid", message: `there is no signal ${signal}` };
  if (task === undefined) return { code: "not_found", message: "this agent does not run the task" };
  if (task.ended) return { code: "conflict", message: "the task has ended" };
  if (task.host === task.run || task.run.executor === task) {
    return { code: "invalid", message: "the task belongs to a custom executor, so the agent does not know which process is the task's" };
  }
  return task.run.phase === "running" ? undefined : { code: "conflict", message: "the task is not running yet" };
}
