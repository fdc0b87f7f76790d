/** Brings the instances of one service one step closer to its definition. */
import { confirmReleasedSecrets } from "../secrets/released-secrets.ts";
import { isStateful } from "../../definitions/app.ts";
import { deleteService } from "../changes/catalog.ts";
import { wakeHolderForImages } from "../volumes/copies/copy-images.ts";
import { reviewSets } from "../volumes/review-sets.ts";
import { awaitsLists } from "../volumes/inventory/empty-volumes.ts";
import { isLaunchHeld, isUndecided } from "../volumes/inventory/stage.ts";
import { convergeHosts } from "../every-host/converge.ts";
import { reviewCoverage } from "../every-host/selection.ts";
import { awaitsData, isRestoring } from "../feature.ts";
import { awaitsOrphan } from "../volumes/guests/guest-orphans.ts";
import { awaitsHolderData } from "../volumes/guests/guest-views.ts";
import { holderOf, runningHolder, stopsFirst } from "../volumes/guests/holders.ts";
import { wakeGuests } from "../volumes/guests/wake-guests.ts";
import { dropEnded, endedAtCurrent, reviewEnded, staysEnded } from "../instances/ended.ts";
import { endUpdatesAtHomes } from "../instances/home-records.ts";
import { restartUnhealthy } from "../instances/health-restarts.ts";
import type { Instance } from "../instances/instance-state.ts";
import { isBehindCut, reviewCutOff } from "../instances/cut-off.ts";
import { publishListing, reviewSurvivors, stopInstance } from "../instances/instances.ts";
import { launchInstance } from "../tasks/launches.ts";
import { isInRollout, isOutOfContact, lifecycleOf } from "../instances/lifecycle.ts";
import { awaitsPort } from "../instances/listing.ts";
import { dropOneOffs, reviewOneOffs } from "../tasks/one-offs.ts";
import { replaceOrphans } from "../tasks/orphan-replacement.ts";
import { queueReplacements, silentInstances } from "../instances/replacements.ts";
import { stopOnFailedDisks } from "../placement/singletons.ts";
import { resolveSurplus } from "../instances/surplus.ts";
import { reviewMove } from "../placement/moves.ts";
import type { EndedRecord } from "../records.ts";
import { isSettling } from "../tasks/restores.ts";
import { backoffKey, currentVersion, isDeploying, isRemoving, runsOnEveryHost, type Service, type State, updateService } from "../state.ts";
import { recordEvent } from "../history/history.ts";
import { stageOf } from "../rules/lifecycle.ts";
import { indexesAwaitingOwner } from "../volumes/losses.ts";
import { awaitsLookup } from "../volumes/orphan-volumes.ts";
import { unplacedPeers } from "../volumes/peers.ts";
import { transferVolumes } from "../volumes/removals.ts";
import { awaitDependencies, leaveDeployment, wakeDependentsAfterStart } from "../rollout/deployments.ts";
import { advanceStep, giveUpStep } from "../rollout/release-steps.ts";
import { CRASH_LOOP_FAILURES, rollBackIfAsked, watchProgress } from "./rollout-deadline.ts";
import { followDependencies } from "../rollout/rollout-failures.ts";
import { canaryIndexesOf, hasCanary, runsBeside } from "../rules/canary.ts";
import { fallbackIndexesOf, isHalted, modeOf } from "../rules/rollout-rules.ts";
import { isStopped, needsStep } from "../rules/rollout-view.ts";
import { capacityOf, type Member, type Mode, type Plan, planBeside, planRollout } from "../rules/rollout.ts";
import { awaitsRoom, awaitsWriters, isUpdateHeld, replacesInPlace, reviewHomes, successorOf } from "./home-waits.ts";
import { indexesWithoutReachableHost, reviewLastChoices, unreachableSuccessors } from "./cut-off-hosts.ts";

type InstanceMember = Member & ({ readonly instance: Instance } | { readonly ended: EndedRecord });

