/**
 * Keeps the volumes of one index while its service continues with other ones. They get a removal of their own, so they are listed,
 * purged and released like those of a removed service.
 */
import type { Offer } from "../../../../sdk/index.ts";
import { resumeSet } from "./copies/kept-sets.ts";
import { forgetSeed } from "./copies/seeds.ts";
import { isVolumeAway } from "./copies/sets.ts";
import type { Instance } from "../instances/instance-state.ts";
import { reviewInstance, stopInstance } from "../instances/instances.ts";
import { uncountLocations } from "../placement/placement.ts";
import type { RemovalRecord, SetAside, VolumeRecord } from "../records.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { recordEvent } from "../history/history.ts";
import { REQUESTED } from "./destruction.ts";
import { forgetLoss } from "./losses.ts";
import { deleteRemoval, endOfRetention, keepVolume, purgeRemoval, saveRemoval } from "./removals.ts";
import { awaitHostAgain, CONFIRMATION_MS } from "./retention.ts";
import { probeAgent } from "./volume-agents.ts";
import { offeredVolumes } from "./volume-resources.ts";
import type { Removal } from "./volume-state.ts";
import { detachVolume, retireVolume, saveVolume } from "./volumes.ts";

/**
 * Takes the volumes away from an index, whose next instance gets empty ones. They are kept until a purge if the owner asks for that.
 * They are also kept, for the retention if there is one, if their host is out of contact or their disk has failed: the owner then needs a running instance,
 * and may still want the data.
 */
export function giveUpVolume(state: State, service: Service, index: number, keeps: boolean): Removal | undefined {
  const volume = service.volumes.get(index);
  if (volume === undefined) return undefined;
  // The copy of a volume on a gone host is all that is left of its data.
  const untilPurged = keeps || volume.set?.isGone;
  const isKept = untilPurged === true || isOutOfContact(state, service, volume);
  if (index === 0) forgetSeed(state, service);
  stopIndex(state, service, index);
  const removal = isKept ? setAside(state, service, { index, awaitsHost: true, untilPurged }) : undefined;
  retireVolume(state, service, index, REQUESTED);
  // An unreachable instance is given up once its index has no volume on its agent.
  stopIndex(state, service, index);
  if (removal !== undefined) probeAgent(state, volume.agentId);
  return removal;
}

/** Returns the volumes of `earlier` to their index. Those that it has now are kept until they are purged. */
export function switchBack(state: State, service: Service, earlier: Removal, options: Pick<SetAside, "keepsHold"> = {}): Removal | undefined {
  const { index } = earlier.record.setAside!;
  stopIndex(state, service, index);
  const newer = service.volumes.has(index) ? setAside(state, service, { ...options, index, successor: earlier.key }) : undefined;
  reattach(state, service, earlier, newer);
  return newer;
}

/** Finishes a switch that was stored in part. The removal of the newer volumes is stored first, and that of the earlier ones is deleted last. */
export function resumeSwitch(state: State, newer: Removal): void {
  const { app, setAside: { index, successor = "" } = {} } = newer.record;
  const [service, earlier] = [state.services.get(app.id), state.volumes.removals.get(successor)];
  if (index === undefined || service === undefined || earlier === undefined) return;
  const volume = service.volumes.get(index);
  if (newer.volumes.size === 0 && volume !== undefined) keepVolume(state, service, newer, volume);
  if (!service.volumes.has(index)) reattach(state, service, earlier, newer);
}

/** The retention begins when the host offers the volumes again, however late that is. */
export function beginRetentions(state: State, offer: Offer): void {
  for (const volume of state.volumes.byAgent.get(offer.agentId?.value ?? "")) {
    const record = state.volumes.removals.get(volume.serviceId)?.record;
    if (record?.setAside?.awaitsHost !== true || offeredVolumes(volume, offer) === undefined) continue;
    const { index, host, agentId } = volume;
    // The masters offer a silent host until they declare it unreachable.
    if (state.instances.silentHosts.get(agentId) !== undefined) return;
    const keptUntil = record.setAside.untilPurged === true ? undefined : endOfRetention(state);
    saveRemoval(state, { ...record, setAside: { ...record.setAside, awaitsHost: undefined }, keptUntil });
    const service = state.services.get(record.app.id);
    if (service?.record.owner.principal !== record.owner.principal) continue;
    recordEvent(state, service, {
      kind: "move",
      message: `the earlier volume on ${host} is available; see mesarch data kept`,
      indexes: [index],
    });
  }
}

/** The host may have left again, and a takeover forgets that. So the masters are asked before volumes that were set aside are destroyed. */
export function expireRemoval(state: State, key: string): void {
  const removal = state.volumes.removals.get(key)!;
  if (removal.record.setAside === undefined) return purgeRemoval(state, removal, { reason: "removalExpired" });
  const answerBy = removal.record.keptUntil! + CONFIRMATION_MS;
  if (state.now >= answerBy) return awaitHostAgain(state, removal);
  for (const { agentId } of removal.volumes.values()) probeAgent(state, agentId);
  state.deadlines.set(`removal:${key}`, answerBy);
}

export function stopIndex(state: State, service: Service, index: number): void {
  for (const instance of instancesAt(service, index)) {
    stopInstance(state, instance, "requested");
    if (instance.phase === "unreachable") reviewInstance(state, instance);
  }
  for (const key of service.backoffs.keys()) if (key.startsWith(`${index}@`)) service.backoffs.delete(key);
  state.dirty.add(service);
}

export function setAside(state: State, service: Service, details: SetAside, volume: VolumeRecord = service.volumes.get(details.index)!): Removal {
  const record: RemovalRecord = {
    app: { ...currentVersion(service).app, instances: 1 },
    owner: service.record.owner,
    deploymentId: state.newId(),
    version: new Date(Math.max(Math.floor(state.now), state.lastVersionAt + 1)).toISOString(),
    indexes: [details.index],
    keptUntil: undefined,
    setAside: details,
  };
  const removal = saveRemoval(state, record);
  keepVolume(state, service, removal, volume);
  return removal;
}

function reattach(state: State, service: Service, earlier: Removal, newer: Removal | undefined): void {
  for (const volume of earlier.volumes.values()) {
    const resumed = resumeSet(state, volume, service.record.id);
    detachVolume(state, earlier, volume.index);
    saveVolume(state, service, { ...resumed, serviceId: service.record.id });
    if (newer?.record.setAside?.keepsHold !== true) forgetLoss(state, service, volume.index);
    stopIndex(state, service, volume.index);
  }
  uncountLocations(state, service);
  deleteRemoval(state, earlier);
}

function isOutOfContact(state: State, service: Service, { agentId, disks, index }: VolumeRecord): boolean {
  if (isVolumeAway(state, { agentId, disks })) return true;
  return instancesAt(service, index).some(({ phase, volumeWait }) => phase === "unreachable" || volumeWait?.agent !== undefined);
}

function instancesAt({ instances }: Service, index: number): Instance[] {
  return [...instances.values()].filter(({ record }) => record.index === index);
}
