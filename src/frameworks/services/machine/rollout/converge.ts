/** Brings the instances of one service one step closer to its definition. */
import { isStateful } from "../../definitions/app.ts";
import { deleteService } from "../changes/catalog.ts";
import { convergeHosts } from "../every-host/converge.ts";
import { reviewCoverage } from "../every-host/selection.ts";
import { restartUnhealthy } from "../instances/health-restarts.ts";
import type { Instance } from "../instances/instance-state.ts";
import { publishListing, stopInstance } from "../instances/instances.ts";
import { launchInstance } from "../instances/launches.ts";
import { isInRollout, isOutOfContact, lifecycleOf } from "../instances/lifecycle.ts";
import { dropOneOffs } from "../instances/one-offs.ts";
import { replaceOrphans } from "../instances/orphans.ts";
import { queueReplacements, silentInstances } from "../instances/replacements.ts";
import { resolveSurplus } from "../instances/surplus.ts";
import { backoffKey, currentVersion, isDeploying, isRemoving, runsOnEveryHost, type Service, type State, updateService } from "../state.ts";
import { recordEvent } from "../views/history.ts";
import { stageOf } from "../volumes/lifecycle.ts";
import { unplacedPeers } from "../volumes/peers.ts";
import { transferVolumes } from "../volumes/removals.ts";
import { awaitDependencies, leaveDeployment, wakeDependentsAfterStart } from "./deployments.ts";
import { advanceStep, giveUpStep } from "./release-steps.ts";
import { rollBackIfAsked, watchProgress } from "./rollout-deadline.ts";
import { followDependencies } from "./rollout-failures.ts";
import { fallbackIndexesOf, isHalted } from "./rollout-rules.ts";
import { isStopped, needsStep } from "./rollout-view.ts";
import { type Member, type Plan, planRollout } from "./rollout.ts";

type InstanceMember = Member & { readonly instance: Instance };

/** Keeps one step short. The rest follows in the next steps. */
const LAUNCHES_PER_STEP = 100;

export function converge(state: State, service: Service): void {
  const silent = silentInstances(service);
  for (const instance of silent) publishListing(state, instance);
  queueReplacements(state, service, silent);
  replaceOrphans(state, service);
  reviewCoverage(state, service);
  if (isRemoving(service)) return remove(state, service);
  // After a takeover, nothing is decided on partial knowledge. The master answers a reconciliation immediately.
  if (service.instances.values().some(({ phase }) => phase === "unconfirmed")) return;
  restartUnhealthy(state, service);
  advanceRollout(state, service);
  if (rollBackIfAsked(state, service)) return;
  const isBlocked = service.record.deployment?.phase === "blocked";
  if (isStopped(service)) withdrawFailedVersion(state, service);
  const isFinished = runsOnEveryHost(service) ? convergeHosts(state, service) : convergeIndexes(state, service, isBlocked);
  if (isDeploying(service) && !isBlocked && isFinished) {
    leaveDeployment(state, service, "succeeded");
    updateService(state, service, {});
    recordEvent(state, service, { kind: "rollout", message: "the rollout has finished" });
  }
}

/** For a service with a fixed number of instances. Returns whether its deployment has nothing left to do. */
function convergeIndexes(state: State, service: Service, isBlocked: boolean): boolean {
  const { app, runVersion } = currentVersion(service);
  resolveSurplus(state, service, isBlocked || isHalted(service) || isStopped(service));
  const { stops, launches } = planOf(service, isBlocked);
  for (const [{ instance }, reason] of stops) stopInstance(state, instance, reason);
  let [wakeAt, launched] = [Infinity, 0];
  const lastNewIndex = app.startOrder === "SEQUENTIAL" ? firstUnreadyIndex(service) : Infinity;
  const unplaced = launches.length === 0 ? new Set<number>() : unplacedPeers(service, app);
  for (const launch of launches) {
    const step = nextStep(service, launch.index, launch.runVersion === runVersion ? unplaced : new Set(), lastNewIndex);
    if (step === "wait") continue;
    const until = service.backoffs.get(backoffKey(launch.index, launch.runVersion))?.until ?? 0;
    if (until > state.now) wakeAt = Math.min(wakeAt, until);
    else if (++launched > LAUNCHES_PER_STEP) state.dirty.add(service);
    else launchInstance(state, service, launch.index, launch.runVersion, step === "reserve");
  }
  if (wakeAt !== Infinity) state.deadlines.setEarlier(`service:${app.id}`, wakeAt);
  return isDeploying(service) && hasConverged(service);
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
  watchProgress(state, service);
  wakeDependentsAfterStart(state, service);
}