/** Keeps one step short. The rest follows in the next steps. */
const LAUNCHES_PER_STEP = 100;
const RECHECK_MS = 2_000;

/** Each phase acts on the state that the earlier ones leave, so their order matters. */
export function converge(state: State, service: Service): void {
  reviewExistingInstances(state, service);
  if (isRemoving(service)) return remove(state, service);
  // After a takeover, nothing is decided on partial knowledge. The master answers a reconciliation immediately.
  if (service.instances.values().some(({ phase }) => phase === "unconfirmed")) return;

  reviewDataAndHealth(state, service);

  // This can unblock the rollout or fail it, so it comes before the rollback and the plan.
  advanceRollout(state, service);
  // A rollback is a new change, after which the service converges again.
  if (rollBackIfAsked(state, service)) return;
  wakeHolderForImages(state, service);

  const isFinished = stopAndLaunch(state, service);
  if (isFinished && isDeploying(service)) finishRollout(state, service);
}

/** Updates discovery, replacements and moves. It also runs while the service is being removed, or has unconfirmed instances. */
function reviewExistingInstances(state: State, service: Service): void {
  reviewSurvivors(state, service);
  stopOnFailedDisks(state, service);
  reviewCutOff(state, service);
  const silent = silentInstances(service);
  // Whether an instance is listed depends on `hasListener`.
  service.hasListener = service.instances.values().some((instance) => instance.isReady && !awaitsPort(instance));
  for (const instance of service.instances.values()) publishListing(state, instance);
  queueReplacements(state, service, silent);
  replaceOrphans(state, service);
  reviewCoverage(state, service);
  reviewEnded(state, service);
  reviewMove(state, service);
  endUpdatesAtHomes(state, service);
}

/** Copies, features and health checks can stop instances or delay launches, so they act before the plan is made. */
function reviewDataAndHealth(state: State, service: Service): void {
  reviewSets(state, service);
  reviewHomes(state, service);
  reviewLastChoices(state, service);
  for (const feature of state.features) feature.review?.(state, service);
  reviewOneOffs(state, service);
  wakeGuests(state, service);
  restartUnhealthy(state, service, (index) => !isUndecided(state, service, index));
}

/** Plans which instances to stop and to launch, and does so. Returns whether the deployment has nothing left to do. */
function stopAndLaunch(state: State, service: Service): boolean {
  const mode = modeOf(service);
  if (isStopped(service)) withdrawFailedVersion(state, service);
  const isFinished = runsOnEveryHost(service) ? convergeHosts(state, service) : convergeIndexes(state, service, mode);
  return isFinished && mode !== "blocked";
}

function finishRollout(state: State, service: Service): void {
  leaveDeployment(state, service, "succeeded");
  confirmReleasedSecrets(state, service);
  // `leaveDeployment` changes the record only in memory. This stores it.
  updateService(state, service, {});
  recordEvent(state, service, { kind: "rollout", message: "the rollout has finished" });
}

