/**
 * Decides from an inventory which set of a lineage is the writer (21.7). It changes nothing.
 *
 * Example: the backup records generation 1 on h1. h1 lists a writer of generation 1, h2 a writer of generation 2, and h3 a copy of
 * generation 2. The writer is h2. If h4 has not answered, it may have generation 3, so the index waits. An instance that runs
 * on h2 rules that out, but not a later lineage: a wipe does not wait for the end of an instance that is out of contact.
 */
import { endOfGeneration } from "../../../../../core/copies/ancestry.ts";
import { compareSnapshots, type SnapshotId } from "../../../../../core/model/volumes/copy-tasks.ts";
import { orphansOf } from "../../instances/orphan-traffic.ts";
import type { State } from "../../state.ts";
import type { FoundSet } from "./inventory-state.ts";
import type { Writer } from "./set-records.ts";
import { isAgentAway, rivalsOf } from "./sets.ts";

export interface WriterChoice {
  /** The sets of the lineage that were listed. */
  readonly sets: readonly FoundSet[];
  /** The set with all writes of the highest known generation. `recorded`: no disk is ahead of the record. Undefined if that set is missing. */
  readonly writer: FoundSet | "recorded" | undefined;
  /** The first of the agents that may have a higher generation, and have not answered. */
  readonly silent: readonly string[];
  /** The agents that were declared gone before they had answered. */
  readonly lost: readonly string[];
}

/** Bounds the messages and the record. One silent agent is enough to wait. */
export const MAX_SILENT = 16;
/** It is older than every snapshot. */
const NO_DATA: SnapshotId = "0-0";

export function chooseWriter(state: State, recorded: Writer): WriterChoice {
  const { inventory } = state.copies;
  const sets = inventory.setsOf(recorded.set.lineage).filter(({ role, owner }) => role === recorded.role && owner === recorded.owner);
  const own = sets.find(({ token }) => token === recorded.token);
  const generation = Math.max(recorded.set.generation, ...sets.map((each) => each.state.generation));
  const latest = sets.filter((each) => each.state.generation === generation);
  const found = latest.find((each) => each.state.role === "writer") ?? latest.find(({ isHandedOver }) => isHandedOver);
  // A generation has one writer. The record names another set if it was replaced, or if an inventory had found only that set.
  const namesOtherSet = found === undefined ? own !== undefined && latest.includes(own) : found !== own;
  const isRecordCurrent = generation === recorded.set.generation && !namesOtherSet;
  const writer = isRecordCurrent ? "recorded" : found;

  const { copies, awaitedAgents = [] } = recorded.set;
  const named = [...[recorded, ...copies].map(({ agentId }) => agentId), ...awaitedAgents, ...latest.flatMap(({ peer }) => peer ?? [])];
  const unanswered = new Set([...named, ...inventory.questions.keys().take(MAX_SILENT + 1 + inventory.creating.size)]);
  const silent = [...unanswered].filter((agentId) => !inventory.hasListed(agentId, recorded.serviceId) && !inventory.gone.has(agentId));
  // No generation begins before the instance of the previous one has ended, so a gone host had no later writes to this data.
  const lost = isInUse(found) ? [] : [...new Set(named)].filter((agentId) => inventory.gone.has(agentId));
  // Nothing starts elsewhere without a recovery, which is made for exactly the case that the recorded host is away.
  const isOnlyOwn = (agentIds: readonly string[]): boolean => agentIds.every((agentId) => agentId === recorded.agentId);
  const needsOnlyOwn = isRecordCurrent && isOnlyOwn(silent) && isOnlyOwn(lost) && isAgentAway(state, recorded.agentId);
  return needsOnlyOwn ? { sets, writer, silent: [], lost: [] } : { sets, writer, silent: silent.slice(0, MAX_SILENT), lost };
}

/** Whether an instance was writing to the set when it was listed. */
export function isInUse(set: FoundSet | undefined): boolean {
  return set?.state.role === "writer" && set.writer?.isRunning === true;
}

/** Whether the writer is known without the owner's acceptance. */
export function isProven({ writer, silent, lost }: WriterChoice): boolean {
  return writer !== undefined && silent.length + lost.length === 0;
}

/** The set with which an acceptance continues. Undefined if the record stays as it is: no listed set has any data, or only its agent is too old. */
export function newestSetOf(state: State, recorded: Writer, { sets, writer }: WriterChoice): FoundSet | undefined {
  const isListed = state.copies.inventory.hasListed(recorded.agentId, recorded.serviceId);
  if (writer === "recorded" && !isListed && !isAgentAway(state, recorded.agentId)) return undefined;
  const filled = sets.filter((set) => newestDataOf(set) !== undefined);
  return filled.sort((a, b) => compareSnapshots(newestDataOf(b)!, newestDataOf(a)!))[0];
}

/** The position of the data with which an acceptance continues. */
export function acceptedDataOf(state: State, recorded: Writer, choice: WriterChoice): SnapshotId {
  const found = newestSetOf(state, recorded, choice);
  return found === undefined ? NO_DATA : newestDataOf(found)!;
}

/** An agent of release 0.5.0 lists no sets, but its tasks are known while it is in contact. */
export function mayRunOnSilentHost(state: State, recorded: Writer, { silent }: WriterChoice): boolean {
  if (silent.length === 0) return false;
  const areTasksKnown = (agentId: string): boolean => state.copies.inventory.isTooOld(agentId) && !isAgentAway(state, agentId);
  if (silent.length === MAX_SILENT || !silent.every(areTasksKnown)) return true;
  const hasUnknownTask = orphansOf(state, recorded.serviceId).some(({ record }) => record.launch === undefined);
  return hasUnknownTask || rivalsOf(state, recorded).length > 0;
}

function newestDataOf({ state, snapshots }: FoundSet): SnapshotId | undefined {
  return state.role === "writer" ? endOfGeneration(state.generation) : snapshots.at(-1);
}
