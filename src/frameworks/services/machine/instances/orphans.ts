/**
 * Handles live tasks that have no record. One that this store launched was given up deliberately, and is killed. Any other lost its
 * record when etcd was restored or lost. Such an orphan keeps its traffic until its service has replaced it, or an admin stops it.
 * One that ends is remembered if it leaves a volume without a record; see volumes/orphan-volumes.ts.
 */
import { imageFactsIn } from "../../../../core/model/images/image-facts.ts";
import { HELD_LABEL, labelOf } from "../../../../core/model/labels.ts";
import { launchFactsIn } from "../../../../core/model/network/address-holds.ts";
import { isTerminal, type TaskStatus } from "../../../../sdk/index.ts";
import { isStateful } from "../../definitions/app.ts";
import { backendsChanged } from "../feature.ts";
import { keys, type OrphanLaunch, type OrphanRecord } from "../records.ts";
import { DRAIN_CHECK_MS, mayHaveTraffic, newDrain } from "./drains.ts";
import { currentVersion, type State } from "../state.ts";
import { orphanLaunchOf } from "./orphan-launches.ts";
import type { LookupResult, Orphan } from "./orphan-state.ts";
import { parseTaskId, predatesRestore, serviceIdOfTask } from "./task-ids.ts";

const LOOKUP_RETRY_MS = 5_000;

export function addOrphan(state: State, status: TaskStatus): void {
  const taskId = status.taskId?.value ?? "";
  if (state.tracker.get(taskId) !== undefined) return;
  // A task that was unknown to the masters can return with its agent.
  const ended = state.orphans.ended.get(taskId);
  if (ended !== undefined) dropEndedOrphan(state, ended);
  state.tracker.adopt(taskId, { taskId });
  if (!predatesRestore(state, parseTaskId(taskId).uuid)) return state.tracker.remove(taskId);
  const orphan = register(state, { taskId });
  if (!state.services.has(orphan.serviceId)) state.abandoned.push(taskId);
  updateOrphan(state, taskId, status);
}

export function loadOrphan(state: State, record: OrphanRecord): void {
  if (record.hasEnded === true) return void registerEnded(state, record);
  const orphan = register(state, record);
  state.orphans.unconfirmed.add(orphan);
  state.tracker.adopt(record.taskId, { taskId: record.taskId, agentId: record.launch?.agentId ?? "", hasStarted: true });
  if (record.isStopping === true) scheduleKill(state, orphan);
}

function register(state: State, record: OrphanRecord): Orphan {
  const { orphans } = state;
  const { serviceId } = parseTaskId(record.taskId);
  const orphan = { record, serviceId, status: {}, addresses: [] };
  orphans.byTaskId.set(record.taskId, orphan);
  if (!orphans.byService.has(serviceId)) {
    orphans.byService.set(serviceId, new Set());
    orphans.revision += 1;
  }
  orphans.byService.get(serviceId)!.add(orphan);
  noteSurvivor(state, serviceId);
  requestLookup(state, orphan);
  return orphan;
}

/** Call it for each instance that was launched before a restore. An ingress may have kept a route to it. */
export function noteSurvivor(state: State, serviceId: string): void {
  if (state.orphans.survivingServices.has(serviceId)) return;
  state.orphans.survivingServices.add(serviceId);
  for (const feature of state.features) feature.backendsChanged?.(state, serviceId);
}

function registerEnded(state: State, record: OrphanRecord): Orphan {
  const { serviceId } = parseTaskId(record.taskId);
  const orphan = { record, serviceId, status: {}, addresses: [] };
  state.orphans.ended.set(record.taskId, orphan);
  state.orphans.endedByService.add(serviceId, orphan);
  requestLookup(state, orphan);
  return orphan;
}

function requestLookup({ orphans }: State, orphan: Orphan): void {
  if (orphan.record.launch !== undefined) return;
  orphans.undescribed.add(orphan);
  orphans.lookups.push(orphan.record.taskId);
}

export function describeOrphan(state: State, taskId: string, result: LookupResult): void {
  const ended = state.orphans.ended.get(taskId);
  if (ended !== undefined) return describeEnded(state, ended, result);
  const orphan = state.orphans.byTaskId.get(taskId);
  if (orphan === undefined) return;
  if (result === "failed" || result === "not_found") retryLookup(state, orphan);
  else describeLive(state, orphan, result);
  noteChange(state, orphan);
}

