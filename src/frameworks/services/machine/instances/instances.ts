/** Creates, stops and forgets instances, and makes the changes that time brings to one. */
import { type Silence, TaskState } from "../../../../sdk/index.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { isStateful } from "../../definitions/app.ts";
import { healthChecksOf } from "../../launch/checks.ts";
import { withImageCheck } from "../../launch/image.ts";
import type { InstanceChange, StopReason } from "../../views.ts";
import { secretKeysOf } from "../secrets/secret-history.ts";
import { isReplacedWriter } from "../volumes/copies/sets.ts";
import { backendsChanged, instancesChanged } from "../feature.ts";
import { guestInstancesOf, hasDrainingGuests, recordHolderEnd } from "../volumes/guests/guest-instances.ts";
import { uncountLocations } from "../placement/placement.ts";
import { type InstanceRecord, keys } from "../records.ts";
import { noteWorkingVersion } from "../rules/canary.ts";
import { availableAt } from "../rules/rollout-rules.ts";
import { DRAIN_CHECK_MS, isDraining, newDrain } from "./drains.ts";
import { endOneOff } from "./one-off-ends.ts";
import { keptUntil, noteDiskReport } from "./disk-stops.ts";
import { failedDiskOf } from "./failed-disks.ts";
import { keepHomeForUpdate } from "./home-records.ts";
import { reviewPrimary } from "./primary.ts";
import { currentVersion, runsOnEveryHost, type Service, type State, updateInstance } from "../state.ts";
import { recordInstanceEvent, recordPastInstance } from "../history/history.ts";
import { healthOf, instanceView } from "../views/instance-view.ts";
import { finishRefill, isHeld } from "../volumes/losses.ts";
import { confirmVolume, retireIfUncreated } from "../volumes/volumes.ts";
import type { Instance } from "./instance-state.ts";
import { appearsUnreachable, awaitsPort, hasRetriesLeft, isListed, isUnverified, survivesDisk } from "./listing.ts";
import { readStamp } from "../../../common/clock-stamps.ts";
import { homeOf, waitsForHome } from "../rules/homes.ts";

/** With `everyHost`, an instance continues if its unreachable host returns within this time. */
const HOST_RETURN_MS = 86_400_000;
const HOLD_MESSAGE_RETRY_MS = 5_000;
/** For the instances that use a failed disk, it is as if their host were lost. */
const DISK_SILENCE: Silence = { state: "overdue", since: undefined, isDiskFailed: true };

export function addInstance(state: State, service: Service, record: InstanceRecord): Instance {
  const instance: Instance = {
    record,
    service,
    app: withImageCheck(service.versions.get(record.runVersion)!.app, record.image),
    phase: record.launch === undefined ? "waiting" : "unconfirmed",
    status: undefined,
    addresses: [],
    isHealthy: undefined,
    isCheckPassed: undefined,
    checkFailingSince: undefined,
    healthFailures: 0,
    needsRestart: false,
    hold: isHeld(service, record.index) ? "starting" : undefined,
    isPassing: false,
    hasPassed: false,
    isReady: false,
    published: { isListed: false, appearsUnreachable: false },
    readinessSince: state.now,
    wasReady: false,
    isAvailable: false,
    unreachableSince: undefined,
    silence: undefined,
    returnedAt: record.isReplaced === true ? state.now : 0,
    isLost: false,
    killAt: undefined,
  };
  const { digest, hosts = [] } = record.image ?? {};
  if (digest !== undefined) state.instances.imageHosts.add(service.record.owner.principal, digest, hosts);
  service.instances.set(record.taskId, instance);
  state.instances.byTaskId.set(record.taskId, instance);
  for (const key of secretKeysOf(instance)) state.instances.bySecret.add(key, instance);
  if (record.holderTaskId !== undefined) state.guests.instances.add(record.holderTaskId, instance);
  if (record.launch !== undefined) state.instances.byAgent.add(record.launch.agentId, instance);
  return instance;
}

