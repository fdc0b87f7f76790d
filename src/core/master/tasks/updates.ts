/**
 * Status updates on their way to frameworks, and acknowledgements on their way back (section 7):
 *
 *   agent  --- update ------------>  leader: commits it  --- update -------->  framework
 *   agent  <-- acknowledgement ----  leader: no write    <-- ACKNOWLEDGE ----  framework
 *
 * The agent repeats an update until it is acknowledged. So if no framework will do that, the leader acknowledges it itself.
 * classify-update.ts has the table of cases.
 */
import type { TaskUpdate } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus, TaskStatus_Source as Source } from "../../../wire/gen/mesos/v1/mesos.ts";
import { isTerminal, stateName } from "../../model/task-state.ts";
import { isExecutor, taskIdOf } from "../../registry/tables.ts";
import { isFrameworkRemoved } from "../../registry/task-view.ts";
import * as executors from "../executors/ends.ts";
import * as allocation from "../offers/allocation.ts";
import * as notices from "../outbound/operator-events.ts";
import { tell, wantAgent } from "../outbound/to-agent.ts";
import * as frameworks from "../outbound/to-framework.ts";
import { type AgentStream, confirmedStream, type MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";
import { classifyUpdate } from "./classify-update.ts";
import { withDrainReason } from "./drain-reason.ts";
import { markRest } from "./kill.ts";
import { requestWhenWritable } from "./update-resends.ts";
import { rowAfterNews, statusForFramework } from "./updated-row.ts";

export interface Acknowledgement {
  readonly frameworkId: string;
  readonly agentId: string;
  readonly taskId: string;
  readonly uuid: Uint8Array;
}

export function received(state: MasterState, tx: Tx, { session, update: sent }: Extract<Input, { kind: "agentUpdate" }>): void {
  const stream = heardOnConfirmed(state, session, tx.now);
  if (stream === undefined || sent.status?.state === undefined) return;
  state.agents.updateSenders.add(stream.agentId);

  const stored = state.tables.tasks.get(sent.launchId);
  const kind = classifyUpdate(stored, sent, stream.agentId, state.readOnly !== "");
  if (kind === "noRow") return acknowledgeWithoutRow(state, tx, stream, sent);

  const row = stored!;
  const update = withDrainReason(row, sent);
  const status = statusForFramework(row, update.status!);
  switch (kind) {
    case "wrongAgent":
      return alarm(tx, row, `agent ${stream.agentId} sent an update of launch ${row.launchId}, which belongs to agent ${row.agentId}`);
    case "invalidUuid":
      return alarm(tx, row, `agent ${row.agentId} sent an update of launch ${row.launchId} with an invalid uuid`);
    case "endedByMaster":
      return acknowledgeAsMaster(tx, stream, row.launchId, status);
    case "illegalStep":
      alarm(tx, row, `the update of task ${taskIdOf(row)} to ${stateName(status.state)} was ignored: it is in state ${stateName(row.state)}`);
      return acknowledgeAsMaster(tx, stream, row.launchId, status);
    case "repeat":
      return forward(state, tx, stream, row, status);
    case "storeFull":
      return requestWhenWritable(state, row);
    case "news":
    case "laterEnd": {
      const record = kind === "news" ? rowAfterNews(tx, row, update, status) : { ...row, latestState: update.latestState };
      commit(state, tx, row, record, status);
      return forward(state, tx, stream, record, status);
    }
  }
}

function commit(state: MasterState, tx: Tx, before: TaskRecord, record: TaskRecord, status: TaskStatus): void {
  const { launchId } = record;
  const isEnd = isTerminal(status.state);
  const hasNeverStarted = isEnd && before.latestState === TaskState.TASK_STAGING && status.source === Source.SOURCE_AGENT;
  if (hasNeverStarted) markRest(state, tx, before);

  tx.put({ table: "tasks", id: launchId, record });
  state.deadlines.clear(`launch/${launchId}`);
  if (isTerminal(record.latestState) && !isTerminal(before.latestState)) allocation.taskFreed(state, tx, record);
  if (state.milestones.reachFirstLaunch(record)) tx.send({ kind: "milestone", name: "firstLaunch" });
  notices.task(state, tx, record);
  if (isEnd && isExecutor(record)) executors.reportExecutorEnd(state, tx, record, status);
}

/** No framework receives the updates of an executor, or those of a framework that was removed. */
function forward(state: MasterState, tx: Tx, stream: AgentStream, row: TaskRecord, status: TaskStatus): void {
  const hasReceiver = !isExecutor(row) && !isFrameworkRemoved(state.tables, row.frameworkId);
  if (hasReceiver) frameworks.sendUpdate(state, tx, row, status);
  else acknowledgeAsMaster(tx, stream, row.launchId, status);
}

/** Passes a framework's ACKNOWLEDGE on to the agent (7.3). The caller has checked that the framework has sent it. */
export function acknowledge(state: MasterState, tx: Tx, { frameworkId, agentId, taskId, uuid }: Acknowledgement): void {
  const row = state.tables.taskById(frameworkId, taskId);
  if (row === undefined || row.agentId !== agentId) return;
  const stream = confirmedStream(state, agentId);
  if (stream === undefined) return wantAgent(state, tx, agentId);
  tell(tx, stream, { $case: "acknowledge", value: { launchId: row.launchId, uuid } });
}

function acknowledgeWithoutRow(state: MasterState, tx: Tx, stream: AgentStream, { launchId, status, latestState }: TaskUpdate): void {
  if (isTerminal(latestState)) freeUnaccounted(state, tx, stream.agentId, launchId);
  acknowledgeAsMaster(tx, stream, launchId, status!);
}

function acknowledgeAsMaster(tx: Tx, stream: AgentStream, launchId: string, status: TaskStatus): void {
  tell(tx, stream, { $case: "acknowledge", value: { launchId, uuid: status.uuid ?? new Uint8Array(), byMaster: true } });
}

/** Records a sign of life. Returns the stream only if its agent is confirmed, because until then its identity and its tasks are in doubt. */
export function heardOnConfirmed(state: MasterState, session: number, now: number): AgentStream | undefined {
  const stream = state.agents.open.get(session);
  if (stream === undefined) return undefined;
  stream.heardAt = state.listening.at(now);
  return stream.phase === "confirmed" ? stream : undefined;
}

/** A task that runs without a row counts as using its resources until it ends (9.3). */
export function freeUnaccounted(state: MasterState, tx: Tx, agentId: string, launchId: string): void {
  const resources = state.unaccounted.end(agentId, launchId);
  if (resources !== undefined) allocation.strangerFreed(state, tx, agentId, resources);
}

export function alarm(tx: Tx, { traceparent }: TaskRecord, message: string): void {
  tx.send({ kind: "alarm", cause: "updates", message, ...(traceparent && { traceparent }) });
}
