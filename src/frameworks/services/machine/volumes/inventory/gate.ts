/** Holds back every command that starts, switches or destroys a volume until the inventory has confirmed its record (21.7). */
import { MesarchError } from "../../../../../sdk/index.ts";
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import type { Removal } from "../volume-state.ts";
import { isWriter } from "../copies/copy-state.ts";
import { factsOf } from "./facts.ts";
import { hostOf } from "./found-sets.ts";
import type { Writer } from "../copies/set-records.ts";
import { isVerified, setNameOf } from "../copies/sets.ts";
import type { FoundSet } from "./inventory-state.ts";
import { awaitsInventory } from "./stage.ts";
import { timeOf } from "../copies/snapshot-times.ts";
import { chooseWriter, isInUse, MAX_SILENT, newestSetOf, waitReasonOf } from "./decision.ts";

const IN_PROGRESS = "etcd was restored, and the agents are being asked which data they have";

/** Throws unless a command may act on this volume of a service. */
export function requireInventory(state: State, volume: VolumeRecord | undefined): void {
  if (volume === undefined || !awaitsInventory(state, volume)) return;
  const [cause, remedy = "Repeat the request in a few seconds."] = explain(state, volume);
  throw new MesarchError("conflict", `instance ${volume.index} of ${volume.serviceId} cannot be changed yet: ${cause}`, { remedy });
}

/** Throws unless kept volumes may be destroyed. Since the backup was made, they may have become the live data again. */
export function requireUnused(state: State, { record: { app, setAside, version }, volumes }: Removal): void {
  const { inventory } = state.copies;
  for (const volume of volumes.values()) {
    requireInventory(state, state.services.get(app.id)?.volumes.get(volume.index));
    if (!isWriter(volume) || isVerified(state, volume)) continue;
    const members = [volume, ...volume.set.copies];
    const silent = members.filter(({ agentId }) => inventory.awaits(agentId, app.id) && !inventory.gone.has(agentId));
    if (silent.length > 0) {
      throw new MesarchError("conflict", `etcd was restored, and the kept volumes may have been used again on ${hostNames(state, silent)}`, {
        remedy: "Repeat the request when that host has reported. If it is lost for good, mesarch agent gone gives up all of its volumes.",
      });
    }
    const newer = inventory.setsOf(volume.set.lineage).filter((set) => set.state.generation > volume.set.generation);
    const used = newer.find((set) => members.some(({ token }) => token === set.token));
    if (used === undefined) continue;
    throw new MesarchError("conflict", `the volumes on ${hostOf(state, used.agentId)} were used again after the restored backup of etcd was made`, {
      remedy: `They may have the newest data, so look at it first: run mesarch ${setAside === undefined ? "service restore" : "data restore kept"} ${app.id} ${version}.`,
    });
  }
}

/** Explains what the volume waits for, and what its owner can do. */
export function inventoryAdvice(state: State, volume: VolumeRecord): string {
  const [cause, remedy] = explain(state, volume);
  return remedy === undefined ? cause : `${cause}. ${remedy.slice(0, -1)}`;
}

/** The advice names the data with which an acceptance would continue. */
function explain(state: State, volume: VolumeRecord): readonly [cause: string, remedy?: string] {
  if (!isWriter(volume) || isVerified(state, volume)) return [IN_PROGRESS];
  const facts = factsOf(state, volume);
  const choice = chooseWriter(facts);
  const accept = `mesarch data accept ${volume.serviceId} ${volume.index}`;
  const outcome = outcomeOf(state, volume, newestSetOf(facts, choice));
  const hosts = hostNames(state, choice.silent);
  const unreported = `etcd was restored, and newer data may be on a host that has not reported its volumes: ${hosts}`;
  switch (waitReasonOf(facts, choice)) {
    case "lookup":
      return [
        "etcd was restored, and the masters have not yet described an instance that the backup lacks",
        `If that takes more than a few seconds, see the notices of mesarch service status ${volume.serviceId}.`,
      ];
    case "inProgress":
      return [IN_PROGRESS];
    case "silentHosts":
      return [unreported, `Waiting for that loses nothing. Or switch ${hosts} off, and run ${accept} --host-is-off ${outcome}.`];
    case "goneHosts":
      return [`etcd was restored, and newer data may have been lost with ${hostNames(state, choice.lost)}`, `Run ${accept} ${outcome}.`];
    case "noWriter":
      return ["etcd was restored, and no host has the newest data", `Run ${accept} ${outcome}.`];
  }
}

function outcomeOf(state: State, writer: Writer, found: FoundSet | undefined): string {
  if (found === undefined) return `to trust the backup, which names ${writer.host}, without any later writes elsewhere`;
  const data = found.state.role === "writer" ? "the data" : `the snapshot of ${new Date(timeOf(found.snapshots.at(-1)!, writer.set)).toISOString()}`;
  const action = isInUse(found) ? "restart the instance" : "continue";
  const origin = found.name === setNameOf(writer, true) ? ", which was awaiting acceptance and may be empty" : "";
  return `to ${action} with ${data} on ${hostOf(state, found.agentId)}${origin}, without any later writes`;
}

function hostNames(state: State, agents: readonly { readonly agentId: string }[]): string {
  const names = agents.map(({ agentId }) => hostOf(state, agentId)).join(", ");
  return agents.length < MAX_SILENT ? names : `${names}, and any others that mesarch agent list shows as disconnected`;
}
