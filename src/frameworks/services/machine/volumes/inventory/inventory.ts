/** Asks every agent for its volume sets after a restore of etcd (21.7). decision.ts draws the conclusions. */
import type { SetState } from "../../../../../core/model/volumes/copy-tasks.ts";
import {
  encodeInventory,
  INVENTORY_EXECUTOR,
  type ListedSet,
  type ListedVolume,
  parseInventoryPage,
  SETS_PER_PAGE,
} from "../../../../../core/model/set-inventory.ts";
import { type SchedulerEvent, TaskState, type TaskStatus } from "../../../../../sdk/index.ts";
import { backoffMs } from "../../../../../util/base/backoff.ts";
import { parseOneOffTaskId, parseTaskId, predatesRestore } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import { askAboutAgent, probedAgentOf } from "../agent-probes.ts";
import { tokenOf } from "../volume-resources.ts";
import type { FoundSet } from "./inventory-state.ts";
import { NOT_VERIFIED, type Writer } from "../copies/set-records.ts";
import { updateSet } from "../copies/set-updates.ts";
import { copyOf, isAgentAway, isVerified, serviceIdOfSet, wakeSet } from "../copies/sets.ts";

const RETRY_MS = { first: 1_000, max: 60_000 } as const;
/** Paces the agents without recorded volumes, so that a large cluster is asked at 2,000 agents a second. */
const MS_PER_AGENT = 0.5;
/** An operator may destroy a volume that no record has, and only another list shows that. */
const REFRESH_MS = 30_000;

/** Each term of a restored store takes its own inventory, because an agent that was silent may return at any time. */
export function beginInventory(state: State): void {
  const { inventory } = state.copies;
  const agentIds = [...inventory.listed, ...inventory.questions.keys(), ...state.roster.agents().map(({ agentId }) => agentId)];
  inventory.begin(state.newId());
  for (const agentId of new Set(agentIds)) ask(state, agentId);
}

export function followInventory(state: State, event: SchedulerEvent): void {
  const { inventory } = state.copies;
  if (inventory.id === undefined) return;
  if (event.type === "update") noteAgentState(state, event.status);
  if (event.type === "subscribed") inventory.unconfirmed.clear();
  if (event.type === "message" && event.executorId === INVENTORY_EXECUTOR) receivePage(state, event.agentId, event.data);
  for (const { agentId, state: hostState } of event.type === "hosts" ? event.hosts : []) {
    if (hostState === "unconfirmed") inventory.unconfirmed.add(agentId);
    else inventory.unconfirmed.delete(agentId);
    if (inventory.questions.has(agentId)) ask(state, agentId);
  }
  if (event.type !== "agents") return;
  for (const { agentId, hostname, state: agentState } of event.agents) {
    if (hostname !== undefined) inventory.hosts.set(agentId, hostname);
    if (!inventory.listed.has(agentId)) ask(state, agentId);
    else if (agentState === "removed") askAboutAgent(state, agentId);
  }
}

/** The deadline `inventory`. */
export function repeatQuestion(state: State, agentId: string): void {
  const { id, questions, unconfirmed } = state.copies.inventory;
  const question = questions.get(agentId);
  if (question === undefined) return refreshVolumes(state, agentId);
  const isAway = isAgentAway(state, agentId);
  state.deadlines.set(`inventory:${agentId}`, state.now + (isAway ? RETRY_MS.max : backoffMs(question.attempts, RETRY_MS.first, RETRY_MS.max)));
  if (state.subscribedAt === undefined || (unconfirmed.has(agentId) && !isAway)) return;
  if (isAway) return askAboutAgent(state, agentId);
  question.attempts += 1;
  state.calls.push({ type: "message", agentId, executorId: INVENTORY_EXECUTOR, data: encodeInventory({ id: id!, from: question.from }) });
  if (state.copies.inventory.isUnresponsive(agentId)) wakeHolders(state, agentId);
}

function refreshVolumes(state: State, agentId: string): void {
  const { inventory } = state.copies;
  if (!inventory.hasVolumesOn(agentId)) return;
  state.deadlines.set(`inventory:${agentId}`, state.now + REFRESH_MS);
  if (state.subscribedAt === undefined || isAgentAway(state, agentId)) return;
  state.calls.push({ type: "message", agentId, executorId: INVENTORY_EXECUTOR, data: encodeInventory({ id: inventory.id! }) });
}

