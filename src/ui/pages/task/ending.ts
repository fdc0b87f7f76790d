/** Explains in plain words why a task has ended, from its last status. */
import { EXIT_STATUS_LABEL, HOST_FAULT_LABEL, MEMORY_SHORTAGE_LABEL } from "../../../core/model/labels.ts";
import type { TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";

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

const READ_STDERR = "Its stderr usually has the cause.";
const RELAUNCH = "Its framework can launch it again.";
const FIX_REQUEST = "Correct the task's definition.";
const ASK_ADMIN = "Use a role and a user that the framework is permitted, or ask an admin.";

type Reasons = typeof Reason;

/** The generated enum cannot be imported without its codecs, so the numbers are repeated here. The compiler checks them. */
const REASONS: { readonly [Name in keyof Reasons]?: readonly [number: Reasons[Name], title: string, advice?: string] } = {
  REASON_CONTAINER_LIMITATION_MEMORY: [8, "It used more memory than its limit", "Request more memory, or reduce what it uses."],
  REASON_CONTAINER_LIMITATION_DISK: [20, "It used more disk space than its limit", "Request more disk, or write less to the sandbox."],
  REASON_CONTAINER_LIMITATION: [19, "It used a resource that it had not requested", "Request the resource that the message names."],
  REASON_CONTAINER_LAUNCH_FAILED: [21, "Its agent could not start it", "Check the image, the files to fetch, the volumes and the user."],
  REASON_CONTAINER_PREEMPTED: [17, "Its revocable resources were taken back", RELAUNCH],
  REASON_MAX_COMPLETION_TIME_REACHED: [33, "It ran longer than its time limit", "Raise its maximum completion time."],
  REASON_EXECUTOR_TERMINATED: [1, "Its executor or monitor ended before it did", READ_STDERR],
  REASON_EXECUTOR_REGISTRATION_TIMEOUT: [23, "Its executor did not connect to the agent in time", READ_STDERR],
  REASON_EXECUTOR_REREGISTRATION_TIMEOUT: [24, "Its executor did not reconnect to the agent in time", READ_STDERR],
  REASON_FRAMEWORK_REMOVED: [3, "Its framework was removed"],
  REASON_AGENT_DRAINING: [34, "Its agent was drained", RELAUNCH],
  REASON_AGENT_REMOVED: [11, "Its agent left the cluster", RELAUNCH],
  REASON_AGENT_REMOVED_BY_OPERATOR: [31, "An operator marked its agent as gone", RELAUNCH],
  REASON_AGENT_RESTARTED: [12, "Its host or its agent restarted", RELAUNCH],
  REASON_INVALID_OFFERS: [6, "The offer was no longer valid when it was launched", RELAUNCH],
  REASON_RESOURCES_UNKNOWN: [18, "Its agent did not have the resources that it named", RELAUNCH],
  REASON_TASK_KILLED_DURING_LAUNCH: [30, "It was killed before it had started"],
  REASON_TASK_INVALID: [14, "Its definition is invalid", FIX_REQUEST],
  REASON_TASK_GROUP_INVALID: [25, "The definition of its group is invalid", FIX_REQUEST],
  REASON_TASK_UNAUTHORIZED: [15, "Its framework may not launch it", ASK_ADMIN],
  REASON_TASK_GROUP_UNAUTHORIZED: [26, "Its framework may not launch its group", ASK_ADMIN],
};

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
  const [, title, advice] = Object.values(REASONS).find(([number]) => number === reason) ?? [];
  if (title !== undefined) return { title, advice };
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