/** Frees the indexes that the version which worked last may take again. */
function withdrawFailedVersion(state: State, service: Service): void {
  const { runVersion } = currentVersion(service);
  const indexes = fallbackIndexesOf(service);
  for (const instance of service.instances.values()) {
    const { record } = instance;
    if (record.runVersion === runVersion && record.stopReason === undefined && indexes.has(record.index)) stopInstance(state, instance, "updated");
  }
}

/** Instances that name each other in their templates first reserve their volumes and ports, and start when all of them have done so. */
function nextStep({ volumes }: Service, index: number, unplaced: ReadonlySet<number>, lastNewIndex: number): "wait" | "reserve" | "launch" {
  const volume = volumes.get(index);
  const isNamed = unplaced.has(index);
  // An index that has run on its volumes never waits for its turn: after an outage, its peers may need it in order to become ready.
  const isDue = index <= lastNewIndex || (volume !== undefined && stageOf(volume) === "active");
  if (isDue && unplaced.size === (isNamed ? 1 : 0)) return "launch";
  return isNamed && volume === undefined ? "reserve" : "wait";
}

function firstUnreadyIndex({ record, instances }: Service): number {
  const ready = new Set(instances.values().flatMap((instance) => (instance.isReady ? [instance.record.index] : [])));
  return Math.min(...record.indexes.filter((index) => !ready.has(index)));
}

function planOf(service: Service, isBlocked: boolean): Plan<InstanceMember> {
  const { app, runVersion } = currentVersion(service);
  const { indexes, proven } = service.record;
  const fallbackIndexes = fallbackIndexesOf(service);
  const isPaused = isBlocked || isHalted(service) || isStopped(service);
  const instances = [...service.instances.values()].filter(isInRollout);
  const isProven = ({ record }: Instance): number => Number(record.runVersion === proven[0]);
  if (isPaused) instances.sort((a, b) => isProven(b) - isProven(a));
  const { stops, launches } = planRollout({
    indexes,
    members: instances.map((instance) => memberOf(instance, runVersion, isPaused)),
    target: runVersion,
    fallback: isPaused || proven[0] === runVersion ? undefined : proven[0],
    strategy: app.upgradeStrategy,
    isStateful: isStateful(app) || service.volumes.size > 0,
    mayFallBack: (index) => fallbackIndexes.has(index),
  });
  if (!isPaused) return { stops, launches };
  // The new version must not start before its dependencies and its release step.
  const allowed = launches.filter(({ index }) => !isBlocked || fallbackIndexes.has(index));
  const defersScaling = isBlocked && service.record.deployment!.defersScaling === true;
  return {
    stops: stops.filter(([, reason]) => reason !== "scaled" || !defersScaling),
    launches: allowed.map(({ index }) => ({ index, runVersion: fallbackIndexes.has(index) ? proven[0]! : runVersion })),
  };
}

/** While a rollout is paused, every instance passes for the target, so that none is replaced because of its version. */
function memberOf(instance: Instance, target: string, isPaused: boolean): InstanceMember {
  const { index } = instance.record;
  const lifecycle = lifecycleOf(instance);
  const isDisplaced = lifecycle === "leaving";
  const runVersion = isPaused ? target : instance.record.runVersion;
  return {
    instance,
    index,
    runVersion,
    isLaunched: lifecycle !== "waiting",
    isReady: isDisplaced ? instance.isReady : instance.isAvailable,
    mayRecover: !isDisplaced && instance.phase === "running" && (instance.wasReady || instance.service.record.proven.includes(runVersion)),
    isOutOfContact: isOutOfContact(instance),
    isStopping: lifecycle === "stopping",
    isDisplaced,
  };
}

/** Each index has an available instance of the current version, and no instance of another version or index is left. */
function hasConverged(service: Service): boolean {
  const { runVersion } = currentVersion(service);
  const missing = new Set(service.record.indexes);
  for (const { record, isAvailable, isLost } of service.instances.values()) {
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
  transferVolumes(state, service);
  if (service.instances.size > 0) return;
  leaveDeployment(state, service, "succeeded");
  deleteService(state, service);
}
