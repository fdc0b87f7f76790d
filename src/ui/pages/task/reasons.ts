/** The reasons of status updates in plain words, for the web UI and for docs/reference/task-states.md. */
import type { TaskState, TaskStatus_Reason } from "../../../wire/gen/mesos/v1/mesos.ts";

type Reasons = typeof TaskStatus_Reason;
type WithoutPrefix<Name> = Name extends `TASK_${infer Rest}` ? Rest : never;
export type StateName = WithoutPrefix<keyof typeof TaskState>;

interface ReasonText<Code> {
  /** The generated enum cannot be imported without its codecs, so the numbers are repeated here. The compiler checks them. */
  readonly code: Code;
  /** "any" stands for a reason that accompanies many states. */
  readonly states: readonly StateName[] | "any";
  readonly title: string;
  /** Only the manual shows it. */
  readonly detail?: string;
  /** The user's next step. */
  readonly advice?: string;
  /** The reason explains why the update was sent, and not why the task has ended. */
  readonly isAboutUpdate?: true;
}

export const READ_STDERR = "Its stderr usually has the cause.";
export const RELAUNCH = "Its framework can launch it again.";
export const FIX_REQUEST = "Correct the task's definition.";
const ASK_ADMIN = "Use a role and a user that the framework is permitted, or ask an admin.";

/** A test compares these with the reasons that src/core uses. */
export const REASONS: { readonly [Name in keyof Reasons]?: ReasonText<Reasons[Name]> } = {
  REASON_TASK_INVALID: {
    code: 14,
    states: ["ERROR"],
    title: "Its definition is invalid",
    detail: "That includes an id that is taken",
    advice: FIX_REQUEST,
  },
  REASON_TASK_GROUP_INVALID: { code: 25, states: ["ERROR"], title: "The definition of its group is invalid", advice: FIX_REQUEST },
  REASON_TASK_UNAUTHORIZED: { code: 15, states: ["ERROR"], title: "Its framework may not launch it", advice: ASK_ADMIN },
  REASON_TASK_GROUP_UNAUTHORIZED: { code: 26, states: ["ERROR"], title: "Its framework may not launch its group", advice: ASK_ADMIN },
  REASON_INVALID_OFFERS: {
    code: 6,
    states: ["DROPPED"],
    title: "The offer was no longer valid when it was launched",
    detail: "A failover causes this",
    advice: RELAUNCH,
  },
  REASON_RESOURCES_UNKNOWN: {
    code: 18,
    states: ["DROPPED"],
    title: "Its agent did not have the resources that it named",
    detail: "That includes ports that are not free",
    advice: RELAUNCH,
  },
  REASON_TASK_KILLED_DURING_LAUNCH: { code: 30, states: ["KILLED"], title: "It was killed before it had started" },
  REASON_CONTAINER_LAUNCH_FAILED: {
    code: 21,
    states: ["FAILED", "DROPPED"],
    title: "Its agent could not start it",
    detail: "The state is FAILED for its image, files or container, and DROPPED for a cause on the host",
    advice: "Check the image, the files to fetch, the volumes and the user.",
  },
  REASON_CONTAINER_LIMITATION_MEMORY: {
    code: 8,
    states: ["FAILED", "KILLED"],
    title: "It used more memory than its limit",
    detail: "The limit can be that of its executor",
    advice: "Request more memory, or reduce what it uses.",
  },
  REASON_CONTAINER_LIMITATION_DISK: {
    code: 20,
    states: ["FAILED", "KILLED"],
    title: "It used more disk space than its limit",
    detail: "The limit can be that of its executor",
    advice: "Request more disk, or write less to the sandbox.",
  },
  REASON_CONTAINER_LIMITATION: {
    code: 19,
    states: ["FAILED"],
    title: "It used a resource that it had not requested",
    detail: "It listened on a forbidden port",
    advice: "Request the resource that the message names.",
  },
  REASON_MAX_COMPLETION_TIME_REACHED: {
    code: 33,
    states: ["FAILED"],
    title: "It ran longer than its time limit",
    advice: "Raise its maximum completion time.",
  },
  REASON_EXECUTOR_TERMINATED: {
    code: 1,
    states: ["FAILED", "KILLED", "DROPPED", "GONE"],
    title: "Its executor or monitor ended before it did",
    advice: READ_STDERR,
  },
  REASON_EXECUTOR_REGISTRATION_TIMEOUT: {
    code: 23,
    states: ["FAILED"],
    title: "Its executor did not connect to the agent in time",
    advice: READ_STDERR,
  },
  REASON_EXECUTOR_REREGISTRATION_TIMEOUT: {
    code: 24,
    states: ["GONE"],
    title: "Its executor did not reconnect to the agent in time",
    advice: READ_STDERR,
  },
  REASON_AGENT_RESTARTED: {
    code: 12,
    states: ["GONE", "DROPPED"],
    title: "Its host or its agent restarted",
    detail: "The host shut down, or the agent lost contact before the executor had the task",
    advice: RELAUNCH,
  },
  REASON_AGENT_DRAINING: { code: 34, states: ["KILLING", "KILLED", "GONE_BY_OPERATOR"], title: "Its agent was drained", advice: RELAUNCH },
  REASON_CONTAINER_PREEMPTED: { code: 17, states: "any", title: "It was preempted", detail: "It is ending or has ended", advice: RELAUNCH },
  REASON_AGENT_REMOVED: {
    code: 11,
    states: ["UNREACHABLE", "DROPPED"],
    title: "Its agent became unreachable",
    detail: "The state is DROPPED if the task had not started",
    advice: RELAUNCH,
  },
  REASON_AGENT_REMOVED_BY_OPERATOR: {
    code: 31,
    states: ["GONE_BY_OPERATOR", "DROPPED"],
    title: "An operator marked its agent as gone",
    advice: RELAUNCH,
  },
  REASON_TASK_UNKNOWN: { code: 16, states: "any", title: "Its agent no longer has it, so it has ended", isAboutUpdate: true },
  REASON_AGENT_REREGISTERED: { code: 32, states: ["STAGING", "STARTING", "RUNNING", "KILLING"], title: "Its agent is back", isAboutUpdate: true },
  REASON_TASK_HEALTH_CHECK_STATUS_UPDATED: {
    code: 29,
    states: ["RUNNING"],
    title: "Its health check failed, or has begun to pass",
    isAboutUpdate: true,
  },
  REASON_TASK_CHECK_STATUS_UPDATED: {
    code: 28,
    states: ["RUNNING", "KILLING"],
    title: "A check's result, or a label that the agent reports, has changed",
    isAboutUpdate: true,
  },
  REASON_RECONCILIATION: { code: 9, states: "any", title: "The leader repeats what it knows, usually on request", isAboutUpdate: true },
};