/** For a service with a fixed number of instances. Returns whether its deployment has nothing left to do. */
function convergeIndexes(state: State, service: Service, mode: Mode): boolean {
  const { app, runVersion } = currentVersion(service);
  resolveSurplus(state, service, mode !== "rolling");
  const { stops, launches } = planOf(state, service, mode);
  const canaryIndexes = hasCanary(service) ? canaryIndexesOf(service) : undefined;
  for (const [member, reason] of keepingReachable(state, service, mode, stops)) {
    if (reason === "updated" && isUndecided(state, service, member.index)) continue;
    if (reason === "updated" && member.isLaunched && isUpdateHeld(state, service, member.index)) continue;
    if ("ended" in member) dropEnded(state, service, member.ended);
    else if (reason !== "updated" || canaryIndexes?.has(member.index) === false || !awaitsRoom(state, member.instance))
      stopInstance(state, member.instance, reason);
    else if (successorOf(member.instance) === undefined) launches.push({ index: member.index, runVersion });
  }
  let [wakeAt, launched] = [Infinity, 0];
  const lastNewIndex = app.startOrder === "SEQUENTIAL" ? firstUnreadyIndex(service) : Infinity;
  const unplaced = launches.length === 0 ? new Set<number>() : unplacedPeers(service, app);
  const mayHaveEarlierData = (): boolean => awaitsLookup(state, service) || (isStateful(app) && awaitsLists(state, service));
  const mayChooseHost = launches.length > 0 && !mayHaveEarlierData() && !awaitsWriters(state, service);
  for (const launch of launches) {
    if (!mayChooseHost && !service.volumes.has(launch.index)) continue;
    const step = nextStep(state, service, launch.index, launch.runVersion === runVersion ? unplaced : new Set(), lastNewIndex);
    if (step === "wait" || isLaunchHeld(state, service, launch.index)) continue;
    if (awaitsHolder(state, service, launch.runVersion) || awaitsOrphan(state, service, launch.index, isSettling(state))) continue;
    const until = service.backoffs.get(backoffKey(launch.index, launch.runVersion))?.until ?? 0;
    if (until > state.now) wakeAt = Math.min(wakeAt, until);
    else if (++launched > LAUNCHES_PER_STEP) state.dirty.add(service);
    else launchInstance(state, service, launch.index, launch.runVersion, step === "reserve");
  }
  if (wakeAt !== Infinity) state.deadlines.setEarlier(`service:${app.id}`, wakeAt);
  return isDeploying(service) && hasConverged(service);
}

/** Leaves out the stops of reachable instances in exchange for those on hosts that are cut off (29.4). */
function keepingReachable(state: State, service: Service, mode: Mode, stops: Plan<InstanceMember>["stops"]): Plan<InstanceMember>["stops"] {
  service.keptReachable = [];
  if (stops.length === 0) return stops;
  const uncounted = unreachableSuccessors(state, service);
  const strictStops = uncounted.size === 0 ? stops : planOf(state, service, mode, uncounted).stops;
  const stoppedAnyway = new Set(strictStops.flatMap(([member]) => ("instance" in member ? [member.instance] : [])));
  const hostless = indexesWithoutReachableHost(state, service);
  const isKept = ([member, reason]: (typeof stops)[number]): boolean => {
    if (!("instance" in member) || (reason !== "updated" && reason !== "drained")) return false;
    const { instance } = member;
    return instance.isReady && !isBehindCut(state, instance) && (!stoppedAnyway.has(instance) || hostless.has(member.index));
  };
  const { kept = [], allowed = [] } = Object.groupBy(stops, (stop) => (isKept(stop) ? "kept" : "allowed"));
  service.keptReachable = kept.map(([{ index }]) => index);
  // A change of the links or of the agents wakes only the services that run there.
  if (kept.length > 0) state.deadlines.setEarlier(`service:${service.record.id}`, state.now + RECHECK_MS);
  return allowed;
}

/** A rollout waits for its dependencies, then for its release step, and then replaces instances. The last two have a deadline. */
function advanceRollout(state: State, service: Service): void {
  followDependencies(state, service);
  if (!isDeploying(service) || isStopped(service) || awaitDependencies(state, service)) {
    service.progress = undefined;
    return;
  }
  const part = service.record.deployment!;
  if (needsStep(service)) advanceStep(state, service);
  else if (part.phase === "blocked") updateService(state, service, { deployment: { ...part, phase: "rolling" } });
  // Another version cannot help an instance that waits for its owner, a restore, a command or the inventory, so no deadline runs meanwhile.
  const isLent = service.instances.values().some(({ record }) => record.stopReason === "lent");
  const lacksData = !needsStep(service) && (indexesAwaitingOwner(service).length > 0 || isRestoring(state, service) || isLent);
  const awaitsInventory = !needsStep(service) && service.record.indexes.some((index) => isUndecided(state, service, index));
  if (lacksData || awaitsInventory || awaitsHolderData(state, service)) service.progress = undefined;
  else watchProgress(state, service);
  wakeDependentsAfterStart(state, service);
}

