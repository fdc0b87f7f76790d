/** Explains in plain words why a task has ended, from its last status. */
import { EXIT_STATUS_LABEL, HOST_FAULT_LABEL, MEMORY_SHORTAGE_LABEL } from "../../../core/model/labels.ts";
import { FIX_REQUEST, READ_STDERR, REASONS, RELAUNCH } from "./reasons.ts";

export interface Explanation {
  readonly title: string;
  /** The user's next step. */
  readonly advice?: string;
}

export interface LastStatus {
  readonly reason?: number | undefined;
  readonly healthy?: boolean | undefined;
  readonly labels?: { readonly labels: readonly { readonly key?: string | undefined; readonly value?: string | undefined }[] } | undefined;
}

const BY_STATE: Readonly<Record<string, Explanation>> = {
  TASK_FINISHED: { title: "It completed successfully" },
  TASK_FAILED: { title: "It failed", advice: READ_STDERR },
  TASK_KILLED: { title: "It was killed on request" },
  TASK_ERROR: { title: "It was rejected and never started", advice: FIX_REQUEST },
  TASK_DROPPED: { title: "It never started", advice: RELAUNCH },
  TASK_GONE: { title: "Its agent no longer has it", advice: RELAUNCH },
  TASK_GONE_BY_OPERATOR: { title: "An operator marked its agent as gone", advice: RELAUNCH },
  TASK_LOST: { title: "The cluster lost track of it", advice: "It may still be running." },
};

/** The conventions of shells. */
const EXIT_STATUSES: Readonly<Record<number, Explanation>> = {
  126: { title: "Its command could not be run (status 126)", advice: "Check that the file is executable for the task's user." },
  127: { title: "Its command was not found (status 127)", advice: "Check the command's name, and that the host or the image has it." },
  134: { title: "It aborted (status 134, SIGABRT)", advice: READ_STDERR },
  137: { title: "It was killed from outside (status 137, SIGKILL)", advice: "Check whether its host ran out of memory." },
  139: { title: "It crashed with a segmentation fault (status 139)", advice: READ_STDERR },
  143: { title: "It was stopped from outside (status 143, SIGTERM)" },
};

/** `state` is a name such as "TASK_FAILED". */
export function explainEnding(state: string, { reason, healthy, labels }: LastStatus = {}): Explanation {
  if (labels?.labels.some(({ key }) => key === HOST_FAULT_LABEL) === true) {
    return { title: "Its host could not start a container", advice: "Repair the host. The task itself needs no change." };
  }
  const known = Object.values(REASONS).find(({ code }) => code === reason);
  if (known !== undefined && known.isAboutUpdate !== true) return { title: known.title, advice: known.advice };
  if (state === "TASK_KILLED" && healthy === false) {
    return { title: "It was killed while its health check was failing", advice: "Check the health check, and its grace period." };
  }
  if (labels?.labels.some(({ key }) => key === MEMORY_SHORTAGE_LABEL) === true) {
    return { title: "It was killed because its host ran short of memory", advice: "Request as much memory as it uses, or reduce what it uses." };
  }
  const exitStatus = Number(labels?.labels.find(({ key }) => key === EXIT_STATUS_LABEL)?.value);
  if (state === "TASK_FAILED" && exitStatus > 0) {
    return EXIT_STATUSES[exitStatus] ?? { title: `Its command exited with status ${exitStatus}`, advice: READ_STDERR };
  }
  return BY_STATE[state] ?? { title: "It has ended" };
}
