/** The meanings of task states and reasons. A state without a meaning does not compile, and a test compares the reasons with src/core. */
import { isTerminal, stateFor } from "../../src/core/model/task-state.ts";
import { TaskState, type TaskStatus_Reason } from "../../src/wire/gen/mesos/v1/mesos.ts";

type WithoutPrefix<Name> = Name extends `TASK_${infer Rest}` ? Rest : never;
type State = WithoutPrefix<keyof typeof TaskState>;

const STATES: Readonly<Record<State, string>> = {
  STAGING: "The leader has stored the launch, and the agent has not reported yet",
  STARTING: "The agent waits for the task's image or volumes, or its executor is starting it",
  RUNNING: "The command has started",
  KILLING: "A kill has begun. Only frameworks with `TASK_KILLING_STATE` get it",
  FINISHED: "The command exited with 0",
  FAILED: "The command failed, exceeded a limit, or could not be prepared",
  KILLED: "A kill ended it",
  ERROR: "The launch was refused as invalid or unauthorized",
  DROPPED: "It never started, and another launch may succeed",
  GONE: "It does not run, and its result is unknown",
  UNREACHABLE: "Its agent is [unreachable](../protocol/failover.md#5.5). The task may come back",
  GONE_BY_OPERATOR: "An operator has marked its agent as gone, but the host may be up",
  UNKNOWN: "The masters know neither the task nor its agent, as after a restore of etcd",
  LOST: "Frameworks without `PARTITION_AWARE` get it in place of",
};

/** The cluster treats these states as final, but has not seen the process end. */
const UNCONFIRMED_ENDS: readonly State[] = ["GONE_BY_OPERATOR", "LOST"];

/** "any" stands for a reason that accompanies many states. */
export const REASONS: Readonly<Partial<Record<keyof typeof TaskStatus_Reason, readonly [states: readonly State[] | "any", meaning: string]>>> = {
  REASON_TASK_INVALID: [["ERROR"], "Its definition is invalid, or its id is taken"],
  REASON_TASK_GROUP_INVALID: [["ERROR"], "Its task group is invalid"],
  REASON_TASK_UNAUTHORIZED: [["ERROR"], "Its framework may not launch it"],
  REASON_TASK_GROUP_UNAUTHORIZED: [["ERROR"], "Its framework may not launch its group"],
  REASON_INVALID_OFFERS: [["DROPPED"], "The offer was no longer valid, as after a failover"],
  REASON_RESOURCES_UNKNOWN: [["DROPPED"], "Its resources or ports were not free on the agent"],
  REASON_TASK_KILLED_DURING_LAUNCH: [["KILLED"], "It was killed before it started"],
  REASON_CONTAINER_LAUNCH_FAILED: [
    ["FAILED", "DROPPED"],
    "The agent could not start it: FAILED for its image, files or container, DROPPED for a cause on the host",
  ],
  REASON_CONTAINER_LIMITATION_MEMORY: [["FAILED", "KILLED"], "It or its executor exceeded the memory limit"],
  REASON_CONTAINER_LIMITATION_DISK: [["FAILED", "KILLED"], "It or its executor exceeded its `disk`"],
  REASON_CONTAINER_LIMITATION: [["FAILED"], "It listened on a [forbidden port](containers.md#host-ports)"],
  REASON_MAX_COMPLETION_TIME_REACHED: [["FAILED"], "It reached its time limit"],
  REASON_EXECUTOR_TERMINATED: [["FAILED", "KILLED", "DROPPED", "GONE"], "Its executor or monitor ended first"],
  REASON_EXECUTOR_REGISTRATION_TIMEOUT: [["FAILED"], "Its executor did not subscribe in time"],
  REASON_EXECUTOR_REREGISTRATION_TIMEOUT: [["GONE"], "Its executor did not subscribe again in time"],
  REASON_AGENT_RESTARTED: [["GONE", "DROPPED"], "Its host shut down or restarted, or its agent lost contact before the executor had the task"],
  REASON_TASK_UNKNOWN: ["any", "Its agent no longer has it, so it has ended"],
  REASON_AGENT_DRAINING: [["KILLING", "KILLED", "GONE_BY_OPERATOR"], "A [drain](maintenance.md) kills it"],
  REASON_CONTAINER_PREEMPTED: ["any", "It is [preempted](placement.md#preemption), so it is ending or has ended"],
  REASON_AGENT_REMOVED: [["UNREACHABLE", "DROPPED"], "Its agent became unreachable: DROPPED if the task had not started"],
  REASON_AGENT_REMOVED_BY_OPERATOR: [["GONE_BY_OPERATOR", "DROPPED"], "Its agent was marked as gone"],
  REASON_AGENT_REREGISTERED: [["STAGING", "STARTING", "RUNNING", "KILLING"], "Its agent is back"],
  REASON_TASK_HEALTH_CHECK_STATUS_UPDATED: [["RUNNING"], "Its health check failed, or has begun to pass"],
  REASON_TASK_CHECK_STATUS_UPDATED: [["RUNNING", "KILLING"], "A check's result, or a label that the agent reports, has changed"],
  REASON_RECONCILIATION: ["any", "The leader repeats what it knows, usually on request"],
};

const valueOf = (state: State): TaskState => TaskState[`TASK_${state}`];
const mayRun = (state: State): boolean => !isTerminal(valueOf(state)) || UNCONFIRMED_ENDS.includes(state);
const isShownAsLost = (state: State): boolean => state !== "LOST" && stateFor({ partitionAware: false }, valueOf(state)) === TaskState.TASK_LOST;

export function stateRows(): string[][] {
  const states = Object.keys(STATES) as State[];
  const lost = `${STATES.LOST} ${states.filter(isShownAsLost).join(", ")}`;
  return states.map((state) => [`\`TASK_${state}\``, state === "LOST" ? lost : STATES[state], mayRun(state) ? "yes" : "no"]);
}

export function reasonRows(): string[][] {
  return Object.entries(REASONS).map(([reason, [states, meaning]]) => [`\`${reason}\``, states === "any" ? states : states.join(", "), meaning]);
}
