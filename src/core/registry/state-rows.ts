/**
 * From format 4 on, a task's specification is written once (4.6):
 *
 *   t/<launch>     the whole task, as it was launched or last written whole
 *   t/<launch>/s   its current state, which overrides the state in the first row. Optional.
 *
 * A finished task keeps both rows, and its state row names its slot in the history. The rows are deleted together when that slot is
 * reused. So a row of an older format is a task without a state row, and no row needs to be converted.
 */
import { sameBytes, sameContent } from "../../util/base/same-content.ts";
import type { HeadRecord, HistoryRecord, TaskRecord, TaskStateRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { ExecutorID, TaskInfo, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { hasSecrets } from "../model/access/secrets.ts";
import { keyPrefixes } from "./change.ts";

const PREFIX = `${keyPrefixes.tasks}/`;
const SUFFIX = "/s";

/** The bits of `TaskStateRecord.omitted`. */
const TASK_ID = 1;
const AGENT_ID = 2;
const EXECUTOR_ID = 4;
const UUID = 8;

type SpecificationField = Exclude<keyof TaskRecord, keyof TaskStateRecord>;

/** A new field of TaskRecord does not compile until it is listed here or added to TaskStateRecord. */
const SPECIFICATION_FIELDS = Object.keys({
  launchId: true,
  frameworkId: true,
  info: true,
  agentId: true,
  generation: true,
  traceparent: true,
  role: true,
  launchedAt: true,
  call: true,
  runId: true,
  group: true,
  traceBaggage: true,
  sealedSecrets: true,
  grant: true,
  confidential: true,
  sealedDefinition: true,
  needsEncryption: true,
  priority: true,
  adopted: true,
} satisfies Record<SpecificationField, true>) as SpecificationField[];

export function stateKey(launchId: string): string {
  return PREFIX + launchId + SUFFIX;
}

/** Returns undefined if the key is not that of a state row. */
export function launchOfStateKey(key: string): string | undefined {
  return key.endsWith(SUFFIX) && key.startsWith(PREFIX) ? key.slice(PREFIX.length, -SUFFIX.length) : undefined;
}

export function historyId(frameworkId: string, slot: number): string {
  return `${frameworkId}/${slot}`;
}

/**
 * Whether a state row is enough to turn the stored task into `next`. A task with secrets is always written whole, so that each write
 * encrypts them with the key that the masters have at that time (13.16). So is a confidential task with a status message, because a
 * state row is not encrypted.
 */
export function fitsStateRow(stored: TaskRecord, next: TaskRecord): boolean {
  if (next.confidential === true && Boolean(next.status?.message)) return false;
  return SPECIFICATION_FIELDS.every((field) => sameContent(stored[field], next[field])) && !hasSecrets(next.info);
}

/** `history` is given for a finished task. Unknown fields are included, because a newer version may count them as state (13.1). */
export function stateOf(task: TaskRecord, history?: HistoryRecord): TaskStateRecord {
  const { agentTerm, state, latestState, seq, uuid, kill, settled, settledTold, past, runningSince, _unknownFields } = task;
  const omitted = task.status === undefined ? 0 : repeatedFields(task.status, task.info!, uuid);
  const status = task.status && {
    ...task.status,
    taskId: omitted & TASK_ID ? undefined : task.status.taskId,
    agentId: omitted & AGENT_ID ? undefined : task.status.agentId,
    executorId: omitted & EXECUTOR_ID ? undefined : task.status.executorId,
    uuid: omitted & UUID ? undefined : task.status.uuid,
  };
  return {
    agentTerm,
    state,
    latestState,
    seq,
    uuid,
    status,
    kill,
    settled,
    settledTold,
    past,
    runningSince,
    omitted,
    history: history && { ...history, task: undefined },
    _unknownFields,
  } satisfies Record<keyof TaskStateRecord, unknown>;
}

/** The inverse of `stateOf`. The result shares its specification with `task`. */
export function withState(task: TaskRecord, row: TaskStateRecord): TaskRecord {
  const { agentTerm, state, latestState, seq, uuid, kill, settled, settledTold, past, runningSince, omitted, _unknownFields } = row;
  const info = task.info!;
  const status = row.status && {
    ...row.status,
    taskId: omitted & TASK_ID ? info.taskId : row.status.taskId,
    agentId: omitted & AGENT_ID ? info.agentId : row.status.agentId,
    executorId: omitted & EXECUTOR_ID ? executorIdOf(info) : row.status.executorId,
    uuid: omitted & UUID ? uuid : row.status.uuid,
  };
  const merged: TaskRecord = { ...task, agentTerm, state, latestState, seq, uuid, status, kill, settled, settledTold, past, runningSince };
  if (_unknownFields !== undefined) merged._unknownFields = { ...task._unknownFields, ..._unknownFields };
  return merged;
}

/**
 * The fields of a head that announce the rows of its batch (3.10). The leader does not know which state rows exist, and etcd does not
 * report the deletion of a missing key, so those deletions are not counted. Only heads of formats 1 to 3 use `ops`.
 */
export function announcement(writes: readonly { key: string; value?: Uint8Array }[]): Pick<HeadRecord, "ops" | "countedOps"> {
  let countedOps = 0;
  for (const { key, value } of writes) if (value !== undefined || launchOfStateKey(key) === undefined) countedOps += 1;
  return { ops: 0, countedOps };
}

function repeatedFields(status: TaskStatus, info: TaskInfo, uuid: Uint8Array): number {
  return (
    (sameContent(status.taskId, info.taskId) ? TASK_ID : 0) |
    (sameContent(status.agentId, info.agentId) ? AGENT_ID : 0) |
    (sameContent(status.executorId, executorIdOf(info)) ? EXECUTOR_ID : 0) |
    (sameBytes(status.uuid, uuid) ? UUID : 0)
  );
}

/** A command task is its own executor. */
function executorIdOf(info: TaskInfo): ExecutorID | undefined {
  return info.executor?.executorId ?? info.taskId;
}