function describeLive(state: State, orphan: Orphan, result: Exclude<LookupResult, string>): void {
  const launch = orphanLaunchOf(result);
  orphan.hostname = result.agentHostname;
  saveLaunch(state, orphan, launch);
  // An instance that was given up before the backup has no record either. It must not take its index back to the directory that it left.
  const home = state.services.get(orphan.serviceId)?.homes.get(launch.index);
  const hasLeft = home !== undefined && home.agentId !== launch.agentId && launch.volumeToken === undefined;
  if (hasLeft && result.record!.kill !== undefined) stopOrphan(state, orphan);
}

function saveLaunch(state: State, orphan: Orphan, launch: OrphanLaunch): void {
  state.orphans.undescribed.delete(orphan);
  saveOrphan(state, orphan, { launch });
}

function retryLookup(state: State, orphan: Orphan): void {
  if (!prolongsSettling(state, orphan)) state.orphans.undescribed.delete(orphan);
  state.deadlines.set(`orphanLookup:${orphan.record.taskId}`, state.now + LOOKUP_RETRY_MS);
}

/** Its service may have created an empty volume in place of the orphan's already, and must not serve clients from that. */
function prolongsSettling({ settings, orphans, services }: State, { serviceId }: Orphan): boolean {
  const service = services.get(serviceId);
  return settings.isRestored === true && orphans.restore === undefined && service !== undefined && isStateful(currentVersion(service).app);
}

/** The masters forget a task some time after its end, so "not_found" is final. */
function describeEnded(state: State, orphan: Orphan, result: LookupResult): void {
  if (orphan.record.launch !== undefined) return;
  if (result === "failed") return retryLookup(state, orphan);
  const launch = result === "not_found" ? undefined : orphanLaunchOf(result);
  const stagedAt = result === "not_found" ? undefined : (launchFactsIn(result.record!.info!)?.stagedAt ?? 0);
  if (launch !== undefined && leavesData(state, launch, stagedAt)) saveLaunch(state, orphan, launch);
  else dropEndedOrphan(state, orphan);
  const service = state.services.get(orphan.serviceId);
  if (service !== undefined) state.dirty.add(service);
}

/** Call it before the tracker gets the status. An instance can end before any term has seen it running, as after a reboot of all hosts. */
export function noteUnknownEnd(state: State, status: TaskStatus): void {
  const taskId = status.taskId?.value ?? "";
  // An end without a uuid comes from the masters, which may repeat it at every subscription.
  if (!isTerminal(status.state) || !status.uuid?.length) return;
  if (state.tracker.get(taskId) !== undefined || state.orphans.ended.has(taskId)) return;
  const { serviceId, uuid } = parseTaskId(taskId);
  if (predatesRestore(state, uuid) && serviceId === serviceIdOfTask(taskId)) keepEnded(state, { taskId });
}

/** Returns false if it has left no volume that matters. */
function keepEnded(state: State, { taskId, launch, isStopping, isLossRecorded }: OrphanRecord): boolean {
  const isDecided = isStopping === true || isLossRecorded === true || state.orphans.restore?.isAccepted === true;
  if (isDecided || (launch !== undefined && !leavesData(state, launch))) return false;
  saveOrphan(state, registerEnded(state, { taskId, launch, hasEnded: true }), {});
  return true;
}

export function dropEndedOrphan(state: State, orphan: Orphan): void {
  const { taskId } = orphan.record;
  state.orphans.ended.delete(taskId);
  state.orphans.endedByService.delete(orphan.serviceId, orphan);
  state.orphans.undescribed.delete(orphan);
  state.deadlines.clear(`orphanLookup:${taskId}`);
  state.delete(keys.orphan(taskId));
}

/**
 * Whether the records misjudge its volume: none has it, or the backup has it as given up, and the owner has returned to it since.
 *
 * @param stagedAt the time of the launch, unless the instance was seen running after the restore.
 */