/** Frees the indexes that the version which worked last may take again. */
function withdrawFailedVersion(state: State, service: Service): void {
  const { runVersion } = currentVersion(service);
  const indexes = fallbackIndexesOf(service);
  for (const instance of service.instances.values()) {
    const { record } = instance;
    if (isUndecided(state, service, record.index)) continue;
    if (record.runVersion === runVersion && record.stopReason === undefined && indexes.has(record.index)) stopInstance(state, instance, "updated");
  }
}

/** Instances that name each other in their templates first reserve their volumes and ports, and start when all of them have done so. */
function nextStep(state: State, service: Service, index: number, unplaced: ReadonlySet<number>, lastNewIndex: number): "wait" | "reserve" | "launch" {
  const volume = service.volumes.get(index);
  if (awaitsData(state, service, index)) return volume === undefined ? "reserve" : "wait";
  if (volume !== undefined && stageOf(volume) === "importing") return "wait";
  const isNamed = unplaced.has(index);
  // An index that has run on its volumes never waits for its turn: after an outage, its peers may need it in order to become ready.
  const isDue = index <= lastNewIndex || (volume !== undefined && stageOf(volume) === "active");
  if (isDue && unplaced.size === (isNamed ? 1 : 0)) return "launch";
  return isNamed && volume === undefined ? "reserve" : "wait";
}

function awaitsHolder(state: State, { versions, record }: Service, runVersion: string): boolean {
  const { app } = versions.get(runVersion)!;
  return app.volumesFrom !== undefined && runningHolder(state, app, record.owner.principal) === undefined;
}

/** The change that ended the sharing may have removed the holder too. */
function hasLostHolder(state: State, { versions, record }: Service, runVersion: string | undefined): boolean {
  const app = versions.get(runVersion ?? "")?.app;
  return app?.volumesFrom !== undefined && holderOf(state, app, record.owner.principal) === undefined;
}

function readyIndexesOf({ instances }: Service): Set<number> {
  return new Set(instances.values().flatMap((instance) => (instance.isReady ? [instance.record.index] : [])));
}

function firstUnreadyIndex(service: Service, ready: ReadonlySet<number> = readyIndexesOf(service)): number {
  return Math.min(...service.record.indexes.filter((index) => !ready.has(index) && !staysEnded(service, index)));
}

/** The index in which the earlier version keeps crashing while new indexes wait for it. The new version gets no turn elsewhere. */
function indexBlockingSequence(service: Service, fallbackIndexes: ReadonlySet<number>): number | undefined {
  const { app } = currentVersion(service);
  if (app.startOrder !== "SEQUENTIAL") return undefined;
  const { record, volumes, backoffs } = service;
  const ready = readyIndexesOf(service);
  const first = firstUnreadyIndex(service, ready);
  if ((backoffs.get(backoffKey(first, record.proven[0] ?? ""))?.failures ?? 0) < CRASH_LOOP_FAILURES) return undefined;
  // An index that was scaled away keeps its volume, but starts nothing.
  const unready = new Set(record.indexes).difference(ready);
  const others = [...volumes].filter(([index, volume]) => index !== first && unready.has(index) && stageOf(volume) === "active");
  // The earlier version takes as many indexes as ready instances are missing, beginning with the first.
  const missing = capacityOf(record.indexes.length, app.upgradeStrategy, true).minReady - ready.size;
  const hasTurn = others.length >= missing || others.some(([index]) => !fallbackIndexes.has(index));
  return hasTurn ? undefined : first;
}

