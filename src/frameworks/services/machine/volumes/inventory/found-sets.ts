/** Turns the sets that the inventory has found into records. */
import { zoneOf } from "../../../../../sdk/index.ts";
import { keys, type VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import { deleteRemoval } from "../removals.ts";
import { detachVolume } from "../volumes.ts";
import type { FoundSet } from "./inventory-state.ts";
import type { CopyRecord, SetRecord, Writer } from "../copies/set-records.ts";
import { COPY_AMOUNTS, copyOf } from "../copies/sets.ts";

export function hostOf(state: State, agentId: string): string {
  const [token = ""] = state.copies.byAgent.get(agentId);
  const writer = state.copies.writers.get(token);
  return state.copies.inventory.hosts.get(agentId) ?? (writer && (copyOf(writer, token) ?? writer).host) ?? agentId;
}

/** Deletes the record of a kept volume, and destroys nothing. */
export function forgetKept(state: State, { serviceId, index, token }: Writer): void {
  const removal = state.volumes.removals.get(serviceId)!;
  detachVolume(state, removal, index);
  state.delete(keys.volume(token));
  if (removal.volumes.size + removal.lostVolumes.size === 0) deleteRemoval(state, removal);
}

export function copyFor(state: State, volume: VolumeRecord, found: FoundSet): CopyRecord {
  const { token, agentId, sizes } = found;
  const agent = state.roster.get(agentId);
  const copy = volume.set?.copies.find((each) => each.token === token);
  const recorded = token === volume.token ? volume : copy;
  const { host = hostOf(state, agentId), hostAddress, zone = agent && zoneOf(agent), fields = {} } = recorded ?? {};
  const disks = volume.disks.map((disk, position) => ({ ...disk, size: sizes[position] ?? disk.size }));
  const place = { token, agentId, host, hostAddress, zone, fields, disks, amounts: COPY_AMOUNTS, isConfirmed: true };
  return { ...copy, ...place, ...reportedBy(found), isUnlisted: undefined, isSurplus: undefined };
}

export function reportedBy({ address, snapshots, replaced }: FoundSet): Pick<SetRecord, "address" | "snapshots" | "replaced"> {
  return { address, snapshots, replaced };
}
