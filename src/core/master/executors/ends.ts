/** Handles the end of an executor: notifies its framework, and rechecks the tasks that its agent never received. */
import { exitStatusOf, waitStatusOf } from "../../model/exit-status.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { type TaskStatus, TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { executorIdOf } from "../../registry/tables.ts";
import { sendExecutorFailure } from "../outbound/to-framework.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** Sends FAILURE with an exit status in the format of wait(2). `status` is undefined if the agent did not report how the executor ended. */
export function reportExecutorEnd(state: MasterState, tx: Tx, record: TaskRecord, status?: TaskStatus): void {
  const { frameworkId, agentId } = record;
  const exit = exitStatusOf(status);
  const failure = {
    agentId: { value: agentId },
    executorId: { value: executorIdOf(record) },
    ...(exit !== undefined && { status: waitStatusOf(exit) }),
  };
  sendExecutorFailure(state, tx, frameworkId, failure);
}

/** Call when an executor's row is deleted. Its staging tasks are checked immediately, instead of at their next launch retry. */
export function recheckStagingTasks({ tables, deadlines }: MasterState, tx: Tx, { agentId, launchId: runId }: TaskRecord): void {
  for (const { launchId, latestState } of tables.tasksOf(agentId, runId)) {
    if (latestState === TaskState.TASK_STAGING) deadlines.setEarlier(`launch/${launchId}`, tx.now);
  }
}