/** The instances in `uncounted` are taken to be not ready. */
function planOf(state: State, service: Service, mode: Mode, uncounted?: ReadonlySet<Instance>): Plan<InstanceMember> {
  const { app, runVersion } = currentVersion(service);
  const { indexes, proven, deployment } = service.record;
  const fallbackIndexes = fallbackIndexesOf(service);
  const blocked = mode === "rolling" ? indexBlockingSequence(service, fallbackIndexes) : undefined;
  const instances = [...service.instances.values()].filter(isInRollout);
  // The planner keeps the first of two duplicates, so the reachable one comes first.
  instances.sort((a, b) => Number(isBehindCut(state, a)) - Number(isBehindCut(state, b)));
  const counted = (instance: Instance): InstanceMember => ({ ...memberOf(instance), ...(uncounted?.has(instance) === true && { isReady: false }) });
  const isProven = ({ record }: Instance): number => Number(record.runVersion === proven[0]);
  if (mode !== "rolling") instances.sort((a, b) => isProven(b) - isProven(a));
  const canary = hasCanary(service) ? { indexes: canaryIndexesOf(service), proven } : undefined;
  const plan = canary !== undefined && mode === "rolling" && runsBeside(service) ? planBeside : planRollout;
  return plan({
    mode,
    defersScaling: mode === "blocked" && deployment!.defersScaling === true,
    indexes,
    members: [...service.ended.values().map(endedMember), ...instances.map(counted)],
    target: runVersion,
    fallback: proven[0] === runVersion || hasLostHolder(state, service, proven[0]) ? undefined : proven[0],
    strategy: app.upgradeStrategy,
    isStateful: isStateful(app) || service.volumes.size > 0 || stopsFirst(app) || replacesInPlace(service),
    mayFallBack: (index) => fallbackIndexes.has(index) && index !== blocked,
    canary,
  });
}

function memberOf(instance: Instance): InstanceMember {
  const { index, runVersion } = instance.record;
  const lifecycle = lifecycleOf(instance);
  const isDisplaced = lifecycle === "leaving";
  return {
    instance,
    index,
    runVersion,
    isLaunched: lifecycle !== "waiting",
    // `reviewMove` decides when the new instance of a move counts.
    isReady: isDisplaced ? instance.isReady : instance.isAvailable && instance !== instance.service.move?.to,
    mayRecover: instance.phase === "running" && (instance.wasReady || instance.service.record.proven.includes(runVersion)),
    isOutOfContact: isOutOfContact(instance),
    isStopping: instance.record.stopReason !== undefined,
    isDisplaced,
    isPrimary: instance === instance.service.primary,
  };
}

function endedMember(ended: EndedRecord): InstanceMember {
  const { index, runVersion } = ended;
  return {
    ended,
    index,
    runVersion,
    isLaunched: true,
    isReady: true,
    mayRecover: false,
    isOutOfContact: false,
    isStopping: false,
    isDisplaced: false,
  };
}

/** Each index has an available instance of the current version, and no instance of another version or index is left. */
function hasConverged(service: Service): boolean {
  const { runVersion } = currentVersion(service);
  const missing = new Set(service.record.indexes);
  if (missing.size > 0 && hasCanary(service) && !isHalted(service)) return false;
  for (const { index } of isHalted(service) ? service.ended.values() : endedAtCurrent(service)) missing.delete(index);
  for (const { record, isAvailable, isLost } of service.instances.values()) {
    if (record.stopReason === "lent") continue;
    const isOutdated = record.runVersion !== runVersion && !isHalted(service);
    if (!isLost && (isOutdated || record.stopReason !== undefined)) return false;
    if (isAvailable) missing.delete(record.index);
  }
  return missing.size === 0;
}

function remove(state: State, service: Service): void {
  for (const instance of service.instances.values()) stopInstance(state, instance, "removed");
  giveUpStep(state, service, "its service was removed");
  dropOneOffs(state, service);
  for (const feature of state.features) feature.serviceRemoving?.(state, service);
  transferVolumes(state, service);
  if (service.instances.size > 0) return;
  leaveDeployment(state, service, "succeeded");
  confirmReleasedSecrets(state, service);
  deleteService(state, service);
}