/** The tracker kills its task if that is still alive, now or when its agent returns. */
export function forgetInstance(state: State, instance: Instance): void {
  const { service, record } = instance;
  forgetGuests(state, instance);
  // An unreachable task may have written to its volume without reporting its start.
  if (instance.phase === "unreachable") confirmVolume(state, instance);
  instance.phase = "ended";
  instance.isPassing = false;
  setReady(state, instance, false);
  publishListing(state, instance);
  publishPrimary(state, instance);
  service.instances.delete(record.taskId);
  instancesChanged(state, record.serviceId);
  state.instances.byTaskId.delete(record.taskId);
  for (const key of secretKeysOf(instance)) state.instances.bySecret.delete(key, instance);
  state.instances.unconfirmed.delete(instance);
  if (record.holderTaskId !== undefined) state.guests.instances.delete(record.holderTaskId, instance);
  state.deadlines.clear(`instance:${record.taskId}`);
  state.tracker.remove(record.taskId);
  state.dirty.add(service);
  if (record.launch === undefined) return;
  const oneOff = state.instances.oneOffs.get(record.taskId);
  if (oneOff !== undefined)
    endOneOff(state, oneOff, { taskId: record.taskId, hasRun: record.startedAt !== undefined, message: "its host was given up" });
  emitInstance(state, instance, "status");
  recordPastInstance(state, instance);
  retireIfUncreated(state, service, record.index);
  state.instances.byAgent.delete(record.launch.agentId, instance);
  state.delete(keys.instance(record.taskId));
  uncountLocations(state, service);
}

/** Takes the instance out of discovery, and kills it when clients have had time to notice. */
export function stopInstance(state: State, instance: Instance, stopReason: StopReason): void {
  if (instance.phase === "waiting") return forgetInstance(state, instance);
  const earlier = instance.record.stopReason === "lent" ? undefined : instance.record.stopReason;
  // A user's reason replaces any other, because it also gives up an unreachable instance.
  if (earlier === stopReason || earlier === "removed") return;
  stopGuests(state, instance);
  // No other instance becomes primary before this one has ended, so waiting for its clients would only prolong the outage.
  const handsOver = instance === instance.service.primary && stopReason !== "removed" && instance.service.record.indexes.length > 0;
  const mayBeInEarlierTable = (): boolean => state.features.some((feature) => feature.mayBeInEarlierTable?.(state, instance));
  const mayHaveClients = !handsOver && (instance.wasReady || instance.isPassing || instance.phase === "unconfirmed" || mayBeInEarlierTable());
  const needsDrain = mayHaveClients || (!handsOver && mayBeBackend(state, instance));
  const delayMs = mayHaveClients ? state.settings.deregistrationMs : needsDrain ? DRAIN_CHECK_MS : 0;
  if (earlier === undefined) instance.killAt = state.now + delayMs;
  if (stopReason === "updated") keepHomeForUpdate(state, instance);
  updateInstance(state, instance, { stopReason });
  state.dirty.add(instance.service);
  reviewInstance(state, instance);
  // The drain needs the revision that lacks the instance, and the review does not publish that for a silent host.
  publishListing(state, instance);
  if (earlier === undefined && needsDrain) instance.drain = newDrain(state, instance.record);
}

/** Call it before the holder's own change is stored, so that no takeover finds guests that have outlasted it. */
export function stopGuests(state: State, holder: Instance): void {
  for (const guest of guestInstancesOf(state, holder)) if (guest.record.stopReason === undefined) stopInstance(state, guest, "holder");
}

/** As for `stopGuests`. The tracker kills the guests that may still be running on a lost host, when that returns. */
function forgetGuests(state: State, holder: Instance): void {
  for (const guest of guestInstancesOf(state, holder)) {
    if (guest.record.launch !== undefined) recordHolderEnd(state, guest);
    forgetInstance(state, guest);
  }
}

