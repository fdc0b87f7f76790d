/** Derives how far the inventory has checked the record of a volume, and what may be done with that volume meanwhile (21.7). */
import { predatesRestore } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import type { Service, State } from "../../state.ts";
import { isWriter } from "../copies/copy-state.ts";
import { isAgentAway, isTransferring, isVerified, rivalsOf } from "../copies/sets.ts";

/**
 * - `undecided`: another host may have the newest data.
 * - `awaitsList`: only the list of the volume's own agent is missing. A plain volume needs it too, because it may have got snapshots.
 * - `awaitsHost`: the same, but that agent is out of contact, so the owner must be able to leave it.
 */
type Stage = "undecided" | "awaitsList" | "awaitsHost" | "verified";

/** `replace`: a rollout or a health check stops the instance. `command`: the volume is moved, switched or destroyed. `launch`: a task starts on it. */
type Action = "replace" | "command" | "launch";

const ALLOWED: Readonly<Record<Stage, readonly Action[]>> = {
  undecided: [],
  awaitsList: ["replace"],
  awaitsHost: ["replace", "command"],
  verified: ["replace", "command", "launch"],
};

export function inventoryAllows(state: State, volume: VolumeRecord | undefined, action: Action): boolean {
  return volume === undefined || ALLOWED[stageOf(state, volume)].includes(action);
}

/** Whether the inventory has yet to decide with which data this index continues. No successor could start, so its instance is not replaced. */
export function isUndecided(state: State, { volumes }: Service, index: number): boolean {
  return !inventoryAllows(state, volumes.get(index), "replace");
}

export function awaitsInventory(state: State, volume: VolumeRecord | undefined): boolean {
  return !inventoryAllows(state, volume, "command");
}

/** Whether no instance may be launched in this index now. */
export function isLaunchHeld(state: State, { volumes }: Service, index: number): boolean {
  const writer = volumes.get(index);
  if (awaitsInventory(state, writer)) return true;
  if (!isWriter(writer)) return false;
  if (writer.set.isGone === true || writer.set.isRolledBack === true || rivalsOf(state, writer).length > 0) return true;
  return isTransferring(writer) && ["fencing", "stopping", "handover"].includes(writer.set.transfer!.stage);
}

function stageOf(state: State, volume: VolumeRecord): Stage {
  const { agentId, serviceId, token, set } = volume;
  if (isWriter(volume) && !isVerified(state, volume)) return "undecided";
  const lacksList = set?.isUnlisted === true || (state.copies.inventory.awaits(agentId, serviceId) && predatesRestore(state, token));
  if (!lacksList) return "verified";
  return isAgentAway(state, agentId) ? "awaitsHost" : "awaitsList";
}
