/** What follows for a task from the rows of its agent and framework: derived, never written per task (4.1). */
import { fromMilliseconds } from "../model/duration.ts";
import { isTerminal } from "../model/task-state.ts";
import type { AgentRecord, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus_Reason, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";
import { count } from "./count.ts";
import { pastStates } from "./past-states.ts";
import type { AgentStanding, Tables } from "./tables.ts";

/** What a task's state follows from, besides its own row. */
export interface AgentRows {
  readonly agents: { get(id: string): AgentRecord | undefined };
}

/** The fields of a row that its state follows from. A summary has no status, so its `Standing` lacks the reason and the message. */
type StateFields = Pick<TaskRecord, "agentId" | "state" | "latestState" | "settled"> & Partial<Pick<TaskRecord, "status">>;

/** A task as its framework is told of it, or as operators are shown it. */
export interface Standing {
  readonly state: TaskState;
  readonly reason?: TaskStatus_Reason | undefined;
  /** Of what has ended: how, in words. */
  readonly message?: string;
  /** Wall clock, milliseconds since 1970; only of unreachable tasks. */
  readonly unreachableTimeMs?: number | undefined;
  /** Only a master can tell it: no agent says it, so nobody repeats it unless we do (7.5). */
  readonly derived: boolean;
}

/** For frameworks: a task that ended stays as it ended; any other is as reachable as its agent. */
export function toldState(tables: AgentRows, record: StateFields): Standing {
  return standingIn(tables, record, record.state as TaskState);
}

function standingIn(tables: AgentRows, record: StateFields, state: TaskState): Standing {
  const agent = tables.agents.get(record.agentId);
  if (isTerminal(state)) {
    // An agent repeats the end that it told until that is acknowledged; one that is lost does not.
    const { reason, message = "" } = record.status ?? {};
    return { state, reason, message, derived: record.settled || agent?.standing?.$case !== "in" };
  }
  switch (agent?.standing?.$case) {
    case "goneAt":
      return { state: TaskState.TASK_GONE_BY_OPERATOR, reason: Reason.REASON_AGENT_REMOVED_BY_OPERATOR, derived: true };
    case "in":
      return { state, reason: record.status?.reason, derived: false };
    default: {
      // A row without its agent's row is about to be pruned (4.2): nobody has heard of that agent for weeks.
      const unreachableTimeMs = agent?.unreachableTimeMs;
      return { state: TaskState.TASK_UNREACHABLE, reason: Reason.REASON_AGENT_REMOVED, unreachableTimeMs, derived: true };
    }
  }
}

/**
 * For operators, in lists, counts and news alike: what is. An agent says at once that a task has ended, which its
 * framework hears in turn, after what it has not acknowledged (7.1).
 */
export function shownState(tables: AgentRows, record: StateFields): Standing {
  return standingIn(tables, record, record.latestState as TaskState);
}

/**
 * The row as operators see it, and as it is kept: of a task that was lost with its agent, no agent says that, so its status is
 * the master's conclusion. It has been in that state since the agent has.
 */
export function concluded(tables: AgentRows, record: TaskRecord): TaskRecord {
  const { state, derived, reason, unreachableTimeMs } = shownState(tables, record);
  if (!derived || !mayRun(record)) return record;
  const { info, agentId, status } = record;
  const since = tables.agents.get(agentId)?.unreachableTimeMs;
  const conclusion = {
    taskId: info?.taskId,
    state,
    agentId: { value: agentId },
    source: Source.SOURCE_MASTER,
    reason,
    message: state === TaskState.TASK_GONE_BY_OPERATOR ? "An operator declared its agent gone" : "Its agent is unreachable",
    // Older masters have not kept it for agents that are gone.
    timestamp: since ? since / 1000 : status?.timestamp,
    executorId: status?.executorId,
    containerStatus: status?.containerStatus,
    ...(unreachableTimeMs && { unreachableTime: fromMilliseconds(unreachableTimeMs) }),
  };
  return { ...record, status: conclusion, past: pastStates(record, state) };
}

/** How many tasks are shown in which state, from what the tables count. */
export function shownStates({ states }: Tables): Map<TaskState, number> {
  const shown = new Map<TaskState, number>();
  for (const [standing, counts] of Object.entries(states)) addShown(shown, standing as AgentStanding, counts);
  return shown;
}

/** Adds numbers of tasks, by their newest states, to those that are shown; `standing`: of the agents that they are on. */
export function addShown(shown: Map<TaskState, number>, standing: AgentStanding, counts: ReadonlyMap<number, number>): void {
  const lost = standing === "goneAt" ? TaskState.TASK_GONE_BY_OPERATOR : TaskState.TASK_UNREACHABLE;
  for (const [state, number] of counts) count(shown, standing === "in" || isTerminal(state) ? (state as TaskState) : lost, number);
}

/** Over, and no agent says so: nobody waits for it but its framework, which has to hear of it (4.5, 7.6). */
export function isSettled({ state, derived }: Standing): boolean {
  return derived && isTerminal(state);
}

export function isFrameworkRemoved(tables: Tables, frameworkId: string): boolean {
  const standing = tables.frameworks.get(frameworkId)?.standing;
  return standing === undefined || standing.$case === "removedAt";
}

/** The agent's word, or an operator's, has not ended it: it may run. */
export function mayRun(record: TaskRecord): boolean {
  return !isTerminal(record.latestState);
}

/** To be killed by order, or because nobody owns it any more. */
export function isToBeKilled(tables: Tables, record: TaskRecord): boolean {
  return (
    record.kill !== undefined ||
    isFrameworkRemoved(tables, record.frameworkId) ||
    tables.agents.get(record.agentId)?.standing?.$case === "goneAt"
  );
}

/**
 * Whether a launch order may be given or repeated (6.2): what was announced unreachable, or comes out of a backup,
 * never starts late.
 *
 * @param generation of the present leadership.
 */
export function isDeliverable(tables: Tables, record: TaskRecord, generation: number): boolean {
  const agent = tables.agents.get(record.agentId);
  return (
    record.state === TaskState.TASK_STAGING &&
    record.latestState === TaskState.TASK_STAGING &&
    agent?.standing?.$case === "in" &&
    agent.term === record.agentTerm &&
    record.generation === generation &&
    !isToBeKilled(tables, record)
  );
}
