/** The rows for task states and reasons. A state without a meaning does not compile. */
import { isTerminal, stateFor } from "../../src/core/model/task-state.ts";
import { REASONS, type StateName as State } from "../../src/ui/pages/task/reasons.ts";
import { TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";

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

const valueOf = (state: State): TaskState => TaskState[`TASK_${state}`];
const mayRun = (state: State): boolean => !isTerminal(valueOf(state)) || UNCONFIRMED_ENDS.includes(state);
const isShownAsLost = (state: State): boolean => state !== "LOST" && stateFor({ partitionAware: false }, valueOf(state)) === TaskState.TASK_LOST;

export function stateRows(): string[][] {
  const states = Object.keys(STATES) as State[];
  const lost = `${STATES.LOST} ${states.filter(isShownAsLost).join(", ")}`;
  return states.map((state) => [`\`TASK_${state}\``, state === "LOST" ? lost : STATES[state], mayRun(state) ? "yes" : "no"]);
}

export function reasonRows(): string[][] {
  return Object.entries(REASONS).map(([reason, { states, title, detail }]) => [
    `\`${reason}\``,
    states === "any" ? states : states.join(", "),
    detail === undefined ? title : `${title}. ${detail}`,
  ]);
}
