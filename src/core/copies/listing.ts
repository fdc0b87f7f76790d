/** Describes the sets of an agent for the inventory of a framework (21.7). */
import type { Ownership } from "../interfaces/copy-transport.ts";
import type { CopyInstruction } from "../model/volumes/copy-tasks.ts";
import type { ListedSet } from "../model/set-inventory.ts";
import { historyOf, replacedOf, stateOf, type VolumeSet } from "./set-record.ts";

/** A task that has not ended, and that names the set in its resources. */
export interface SetUser {
  readonly taskId: string;
  readonly instruction: CopyInstruction;
  readonly isRunning: boolean;
  readonly isBeingKilled: boolean;
}

/** Call it for the user of volumes without a set. A seed takes long, and gives another service its first data, so it does not count. */
export function willCreateSet({ instruction, isRunning }: SetUser): boolean {
  return instruction.action === "write" && instruction.seed === undefined && !isRunning;
}

export function listedSet(set: VolumeSet, { role, owner }: Ownership, sizes: ListedSet["sizes"], user: SetUser | undefined): ListedSet {
  const { followers, source, handedOver } = set.state;
  const writer = user?.instruction.action === "write" ? user : undefined;
  return {
    volumeId: set.key.id,
    name: set.state.name,
    role,
    owner,
    sizes,
    state: stateOf(set.state),
    snapshots: historyOf(set),
    replaced: replacedOf(set),
    peer: set.state.role === "writer" ? followers?.at(-1)?.id.split("/")[0] : source?.agentId,
    isHandedOver: set.state.role === "copy" && handedOver !== undefined,
    writer: writer && { taskId: writer.taskId, isRunning: writer.isRunning && !writer.isBeingKilled },
    isChanging: user !== undefined && mayChange(set, user),
  };
}

function mayChange({ state }: VolumeSet, { instruction, isRunning }: SetUser): boolean {
  if (instruction.action !== "write") return instruction.action === "handover" || instruction.action === "seal";
  return !isRunning && (instruction.generation !== state.generation || instruction.dissolve === true);
}