function noteAgentState(state: State, status: TaskStatus): void {
  const { questions, gone } = state.copies.inventory;
  const [agentId, answer] = [probedAgentOf(status), status.state];
  if (agentId === undefined) return;
  const question = questions.get(agentId);
  if (answer === TaskState.TASK_UNREACHABLE && question !== undefined && question.isUnreachable !== true) {
    question.isUnreachable = true;
    wakeUnverified(state);
  }
  if (answer === TaskState.TASK_UNKNOWN && question !== undefined) endQuestion(state, agentId);
  if (answer !== TaskState.TASK_GONE_BY_OPERATOR || gone.has(agentId)) return;
  gone.add(agentId);
  endQuestion(state, agentId);
}

/** A set that a task is changing is listed again. */
export function askAgain(state: State, { agentId, token, state: { lineage } }: FoundSet): void {
  const { inventory } = state.copies;
  inventory.forget(lineage, token);
  inventory.listed.delete(agentId);
  inventory.creating.delete(agentId);
  ask(state, agentId, RETRY_MS.first);
}

/**
 * Call it with the state that an agent reports for a recorded volume. If that is newer than the record, the record is no longer trusted.
 * The backup may also be from before the volume got its lineage.
 *
 * @param isMereCopy whether the set has never been the writer of its generation.
 */
export function compareWithDisk(state: State, volume: VolumeRecord, { lineage, generation, role }: SetState, isMereCopy: boolean = false): void {
  const { set } = volume;
  const wasVerified = set !== undefined && isVerified(state, volume as Writer);
  // A seal shows that a later generation was decided, even if that has not begun on any disk.
  const decided = role === "sealed" ? generation + 1 : generation;
  const lacksWrites = isMereCopy && set?.isUnlisted === true && generation === set.generation;
  if (set?.lineage !== lineage && predatesRestore(state, volume.token)) {
    const relabelled = { lineage, generation: 0, copies: [], snapshots: [], verifiedIn: NOT_VERIFIED };
    updateSet(state, { ...volume, set: relabelled }, {});
  } else if (wasVerified && set.lineage === lineage && set.replacedBy === undefined && (decided > set.generation || lacksWrites)) {
    updateSet(state, volume as Writer, { verifiedIn: NOT_VERIFIED, generation, from: undefined });
  } else return;
  // The sets of a verified record were not noted.
  if (wasVerified || state.copies.inventory.id === undefined) beginInventory(state);
}

function ask(state: State, agentId: string, afterMs: number = 0): void {
  const { questions, gone } = state.copies.inventory;
  if (gone.has(agentId)) return;
  const hasVolumes = state.volumes.byAgent.get(agentId).size + state.copies.byAgent.get(agentId).size > 0;
  const turnMs = hasVolumes || questions.has(agentId) ? 0 : Math.floor(questions.size * MS_PER_AGENT);
  questions.set(agentId, { attempts: 0 });
  state.deadlines.set(`inventory:${agentId}`, state.now + afterMs + turnMs);
}

function receivePage(state: State, agentId: string, data: Uint8Array): void {
  const { inventory } = state.copies;
  const [question, page] = [inventory.questions.get(agentId), parseInventoryPage(data)];
  if (page === undefined || page.id !== inventory.id) return;
  if (page.from === undefined) noteVolumes(state, agentId, page.volumes ?? []);
  if (question === undefined || page.from !== question.from) return;
  for (const set of page.sets) noteSet(state, { ...set, token: tokenOf(set.volumeId), agentId, address: page.address });
  if (page.id !== inventory.id) return;
  const creators = (page.creators ?? []).map(parseTaskId).filter(({ uuid }) => predatesRestore(state, uuid));
  // The agent names at most one page of them, so more may exist.
  question.isIncomplete ||= creators.length >= SETS_PER_PAGE;
  question.creating ??= new Set(creators.map(({ serviceId }) => serviceId));
  for (const { writer } of page.sets.filter((set) => hasUnknownInstance(state, set))) {
    // A one-off command never gets its record back. As in a conversion, only its own service waits for its end.
    const serviceId = parseOneOffTaskId(writer!.taskId);
    if (serviceId === undefined) question.isIncomplete = true;
    else question.creating = new Set([...question.creating, serviceId]);
  }
  if (page.next !== undefined) {
    Object.assign(question, { from: page.next, attempts: 0 });
    return repeatQuestion(state, agentId);
  }
  if (question.isIncomplete) return ask(state, agentId, RETRY_MS.first);
  if (question.creating.size > 0) return awaitCreation(state, agentId, question.creating);
  inventory.listed.add(agentId);
  endQuestion(state, agentId);
}