/** Applies the changes that are due, and sets the deadline for the next one. */
export function reviewInstance(state: State, instance: Instance): void {
  let next = Infinity;
  const isDue = (at: number | undefined): boolean => {
    if (at !== undefined && at > state.now) next = Math.min(next, at);
    return at !== undefined && at <= state.now;
  };
  const { taskId, stopReason } = instance.record;
  instancesChanged(state, instance.record.serviceId);
  updateSilence(state, instance);
  const isSilent = instance.silence !== undefined;
  instance.needsRestart =
    stopReason === undefined && !isSilent && (hasFailedPrimaryCheck(instance) || isDue(secondaryCheckDeadline(state, instance)));
  if (instance.needsRestart) state.dirty.add(instance.service);
  const passesChecks = stopReason === undefined && isDue(readyAt(state, instance));
  setHold(state, instance, isHeld(instance.service, instance.record.index) ? (passesChecks ? "ready" : "starting") : undefined);
  instance.isPassing = passesChecks && instance.hold === undefined;
  instance.hasPassed ||= instance.isPassing;
  const canEndHold = instance.hold === undefined && instance.phase === "running" && !isSilent;
  if (canEndHold && isDue(instance.holdMessageAt)) next = Math.min(next, endHoldOnAgent(state, instance));
  setReady(state, instance, instance.isPassing && !isSilent);
  finishRefill(state, instance);
  // Whether a silent or failing instance is listed depends on the others, so `converge` publishes that.
  if (isSilent || hasRetriesLeft(instance)) state.dirty.add(instance.service);
  else publishListing(state, instance);
  publishPrimary(state, instance);
  setAvailable(state, instance, isDue(availableAt(instance)));
  if (isDue(instance.killAt) && (isDraining(state, instance) || hasDrainingGuests(state, instance))) instance.killAt = state.now + DRAIN_CHECK_MS;
  if (isDue(instance.killAt)) {
    instance.killAt = undefined;
    instance.killedAt = state.now;
    state.tracker.kill(taskId);
  }
  const { lostAt, expungeAt } = unreachableDeadlines(state, instance);
  const isLost = isDue(lostAt) || (instance.record.isReplaced === true && (isSilent || instance.phase === "unreachable"));
  // An ingress or a container may still reach a host that is silent for the masters.
  const awaitsDrain = instance.killAt !== undefined && (instance.service.wasRouted === true || mayBeBackend(state, instance));
  const holdsUpRemoval = isLost && stopReason === "removed" && instance.phase !== "unconfirmed" && !awaitsDrain;
  if (isLost && !instance.isLost && stopReason === undefined) recordLoss(state, instance);
  // An instance with volumes keeps its index until its status arrives, because no other instance could take its place.
  if (stopReason !== undefined && instance.failedDisk?.isTaskKilled === true && !isStateful(instance.app)) return forgetKilled(state, instance);
  if ((isDue(expungeAt) || holdsUpRemoval) && isDue(keptUntil(instance))) return forgetInstance(state, instance);
  if (isLost !== instance.isLost) {
    instance.isLost = isLost;
    if (!isLost) instance.returnedAt = state.now;
    uncountLocations(state, instance.service);
    state.dirty.add(instance.service);
  }
  if (next === Infinity) state.deadlines.clear(`instance:${taskId}`);
  else state.deadlines.set(`instance:${taskId}`, next);
}

function forgetKilled(state: State, instance: Instance): void {
  instance.status = { state: TaskState.TASK_KILLED, message: "Killed on a host with a failed disk" };
  forgetInstance(state, instance);
  // The replacement of a singleton has declined its offers.
  state.tracker.revive();
}

/** An instance with a failed disk is neither unlisted nor given up before its replacement is ready. */
export function reviewSurvivors(state: State, service: Service): void {
  const all = [...service.instances.values()];
  const affected = all.filter(({ failedDisk }) => failedDisk !== undefined);
  const unserved = new Set(affected.length === 0 || runsOnEveryHost(service) ? affected.map(({ record }) => record.index) : service.record.indexes);
  for (const instance of all) if (instance.isReady && !awaitsPort(instance)) unserved.delete(instance.record.index);
  for (const instance of affected) {
    const wasSuperseded = instance.isSuperseded === true;
    instance.isSuperseded = !unserved.has(instance.record.index);
    if (instance.isSuperseded !== wasSuperseded) reviewInstance(state, instance);
  }
  service.hasSurvivor = affected.some((instance) => survivesDisk(instance) && isListed(instance));
}

