/**
 * Finds launches that wait for a task that will never arrive (6.8, 6.9). A settlement ends such a task in one step and marks the
 * waiting launches in a later one, so its leader may have failed in between. The next leader therefore derives them from the rows.
 */
import type { HeldTask } from "../../../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../../../wire/gen/mesarch/v1/registry.ts";
import { ExecutorInfo_Type as ExecutorType, TaskState } from "../../../../wire/gen/mesos/v1/mesos.ts";
import { isExecutor, type Tables } from "../../../registry/tables.ts";
import { isToBeKilled, mayRun } from "../../../registry/task-view.ts";
import type { MasterState } from "../../state/state.ts";

/** The agent's list: its launch ids, and its tasks by group id. */
export interface Listed {
  readonly launchIds: ReadonlySet<string>;
  readonly groups: ReadonlyMap<string | undefined, readonly HeldTask[]>;
}

/**
 * Returns the launch ids that may be stranded according to the rows: staging members of groups that have lost a member, and
 * executors without a task. Only the agent's list can decide, because the lost member may have run and finished.
 */
export function possiblyStranded(tables: Tables, agentId: string): string[] {
  const { executors, runningIn } = tables.agentIndex(agentId);
  const found: string[] = [];
  for (const launchId of executors) {
    const executor = tables.tasks.get(launchId)!;
    if (!runningIn.has(launchId) && (isStaging(executor) || isDefault(executor)) && isUnmarked(tables, executor)) found.push(launchId);
  }
  return found.concat(membersOfPartialGroups(tables, agentId));
}

/** Decides for a result of `possiblyStranded`. A custom executor that its agent has accepted may wait for more tasks. */
export function isStranded({ tables, unaccounted }: MasterState, row: TaskRecord, listed: Listed): boolean {
  if (!isUnmarked(tables, row)) return false;
  if (!isExecutor(row)) return isStaging(row) && !isComplete(listed.groups.get(row.group!.id));
  const hasTasks = tables.agentIndex(row.agentId).runningIn.has(row.launchId) || unaccounted.hasTasksOf(row.agentId, row.launchId);
  return !hasTasks && (isDefault(row) || !listed.launchIds.has(row.launchId));
}

/** Whether the agent has received every task of a group. It does not count the members that it has forgotten (6.9). */
export function isComplete(held: readonly HeldTask[] = []): boolean {
  return held.length > 0 && held.length === held[0]!.group?.size;
}

function membersOfPartialGroups(tables: Tables, agentId: string): string[] {
  const { executors, launches, orders } = tables.agentIndex(agentId);
  // Every group has an executor, and a staging task counts as an order. So most reports need no scan.
  if (executors.size === 0 || orders === 0) return [];
  const members = [...launches].map((launchId) => tables.tasks.get(launchId)!).filter(({ group, settled }) => group !== undefined && !settled);
  const partial = [...Map.groupBy(members, ({ group }) => group!.id).values()].filter((rows) => rows.length < rows[0]!.group!.size);
  return partial.flat().flatMap((row) => (isStaging(row) && isUnmarked(tables, row) ? row.launchId : []));
}

function isUnmarked(tables: Tables, row: TaskRecord): boolean {
  return mayRun(row) && !isToBeKilled(tables, row);
}

function isStaging({ latestState }: TaskRecord): boolean {
  return latestState === TaskState.TASK_STAGING;
}

function isDefault({ info }: TaskRecord): boolean {
  return info?.executor?.type === ExecutorType.DEFAULT;
}
