/** The events that an executor receives. */
import { exactMillisecondsOf } from "../../core/model/duration.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { type Event, Event_Type as EventType } from "../../wire/gen/mesos/v1/executor/executor.ts";

export type ExecutorEvent =
  /** A task to run. The tasks of a group arrive as consecutive events. */
  | { readonly type: "launch"; readonly task: TaskInfo }
  /** `graceMs` is the time that the task has to exit gracefully, or undefined if the event does not specify it. */
  | { readonly type: "kill"; readonly taskId: string; readonly graceMs: number | undefined }
  /** A message from the framework. It is lost if the executor is disconnected. */
  | { readonly type: "message"; readonly data: Uint8Array }
  /** The executor must stop all its tasks and then exit. This is the last event. */
  | { readonly type: "shutdown"; readonly reason: string };

export function executorEvents({ type, launch, launchGroup, kill, message }: Event): ExecutorEvent[] {
  switch (type) {
    case EventType.LAUNCH:
    case EventType.LAUNCH_GROUP:
      return [launch?.task, ...(launchGroup?.taskGroup?.tasks ?? [])].flatMap((task) => (task === undefined ? [] : { type: "launch", task }));
    case EventType.KILL: {
      const grace = kill?.killPolicy?.gracePeriod;
      return [
        { type: "kill", taskId: kill?.taskId?.value ?? "", graceMs: grace?.nanoseconds === undefined ? undefined : exactMillisecondsOf(grace) },
      ];
    }
    case EventType.MESSAGE:
      return [{ type: "message", data: message?.data ?? new Uint8Array() }];
    case EventType.SHUTDOWN:
      return [{ type: "shutdown", reason: "the agent requested it" }];
    default:
      return [];
  }
}
