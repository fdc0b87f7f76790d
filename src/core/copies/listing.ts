/** Describes the sets of an agent for the inventory of a framework (21.7). */
import type { Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Ownership } from "../interfaces/copy-transport.ts";
import { labelOf, SERVICE_ID_LABEL } from "../model/labels.ts";
import { COPY_LIMITS } from "../model/volumes/copy-labels.ts";
import type { CopyInstruction } from "../model/volumes/copy-tasks.ts";
import type { ListedSet, ListedVolume } from "../model/set-inventory.ts";
import { ownershipOf } from "./ownership.ts";
import { historyOf, replacedOf, type SetRecord, stateOf, type VolumeSet } from "./set-record.ts";

/** With a full page of sets, this fits into one message. */
const MAX_LIST_BYTES = 300_000;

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

export function listedSet(set: VolumeSet, { role, principal, owner }: Ownership, sizes: ListedSet["sizes"], user: SetUser | undefined): ListedSet {
  const { followers, source, handedOver } = set.state;
  const writer = user?.instruction.action === "write" ? user : undefined;
  return {
    volumeId: set.key.id,
    name: set.state.name,
    role,
    owner,
    isOpen: principal === "" || undefined,
    sizes,
    state: stateOf(set.state),
    snapshots: historyOf(set),
    replaced: replacedOf(set),
    isUnreadable: set.isUnreadable,
    peer: set.state.role === "writer" ? followers?.at(-1)?.id.split("/")[0] : source?.agentId,
    isHandedOver: set.state.role === "copy" && handedOver !== undefined,
    writer: writer && { taskId: writer.taskId, isRunning: writer.isRunning && !writer.isBeingKilled },
    isChanging: user !== undefined && mayChange(set, user),
  };
}

/** The first volume of each instance of a service. */
export function listedVolumes(volumes: readonly Resource[], stateOfSet: (volume: Resource) => SetRecord | undefined): ListedVolume[] {
  const listed: ListedVolume[] = [];
  let length = 0;
  for (const volume of volumes) {
    const volumeId = volume.disk!.persistence!.id!;
    const serviceId = labelOf(volume.reservations.at(-1), SERVICE_ID_LABEL);
    if (serviceId === undefined || serviceId.length > COPY_LIMITS.nameLength || !volumeId.endsWith("-0")) continue;
    const { lineage, name } = stateOfSet(volume) ?? {};
    const entry = { volumeId, serviceId, owner: ownershipOf(volume).owner, lineage, name };
    length += new TextEncoder().encode(JSON.stringify(entry)).length;
    if (length > MAX_LIST_BYTES || listed.length === COPY_LIMITS.listedVolumes) break;
    listed.push(entry);
  }
  return listed;
}

function mayChange({ state }: VolumeSet, { instruction, isRunning }: SetUser): boolean {
  if (instruction.action !== "write") return instruction.action === "handover" || instruction.action === "seal";
  return !isRunning && (instruction.generation !== state.generation || instruction.dissolve === true);
}
