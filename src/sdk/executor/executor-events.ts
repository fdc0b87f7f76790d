/** What an executor is told. */
import { exactMillisecondsOf } from "../../model/duration.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { type Event, Event_Type as EventType } from "../../wire/gen/mesos/v1/executor/executor.ts";

export type ExecutorEvent =
  /** To be run. Tasks of a group come one after the other. */
  | { readonly type: "launch"; readonly task: TaskInfo }
  /** `graceMs`: what it has to end by itself; undefined: nobody says. */
  | { readonly type: "kill"; readonly taskId: string; readonly graceMs: number | undefined }
  /** From the framework; whoever is not connected does not get it. */
  | { readonly type: "message"; readonly data: Uint8Array }
  /** All tasks are to end, and then this process. The last event. */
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
