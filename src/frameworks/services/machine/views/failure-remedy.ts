/** Suggests what to change in a definition whose instance has failed. */
import { HOST_FAULT_LABEL, labelOf, LAUNCH_HUNG_LABEL, MEMORY_SHORTAGE_LABEL, NO_IMAGES_LABEL } from "../../../../core/model/labels.ts";
import { exitStatus, MesarchError, TaskState, type TaskStatus, TaskStatus_Reason as Reason } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import { RUNTIME_FAILURE_STATUS } from "../../../../core/model/containers/runtime-failures.ts";

const BY_REASON: ReadonlyMap<Reason | undefined, string> = new Map([
  [Reason.REASON_CONTAINER_LIMITATION_MEMORY, "Raise mem, which is in MiB, or make the program use less memory."],
  [Reason.REASON_CONTAINER_LIMITATION_DISK, "Raise disk, which is in MiB, or make the program write less."],
]);
const BY_EXIT_STATUS: ReadonlyMap<number | undefined, string> = new Map([
  [126, "Make the program executable for the service's user."],
  [127, "Correct the program's name, or install it on the host or in the image."],
]);

/** `error` is set if the task could not be built. Returns undefined if only the program's output shows the cause. */
export function failureRemedy(app: App, status: TaskStatus | undefined, error: unknown, host?: string): string | undefined {
  if (status === undefined) return error instanceof MesarchError ? error.remedy : undefined;
  if (status.state === TaskState.TASK_FINISHED) {
    return "A service must keep running: start the program in the foreground. For a command that ends, use mesarch cron or mesarch run.";
  }
  if (labelOf(status, LAUNCH_HUNG_LABEL) !== undefined)
    return `Repair that on ${host ?? "its host"}: see docs/recover/failed-disks.md. The instance is retried.`;
  if (status.state === TaskState.TASK_FAILED && status.reason === Reason.REASON_CONTAINER_LAUNCH_FAILED) return launchRemedy(app, status, host);
  if (status.state === TaskState.TASK_ERROR && status.reason !== Reason.REASON_TASK_UNAUTHORIZED)
    return "Correct the definition or the host, and apply it again.";
  return memoryRemedy(app, status) ?? BY_REASON.get(status.reason) ?? BY_EXIT_STATUS.get(exitStatus(status));
}

/** A definition does not record that it came from a Compose file, but all of those have `resourceLimits.mem`. */
function memoryRemedy({ resourceLimits, mem }: App, status: TaskStatus): string | undefined {
  if (labelOf(status, MEMORY_SHORTAGE_LABEL) !== undefined) {
    return resourceLimits?.mem === undefined
      ? "Find what else uses the host's memory, or make its agent offer less."
      : `Only ${mem} MiB are reserved for it. Raise mem_reservation in its Compose file, or mem in its definition, to what the program needs.`;
  }
  if (status.reason !== Reason.REASON_CONTAINER_LIMITATION_MEMORY || resourceLimits?.mem === undefined) return undefined;
  return "Raise mem_limit in its Compose file, or resourceLimits.mem in its definition, or make the program use less memory.";
}

/** Lists the parts of this definition that an agent needs before it can start the program. */
function launchRemedy({ container, fetch, user }: App, status: TaskStatus, host: string | undefined): string | undefined {
  if (labelOf(status, HOST_FAULT_LABEL) !== undefined)
    return `The host ${host ?? "of the instance"} is at fault, and not the definition. Repair it; the instance is retried.`;
  // The agent has the image and the files by then, and tests its runtime within seconds.
  if (exitStatus(status) === RUNTIME_FAILURE_STATUS) {
    return `If mesarch status lists ${host ?? "its host"}, repair that. Otherwise correct the mount or option that the runtime's error names.`;
  }
  if (labelOf(status, NO_IMAGES_LABEL) !== undefined) {
    return "Start the agent, or mesarch dev, as root on a host that can run containers, or choose other hosts with constraints.";
  }
  const parts = [
    container?.docker !== undefined && "the image's name, tag and credentials",
    fetch.length > 0 && "the URIs in fetch",
    user !== undefined && "that the user exists on the host or in the image",
  ].filter((part) => part !== false);
  return parts.length === 0 ? undefined : `Check ${parts.join(", and ")}.`;
}