export function emitInstance(state: State, instance: Instance, change: InstanceChange): void {
  state.events.push({ type: "instance", change, owner: instance.service.record.owner, instance: instanceView(instance) });
}

/** Emits the events for a change in what discovery shows of the instance. */
export function publishListing(state: State, instance: Instance): void {
  const { published, phase } = instance;
  if (published.appearsUnreachable !== appearsUnreachable(instance)) {
    published.appearsUnreachable = !published.appearsUnreachable;
    if (phase === "staging" || phase === "running") emitInstance(state, instance, "silence");
  }
  // Such an instance is not listed, but may be in the routing table.
  const servesLocally = instance.isReady && instance.isCutOff === true;
  if (servesLocally !== (published.servesLocally ?? false)) backendsChanged(state, instance.service.record.id);
  published.servesLocally = servesLocally;
  if (isUnverified(state, instance) !== (published.isUnverified ?? false)) {
    published.isUnverified = published.isUnverified !== true;
    backendsChanged(state, instance.record.serviceId);
  }
  if (published.isListed === isListed(instance)) return;
  published.isListed = !published.isListed;
  instance.wasReady = true;
  backendsChanged(state, instance.record.serviceId);
  emitInstance(state, instance, "readiness");
}

function mayBeBackend(state: State, instance: Instance): boolean {
  return state.features.some((feature) => feature.mayBeBackend?.(state, instance));
}

function publishPrimary(state: State, instance: Instance): void {
  for (const changed of reviewPrimary(state, instance)) emitInstance(state, changed, "primary");
}

function recordLoss(state: State, instance: Instance): void {
  const { phase, record, service } = instance;
  // After a takeover, lost instances become lost again, but they have their replacements already.
  if (phase === "unconfirmed" || service.history.events.some(({ kind, taskId }) => kind === "move" && taskId === record.taskId)) return;
  const condition = instance.failedDisk?.condition ?? (phase === "unreachable" ? "is unreachable" : "is silent");
  recordInstanceEvent(state, instance, "move", `replaced, because ${record.launch?.host} ${condition}`);
}

function updateSilence(state: State, instance: Instance): void {
  const { launch } = instance.record;
  const failedDisk = failedDiskOf(state, instance);
  if (!sameContent(failedDisk, instance.failedDisk)) state.dirty.add(instance.service);
  noteDiskReport(state, instance, failedDisk);
  instance.failedDisk = failedDisk;
  instance.isSuperseded &&= failedDisk !== undefined;
  const isRegistered = launch !== undefined && instance.phase !== "unreachable";
  const silence = isRegistered ? (state.instances.silentHosts.get(launch.agentId) ?? (failedDisk && DISK_SILENCE)) : undefined;
  if (silence === instance.silence) return;
  instance.silence = silence;
  if (silence === undefined) instance.returnedAt = state.now;
  state.dirty.add(instance.service);
}

function setHold(state: State, instance: Instance, hold: Instance["hold"]): void {
  const isChanged = (instance.hold === undefined) !== (hold === undefined);
  instance.hold = hold;
  if (isChanged && instance.phase === "running") emitInstance(state, instance, "status");
}

/** Returns when to repeat the message, unless the agent has confirmed it by then. */
function endHoldOnAgent(state: State, instance: Instance): number {
  const { taskId, launch } = instance.record;
  state.calls.push({ type: "message", agentId: launch!.agentId, executorId: taskId, data: new TextEncoder().encode("accepted") });
  instance.holdMessageAt = state.now + HOLD_MESSAGE_RETRY_MS;
  return instance.holdMessageAt;
}

function setReady(state: State, instance: Instance, isReady: boolean): void {
  if (instance.isReady === isReady) return;
  const { service, record } = instance;
  instance.isReady = isReady;
  instance.readinessSince = state.now;
  service.readyCount += isReady ? 1 : -1;
  if (isReady) service.healthRestarts.delete(record.index);
  state.dirty.add(service);
}