/** The conversion of a large volume takes long, so the other services do not wait for it. */
function awaitCreation(state: State, agentId: string, serviceIds: ReadonlySet<string>): void {
  const { creating } = state.copies.inventory;
  const hasChanged = creating.get(agentId)?.size !== serviceIds.size;
  creating.set(agentId, serviceIds);
  ask(state, agentId, RETRY_MS.first);
  if (hasChanged) wakeAfterAnswer(state, agentId);
}

function noteVolumes(state: State, agentId: string, listed: readonly ListedVolume[]): void {
  const recorded = new Set(Array.from(state.volumes.byAgent.get(agentId), ({ token }) => token));
  const isUnrecorded = (token: string): boolean =>
    predatesRestore(state, token) && !recorded.has(token) && !state.copies.writers.has(token) && !state.volumes.releases.has(token);
  const found = listed
    .filter((volume) => isUnrecorded(tokenOf(volume.volumeId)) || isFormerCopy(state, volume))
    .map((volume) => ({ ...volume, agentId }));
  for (const { volumeId, lineage } of listed) {
    if (lineage === undefined && recorded.has(tokenOf(volumeId))) state.copies.inventory.plainVolumes.add(tokenOf(volumeId));
  }
  const previous = state.copies.inventory.replaceVolumes(agentId, found);
  for (const volume of [...previous, ...found]) wakeSet(state, volume);
}

/** A copy of the backup that has lost its set may have become the writer, and then a plain volume. The inventory forgets such a copy. */
function isFormerCopy(state: State, { volumeId, lineage }: ListedVolume): boolean {
  const token = tokenOf(volumeId);
  const writer = state.copies.writers.get(token);
  const copy = writer && copyOf(writer, token);
  if (lineage !== undefined || copy === undefined || copy.snapshots.length === 0) return false;
  return !isVerified(state, writer!) || copy.isUnlisted === true;
}

function noteSet(state: State, found: FoundSet): void {
  const { token, agentId } = found;
  const volumes = state.volumes.byAgent.get(agentId).values();
  const own = volumes.find((volume) => volume.token === token);
  if (own !== undefined) compareWithDisk(state, own, found.state, found.state.role === "copy" && !found.isHandedOver && found.writer === undefined);
  const recorded = state.copies.writers.get(token);
  if (recorded !== undefined && isVerified(state, recorded) && copyOf(recorded, token)?.isUnlisted !== true) return;
  const isRetired = state.volumes.releases.get(token)?.record.isRetired === true;
  if (isRetired || !predatesRestore(state, token)) return;
  state.copies.inventory.add(found);
  for (const writer of state.copies.byLineage.get(found.state.lineage)) wakeSet(state, writer);
  wakeSet(state, { serviceId: serviceIdOfSet(found.name) });
}

/** The task of an instance that the backup lacks must be known before anything can wait for its end. */
function hasUnknownInstance(state: State, { writer }: ListedSet): boolean {
  if (writer === undefined || !predatesRestore(state, parseTaskId(writer.taskId).uuid)) return false;
  return !state.instances.byTaskId.has(writer.taskId) && state.orphans.byTaskId.get(writer.taskId)?.record.launch === undefined;
}

function endQuestion(state: State, agentId: string): void {
  const { questions, creating } = state.copies.inventory;
  questions.delete(agentId);
  creating.delete(agentId);
  if (state.copies.inventory.hasVolumesOn(agentId)) state.deadlines.set(`inventory:${agentId}`, state.now + REFRESH_MS);
  else state.deadlines.clear(`inventory:${agentId}`);
  wakeAfterAnswer(state, agentId);
}

function wakeAfterAnswer(state: State, agentId: string): void {
  const { questions, creating } = state.copies.inventory;
  wakeHolders(state, agentId);
  // A writer need not wait for its own host.
  if (questions.size - creating.size <= 1) wakeUnverified(state);
}

function wakeHolders(state: State, agentId: string): void {
  for (const volume of state.volumes.byAgent.get(agentId)) wakeSet(state, volume);
  for (const token of state.copies.byAgent.get(agentId)) wakeSet(state, state.copies.writers.get(token)!);
}

function wakeUnverified(state: State): void {
  for (const serviceId of state.copies.inventory.waiting) wakeSet(state, { serviceId });
  state.copies.inventory.waiting.clear();
}
