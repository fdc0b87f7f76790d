/** Kills what runs on an agent that is draining or down. It uses ordinary kill marks, so it works with agents of every version (17.5). */
import type { AgentRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { FrameworkInfo_Capability_Type as Capability } from "../../../wire/gen/mesos/v1/mesos.ts";
import { isSpared } from "../../registry/agent-maintenance.ts";
import { isExecutor } from "../../registry/tables.ts";
import { mayRun } from "../../registry/task-view.ts";
import { tell } from "../outbound/to-agent.ts";
import { clusterClock, confirmedStream, type MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import * as delivery from "../tasks/delivery.ts";

/** An executor has this long after the grace period of a task to report its end. */
const EXECUTOR_MARGIN_SECONDS = 5;

export function needsKill(state: MasterState, now: number, agent: AgentRecord, record: TaskRecord): boolean {
  if (!mayRun(record)) return false;
  if (record.kill !== undefined) return record.kill.graceMs > (agent.drain?.maxGraceMs ?? Infinity);
  if (isSpared(state.tables, agent, record.frameworkId)) return false;
  if (!isExecutor(record)) return true;
  // Killing the executor earlier would cut the grace period of its tasks short.
  const clock = clusterClock(state, now);
  const isOverdue = ({ kill: mark }: TaskRecord): boolean =>
    mark !== undefined && clock > mark.at + timeToEndMs(state, agent, mark.graceMs) / 1000 + EXECUTOR_MARGIN_SECONDS;
  return state.tables.tasksOf(record.agentId, record.launchId).every((task) => !mayRun(task) || isOverdue(task));
}

/** How long an executor may take to end a task. As in Mesos, a drain with neither a cap nor a deadline sets no limit. */
function timeToEndMs({ tables }: MasterState, agent: AgentRecord, graceMs: number): number {
  const isUrgent = agent.drain?.deadlineMs !== undefined || tables.maintenance.schedule.isDown(agent);
  return agent.drain?.maxGraceMs ?? (isUrgent ? graceMs : Infinity);
}

export function kill(state: MasterState, tx: Tx, { drain }: AgentRecord, record: TaskRecord): void {
  const ownGraceMs = delivery.graceOf(state, record);
  const graceMs = Math.min(ownGraceMs, drain?.maxGraceMs ?? Infinity);
  const capabilities = state.tables.frameworks.get(record.frameworkId)?.info?.capabilities ?? [];
  const reportsGone = drain?.markGone === true && !isExecutor(record) && capabilities.some(({ type }) => type === Capability.PARTITION_AWARE);
  // A kill that was ordered earlier keeps its reason.
  const mark = record.kill ?? { at: clusterClock(state, tx.now), draining: true, ...(reportsGone && { reportsGone }) };
  const marked = { ...record, kill: { ...mark, graceMs, ownGrace: graceMs === ownGraceMs || undefined } };
  tx.put({ table: "tasks", id: record.launchId, record: marked });
  delivery.kill(state, tx, marked);
}

/** A run without a row has no kill mark, so every review repeats the instruction. */
export function killUnaccounted(state: MasterState, tx: Tx, { drain }: AgentRecord, agentId: string, launchId: string): void {
  const stream = confirmedStream(state, agentId);
  const graceMs = Math.min(state.settings.killGraceMs, drain?.maxGraceMs ?? Infinity);
  if (stream !== undefined) tell(tx, stream, { $case: "kill", value: { launchId, graceMs } });
}