function setAvailable(state: State, instance: Instance, isAvailable: boolean): void {
  const { service, record } = instance;
  if (instance.isAvailable !== isAvailable) state.dirty.add(service);
  instance.isAvailable = isAvailable;
  if (isAvailable && record.runVersion === currentVersion(service).runVersion) noteWorkingVersion(state, service);
}

function readyAt(state: State, instance: Instance): number | undefined {
  const { healthChecks, readinessChecks } = instance.app;
  if (instance.phase !== "running" || instance.status?.state !== TaskState.TASK_RUNNING) return undefined;
  // The cluster clock stands still without a leader, which must not make a ready instance wait again.
  const startedAt = Math.min(instance.record.startedAt!, startOf(state, instance.record));
  if (healthChecks.length + readinessChecks.length === 0) return startedAt + state.settings.startupMs;
  const isPassing = (healthChecks.length === 0 || healthOf(instance) === true) && (readinessChecks.length === 0 || instance.isCheckPassed === true);
  return isPassing ? state.now : undefined;
}

/** The start of a running instance by the cluster clock, if that is known. */
function startOf({ clockOffset }: State, { startedAt, startStamp }: InstanceRecord): number {
  return readStamp(clockOffset, startStamp, startedAt) ?? startedAt!;
}

function hasFailedPrimaryCheck({ app, phase, healthFailures }: Instance): boolean {
  return phase === "running" && healthFailures >= (healthChecksOf(app).primary?.maxConsecutiveFailures || Infinity);
}

/** The agent reports only changes of a `check`, so consecutive failures are counted by their intervals. */
function secondaryCheckDeadline(state: State, { app, phase, record, isCheckPassed, checkFailingSince, returnedAt }: Instance): number | undefined {
  const { secondary } = healthChecksOf(app);
  if (secondary === undefined || secondary.maxConsecutiveFailures === 0 || phase !== "running" || isCheckPassed === true) return undefined;
  const { intervalSeconds, maxConsecutiveFailures, delaySeconds, gracePeriodSeconds } = secondary;
  const since = checkFailingSince ?? startOf(state, record) + Math.max(delaySeconds, gracePeriodSeconds) * 1_000;
  return Math.max(since, returnedAt) + maxConsecutiveFailures * intervalSeconds * 1_000;
}

function unreachableDeadlines(state: State, instance: Instance): { lostAt?: number; expungeAt?: number } {
  const { app, service, record, unreachableSince } = instance;
  if (unreachableSince === undefined) return {};
  if (runsOnEveryHost(service) && record.stopReason !== "removed" && record.stopReason !== "requested") {
    return { lostAt: unreachableSince, expungeAt: unreachableSince + HOST_RETURN_MS };
  }
  // A guest can be replaced only beside its holder, so it stays for as long as that does.
  if (record.holderTaskId !== undefined && record.stopReason !== "removed") return {};
  // Its successor would use the same directory as soon as the host returns.
  const isAtHome = waitsForHome(service) && (homeOf(service, record.index) ?? record.launch)?.agentId === record.launch?.agentId;
  if (isAtHome && !isStateful(app) && record.stopReason !== "removed") return {};
  // No other instance takes its place, or the user has asked for that.
  const holdsVolume = isStateful(app) && (service.volumes.get(record.index)?.agentId === record.launch?.agentId || isReplacedWriter(state, instance));
  const isUnwanted = record.stopReason === "removed" || (!holdsVolume && (record.stopReason === "scaled" || record.stopReason === "requested"));
  if (isUnwanted) return { expungeAt: unreachableSince };
  const strategy = isStateful(app) ? "disabled" : currentVersion(service).app.unreachableStrategy;
  if (strategy === "disabled") return {};
  return { lostAt: unreachableSince + strategy.inactiveAfterSeconds * 1_000, expungeAt: unreachableSince + strategy.expungeAfterSeconds * 1_000 };
}
