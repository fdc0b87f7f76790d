/** A process's exit status: in the shell's format on a terminal task status, and in the format of wait(2). */
import type { TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { EXIT_STATUS_LABEL } from "./labels.ts";

/** Returns 0 to 255, with `128 + n` for signal n, or undefined if the task status has no exit status. */
export function exitStatusOf(status: Pick<TaskStatus, "labels"> | undefined): number | undefined {
  const text = status?.labels?.labels.find(({ key }) => key === EXIT_STATUS_LABEL)?.value;
  return text !== undefined && /^\d+$/.test(text) ? Number(text) : undefined;
}

export function waitStatusOf(exitStatus: number): number {
  const signal = exitStatus - 128;
  return signal > 0 && signal < 65 ? signal : exitStatus << 8;
}
