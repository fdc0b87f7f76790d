/** Gives the tasks of writers and copies to the task tracker, and takes them back. */
import type { DesiredTask } from "../../../../../sdk/index.ts";
import { newCopyTaskId } from "../../instances/task-ids.ts";
import { needRole } from "../../placement/roles.ts";
import type { State } from "../../state.ts";
import type { CopyRecord, Writer } from "./set-records.ts";

/** `token` is that of the watch which remembers the waiting task. */
export function requestCopyTask(state: State, writer: Writer, token: string, signature: string, task: Omit<DesiredTask, "key">): void {
  const taskId = newCopyTaskId(state, state.volumes.removals.get(writer.serviceId)?.record.app.id ?? writer.serviceId);
  state.copies.watch(token).waiting = { taskId, signature, since: state.now };
  state.copies.tasks.set(taskId, token);
  needRole(state, writer.role);
  state.tracker.add({ key: taskId, owner: writer.owner, role: writer.role, relaunch: "never", ...task });
}

export function dropWaiting(state: State, token: string): void {
  const watch = state.copies.watches.get(token);
  if (watch?.waiting === undefined) return;
  dropTask(state, watch.waiting.taskId);
  watch.waiting = undefined;
}

/** The tracker kills the task if it is alive, now or when its agent returns. */
export function dropTask(state: State, taskId: string): void {
  state.copies.tasks.delete(taskId);
  state.tracker.remove(taskId);
}

/** Gives up the tasks of a writer or a copy. */
export function endWatch(state: State, { token, task }: Pick<CopyRecord, "token" | "task">): void {
  dropWaiting(state, token);
  if (task !== undefined) dropTask(state, task.taskId);
  state.copies.watches.delete(token);
}
