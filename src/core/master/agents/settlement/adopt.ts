/**
 * Takes over a task that the registry does not know, because it is younger than the task (9.3, 13.2) or forgot it with its
 * agent (4.2).
 */
import { idError, isLaunchId } from "../../../model/ids.ts";
import { limits } from "../../../model/bounds/limits.ts";
import { hasTooManyValues } from "../../../model/resources/mesos-resources.ts";
import { Resources } from "../../../model/resources/resources.ts";
import { roleError } from "../../../model/offers/roles.ts";
import { isTerminal, mayFollow, progressOf } from "../../../model/task-state.ts";
import type { HeldTask } from "../../../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../../wire/gen/mesos/v1/mesos.ts";
import type { Change } from "../../../registry/change.ts";
import { type MasterState, clusterClock, wallClock } from "../../state/state.ts";
import { isSettled, toldState } from "../../../registry/task-view.ts";
import * as history from "../../tasks/history.ts";
import * as notices from "../../outbound/operator-events.ts";
import type { Tx } from "../../step/tx.ts";
import { isConfidential } from "../../tasks/encryption.ts";
import { frameworkError } from "../../../validation/framework.ts";

interface TaskChange {
  readonly table: "tasks";
  readonly id: string;
  readonly record: TaskRecord;
  readonly isAdopted?: true;
}

/**
 * Writes the task's row and, where needed, its framework as away. Its updates follow when the agent says them again.
 * Returns why it cannot be, if so.
 */
export function adopt(
  state: MasterState,
  tx: Tx,
  agent: { readonly agentId: string; readonly term: number },
  held: HeldTask,
): string | undefined {
  const problem = whyNot(state, agent.agentId, held);
  if (problem !== undefined) return problem;
  const framework = state.tables.frameworks.has(held.frameworkId) ? undefined : frameworkRow(state, tx.now, held);
  const task: TaskChange = { table: "tasks", id: held.launchId, record: taskRow(state, tx.now, agent, held) };
  if (tx.sizeOf(task) > limits.taskInfoBytes) return `it is larger than ${limits.taskInfoBytes} bytes`;
  if (framework !== undefined && tx.sizeOf(framework) > limits.infoBytes) {
    return `its framework's info is larger than ${limits.infoBytes} bytes`;
  }
  if (framework !== undefined) {
    tx.put(framework);
    const patience = Math.max(held.framework?.failoverTimeout ?? 0, state.settings.lostByMasterGraceSeconds);
    state.deadlines.set(`framework/${held.frameworkId}`, tx.now + 1000 * patience);
    notices.framework(state, tx, held.frameworkId);
  }
  // The id is free, as for a launch.
  const over = state.tables.taskById(held.frameworkId, held.taskId);
  if (over !== undefined) history.retireShown(state, tx, over, true);
  history.deleteEntry(state, tx, held.launchId);
  put(state, tx, { ...task, isAdopted: true });
  return undefined;
}

/**
 * A row out of a backup may be behind what its framework has acknowledged since, which the agent does not say again
 * (13.2): it takes over the agent's state, and the framework is told as of an agent that is back (7.5). What is not
 * acknowledged is still to come.
 */
export function catchUp(state: MasterState, tx: Tx, agent: { readonly term: number }, row: TaskRecord, held: HeldTask): void {
  const told = further(row.state as TaskState, toldSoFar(held));
  const latest = mayFollow(row.latestState as TaskState, held.state as TaskState, "agent") ? held.state : row.latestState;
  if (told === row.state && latest === row.latestState) return;
  put(state, tx, { table: "tasks", id: row.launchId, record: { ...row, state: told, latestState: latest, agentTerm: agent.term - 1 } });
}

function further(one: TaskState, other: TaskState): TaskState {
  return (progressOf(other) ?? 0) > (progressOf(one) ?? 0) ? other : one;
}

function put(state: MasterState, tx: Tx, task: TaskChange): void {
  tx.put(task);
  notices.task(state, tx, task.record);
}

function taskRow(
  state: MasterState,
  now: number,
  agent: { readonly agentId: string; readonly term: number },
  held: HeldTask,
): TaskRecord {
  return {
    launchId: held.launchId,
    frameworkId: held.frameworkId,
    info: held.info,
    agentId: agent.agentId,
    // As of one that was given up: its framework has to be told that it is back (7.5), and it never starts late (6.2).
    agentTerm: agent.term - 1,
    generation: state.leadership.generation,
    state: toldSoFar(held),
    latestState: held.state,
    seq: 0,
    uuid: new Uint8Array(),
    traceparent: held.traceparent,
    traceBaggage: held.traceBaggage,
    settled: false,
    settledTold: false,
    role: held.role,
    runId: held.runId,
    group: held.group,
    launchedAt: clusterClock(state, now),
    adopted: true,
    ...(isConfidential(state, held.frameworkId, held.info) && { confidential: true }),
  };
}

/**
 * The agent says its updates again from the oldest unacknowledged one on, the end last: as long as it was not said, what
 * comes before it may still be news (7.4). Of what it never started nothing does, and nobody is to hear that it runs.
 */
function toldSoFar({ state, toldState }: HeldTask): TaskState {
  const latest = state as TaskState;
  if (latest === TaskState.TASK_DROPPED || latest === TaskState.TASK_ERROR) return latest;
  const told = toldState as TaskState | undefined;
  if (told !== undefined && !isTerminal(told) && progressOf(told) !== undefined) return told;
  // Of an older agent that is not known.
  return isTerminal(latest) ? TaskState.TASK_RUNNING : latest;
}

function frameworkRow(state: MasterState, now: number, { frameworkId, framework }: HeldTask): Change {
  return {
    table: "frameworks",
    id: frameworkId,
    record: {
      info: framework,
      principal: framework?.principal ?? "",
      suppressedRoles: [],
      standing: { $case: "disconnectedAt", value: clusterClock(state, now) },
      lostByMaster: true,
      registeredMs: Math.floor(wallClock(state, now)),
    },
  };
}

function whyNot(state: MasterState, agentId: string, held: HeldTask): string | undefined {
  const { launchId, frameworkId, taskId, info, framework } = held;
  if (!isLaunchId(launchId)) return "its launch id is malformed";
  if (idError(frameworkId) !== undefined || framework?.id?.value !== frameworkId) return "the description of its framework is missing";
  if (info === undefined || (info.taskId?.value ?? "") !== taskId) return "its description is missing";
  const executorId = taskId === "" ? info.executor?.executorId?.value : undefined;
  if (idError(executorId ?? taskId) !== undefined) return "its id is malformed";
  if (!mayFollow(TaskState.TASK_STAGING, held.state as TaskState, "agent")) return "its state is not valid";
  const invalid = frameworkError(framework) ?? roleError(held.role);
  if (invalid !== undefined) return invalid;
  const known = executorId === undefined ? state.tables.taskById(frameworkId, taskId) : state.tables.executorOn(agentId, frameworkId, executorId);
  if (known !== undefined && !isSettled(toldState(state.tables, known))) return "another task has its id";
  if (hasTooManyValues(info.resources)) return `it uses more than ${limits.resourceValues} ranges and items`;
  const resources = Resources.fromMesos(info.resources);
  if (!resources.ok) return resources.error;
  if (state.tables.frameworkIndex(frameworkId).live.size >= limits.liveTasksPerFramework) return "its framework has too many tasks";
  return undefined;
}
