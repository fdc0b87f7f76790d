/** A list that no honest agent can send (8.12): nothing is concluded from it. */
import { isTerminal } from "../../../model/task-state.ts";
import type { Report } from "../../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentRecord } from "../../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../../wire/gen/mesos/v1/mesos.ts";
import { isSame } from "../rivals.ts";
import type { MasterState } from "../../state/state.ts";

/** So many tasks do not all get lost by chance. */
const MANY = 2;

/**
 * In the boot in which it confirmed an agent knows what it runs, or has lost its work directory, and with it its id. One
 * that lists none of many is somebody else, or works from an old copy. But what a restored registry says of it is of the
 * backup's time: all that may have ended since.
 */
export function whyImpossible(state: MasterState, agentId: string, row: AgentRecord | undefined, report: Report): string | undefined {
  if (row === undefined || row.generation < state.leadership.generation || !isSameBoot(row, report)) return undefined;
  const listed = new Set(report.held.map(({ launchId }) => launchId));
  let running = 0;
  for (const launchId of state.tables.agentIndex(agentId).launches) {
    const task = state.tables.tasks.summary(launchId);
    if (task === undefined || task.settled || task.latestState === TaskState.TASK_STAGING || isTerminal(task.latestState)) continue;
    if (listed.has(launchId)) return undefined;
    running += 1;
  }
  if (running < MANY) return undefined;
  return (
    `agent ${agentId} (${row.info?.hostname}) reports none of its ${running} running tasks, although its host was not restarted. ` +
    "It is not accepted, and the tasks count as running. If the machine has returned to a snapshot, restart the machine. " +
    "If it is a clone, see docs/recover/machine-snapshots.md"
  );
}

/** Not known of older agents, unless it is the same process. */
function isSameBoot(row: AgentRecord, { incarnation, bootId }: Report): boolean {
  if (row.incarnation !== undefined && incarnation !== undefined && isSame(row.incarnation, incarnation)) return true;
  return bootId !== undefined && bootId === row.bootId;
}