function leavesData(state: State, launch: OrphanLaunch, stagedAt: number = Infinity): boolean {
  const volumes = state.volumes.byAgent.get(launch.agentId).values();
  const removal = state.volumes.removals.get(volumes.find(({ token }) => token === launch.volumeToken)?.serviceId ?? "")?.record;
  if (removal === undefined) return hasUnrecordedVolume(state, launch);
  return predatesRestore(state, removal.deploymentId) && stagedAt > Date.parse(removal.version);
}

/** The end of a known instance can be repeated after that was forgotten. Its volume then has a record, even if it is being destroyed. */
export function hasUnrecordedVolume({ volumes }: State, { agentId, volumeToken }: OrphanLaunch): boolean {
  if (volumeToken === undefined || volumes.releases.has(volumeToken)) return false;
  return [...volumes.byAgent.get(agentId)].every(({ token }) => token !== volumeToken);
}

export function updateOrphan(state: State, taskId: string, status: TaskStatus): void {
  const orphan = state.orphans.byTaskId.get(taskId);
  if (orphan === undefined) return;
  state.orphans.unconfirmed.delete(orphan);
  const { healthy = orphan.status.healthy, checkStatus = orphan.status.checkStatus } = status;
  orphan.status = { state: status.state, healthy, checkStatus };
  const addresses = status.containerStatus?.networkInfos.flatMap(({ ipAddresses }) => ipAddresses.flatMap(({ ipAddress }) => ipAddress ?? [])) ?? [];
  if (addresses.length > 0) orphan.addresses = addresses;
  orphan.isAccepted ||= labelOf(status, HELD_LABEL) === "false";
  if (status.containerStatus !== undefined) orphan.hasImageCheck ||= imageFactsIn(status)?.healthCheck !== undefined;
  noteChange(state, orphan);
}

export function forgetOrphan(state: State, taskId: string): void {
  const { orphans, deadlines } = state;
  const orphan = orphans.byTaskId.get(taskId);
  if (orphan === undefined) return;
  orphans.byTaskId.delete(taskId);
  orphans.unconfirmed.delete(orphan);
  orphans.undescribed.delete(orphan);
  const members = orphans.byService.get(orphan.serviceId)!;
  members.delete(orphan);
  if (members.size === 0) orphans.byService.delete(orphan.serviceId);
  deadlines.clear(`orphanLookup:${taskId}`);
  deadlines.clear(`orphan:${taskId}`);
  if (!keepEnded(state, orphan.record)) state.delete(keys.orphan(taskId));
  noteChange(state, orphan);
}

/** Whether no service has both its id and its owner. Such an orphan is never replaced. */
export function isAbandoned(state: State, { serviceId, record: { launch } }: Orphan): boolean {
  const owner = state.services.get(serviceId)?.record.owner;
  return owner === undefined || (launch !== undefined && launch.owner !== owner.principal);
}

/** Takes the orphan out of discovery, and kills it when clients have had time to notice. */
export function stopOrphan(state: State, orphan: Orphan): void {
  saveOrphan(state, orphan, { isStopping: true });
  noteChange(state, orphan);
  scheduleKill(state, orphan);
}

function scheduleKill(state: State, orphan: Orphan): void {
  orphan.drain = newDrain(state, { taskId: orphan.record.taskId, serviceId: orphan.serviceId });
  state.deadlines.set(`orphan:${orphan.record.taskId}`, state.now + state.settings.deregistrationMs);
}

export function killWhenDrained(state: State, taskId: string): void {
  if (mayHaveTraffic(state, state.orphans.byTaskId.get(taskId)!.drain!)) state.deadlines.set(`orphan:${taskId}`, state.now + DRAIN_CHECK_MS);
  else state.tracker.kill(taskId);
}

/** The record lets the next term wait for the orphan's status. Without it, that term finds the orphan again a moment later. */
export function saveOrphan(state: State, orphan: Orphan, changes: Partial<OrphanRecord>): void {
  orphan.record = { ...orphan.record, ...changes };
  if (!state.isStoreFull) state.put("", keys.orphan(orphan.record.taskId), orphan.record);
}

function noteChange(state: State, { serviceId }: Orphan): void {
  backendsChanged(state, serviceId);
  for (const feature of state.features) feature.ownersChanged?.(state, serviceId);
  const service = state.services.get(serviceId);
  if (service !== undefined) state.dirty.add(service);
}
