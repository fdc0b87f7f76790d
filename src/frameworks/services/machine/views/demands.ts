/** Describes instances to a trial placement, which explains why they wait or would wait. */
import { scalarResource } from "../../../../sdk/index.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { forTrial } from "../../../common/placement/rule.ts";
import type { Steps } from "../../../common/steps.ts";
import { scalarsOf } from "../../../common/task-parts.ts";
import type { Demand } from "../../../common/waiting/demand.ts";
import type { Needs, Outcome, Shortfall, Trial } from "../../../common/waiting/trial.ts";
import { type App, isStateful, persistentVolumes, roleOf } from "../../definitions/app.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import { stepAppOf } from "../../launch/release-step.ts";
import type { ServiceChange } from "../../views.ts";
import { holderOf, sharedVolumeOf, stopsFirst } from "../volumes/guests/holders.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { HomeRecord, VolumeRecord } from "../records.ts";
import { capacityOf } from "../rules/rollout.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { headroomOf } from "../volumes/volume-resources.ts";
import { addLocation, countSpreads, locationOf } from "../placement/placement.ts";
import { rulesOf, volumeRules } from "../placement/rules.ts";
import { hasHome, homeOf, wouldWait } from "../rules/homes.ts";
import { requiredHome } from "../tasks/required-homes.ts";
import { describeHomeWait, fullHomeAdvice } from "./home-views.ts";
import { tryingLastChoice } from "../../../common/placement/last-choice.ts";
import { isBehindCut, isMissing } from "../instances/cut-off.ts";
import { FULL_HOME_MS, mayLeave } from "../tasks/full-homes.ts";

const LEAVES_SOON = `Otherwise it starts elsewhere without those files, once that host has lacked room for ${FULL_HOME_MS / 1_000} s.`;

export interface Finding<Result extends Outcome = Outcome> {
  readonly outcome: Result;
  /** Set if the instance must run where its volume is. */
  readonly volumeHost?: string | undefined;
  /** Set if it must run where its host paths are. */
  readonly home?: { readonly message: string; readonly remedy: string } | undefined;
  /** The instance needs room beside the one that it replaces. */
  readonly overlaps: boolean;
}

interface Subject {
  readonly app: App;
  readonly principal: string;
  /** Undefined if it does not exist yet. */
  readonly service: Service | undefined;
  /** Undefined for a version that does not exist yet. */
  readonly runVersion: string | undefined;
  /** How many instances the service should have. Default: as many as `app` names. */
  readonly wanted?: number;
  /** The instances on these agents do not count for constraints. */
  readonly drained?: ReadonlySet<string>;
}

/** Tries to place the waiting instances with these indexes. Returns undefined if they no longer wait. */
export function* tryWaiting(state: State, trial: Trial, id: string, indexes: readonly number[]): Steps<Finding | undefined> {
  const service = state.services.get(id);
  const wanted = new Set(indexes);
  const instances = [...(service?.instances.values() ?? [])].filter(({ record }) => wanted.has(record.index));
  const waiting = instances.filter(({ phase }) => phase === "waiting");
  if (service === undefined || waiting.length === 0) return undefined;
  const { app, record, pinnedTo, homeWait } = waiting[0]!;
  // The reason of a pinned instance already names its host.
  if (pinnedTo !== undefined) return { outcome: "unknown", overlaps: false };
  if (homeWait !== undefined && homeWait.isOverdue !== true) return yield* tryHome(state, trial, app, homeWait.home, 0);
  const volume = service.volumes.get(record.index);
  const demand = demandOf(state, subjectOf(service, app, record.runVersion), volume);
  const volumeHost = (volume ?? holderVolume(state, app, service.record.owner.principal))?.host;
  const overlaps = instances.some((each) => each.isReady && each.record.runVersion !== record.runVersion);
  return { outcome: yield* trial.place(isMissing(state, waiting[0]!) ? tryingLastChoice(demand) : demand, waiting.length), volumeHost, overlaps };
}

function* tryHome(state: State, trial: Trial, app: App, home: HomeRecord, count: number): Steps<Finding> {
  const rules = rulesOf(state, { app, principal: home.owner, isPinned: true, purpose: "trial" });
  const outcome = yield* trial.place({ ...needsOf(app, undefined), ...forTrial(rules), agentId: home.agentId, onlyFrom: onlyRoleOf(app) }, count);
  const service = state.services.get(home.serviceId);
  const remedy = service !== undefined && mayLeave(state, service, home) ? LEAVES_SOON : fullHomeAdvice(state, home);
  return { outcome, home: { message: describeHomeWait(state, home), remedy }, overlaps: false };
}

export function tryStep(state: State, trial: Trial, app: App, principal: string): Steps<Outcome> {
  return trial.place(tryingLastChoice(demandOf(state, { app: stepAppOf(app), principal, service: undefined, runVersion: undefined })), 0);
}

/** Applies a change to the trial. Returns why its instances would wait, if they would. */
export function* tryChange(state: State, trial: Trial, change: ServiceChange, caller: string): Steps<Finding<Shortfall> | undefined> {
  const { id, action, after: app } = change;
  const service = state.services.get(id);
  const launched = [...(service?.instances.values() ?? [])].filter(({ record }) => record.launch !== undefined);
  if (app === undefined) return yield* release(trial, launched);
  const runVersion = service === undefined || action === "restart" ? undefined : currentVersion(service).runVersion;
  const subject = { app, principal: change.owner?.principal ?? caller, service, runVersion };
  const step = change.runsStep === true ? yield* tryStep(state, trial, app, subject.principal) : "fits";
  if (typeof step !== "string") return { outcome: step, overlaps: false };
  const old = launched.filter(({ record }) => record.runVersion !== runVersion);
  const replacesReachable = old.some((instance) => !isBehindCut(state, instance));
  const freeDemand = (): Demand => (replacesReachable ? demandOf(state, subject) : tryingLastChoice(demandOf(state, subject)));
  const overlap = mustOverlap(app, old) && !hasHome(service!) ? yield* trial.place(freeDemand(), 0) : "fits";
  yield* release(trial, old);

  const kept = new Set(launched.filter(({ record }) => record.runVersion === runVersion).map(({ record }) => record.index));
  const missing = Math.max(0, app.instances - kept.size);
  const volumes = [...(service?.volumes.values() ?? [])].filter(({ index }) => !kept.has(index)).slice(0, missing);
  for (const volume of volumes) {
    const outcome = yield* trial.place(demandOf(state, subject, volume), 1);
    if (typeof outcome !== "string") return { outcome: { ...outcome, placed: app.instances - 1 }, volumeHost: volume.host, overlaps: false };
  }
  const homes =
    service === undefined
      ? []
      : homesAfter(state, service, app)
          .filter(({ index }) => !kept.has(index))
          .slice(0, missing - volumes.length);
  let count = missing - volumes.length;
  for (const home of homes) {
    const { outcome, ...finding } = yield* tryHome(state, trial, app, home, 1);
    if (typeof outcome === "string") count -= 1;
    else if (wouldWait(app, home) || !mayLeave(state, service!, home)) return { ...finding, outcome: { ...outcome, placed: 0 } };
  }
  const outcome = count === 0 ? "fits" : yield* trial.place(freeDemand(), count);
  if (typeof outcome !== "string") return { outcome: { ...outcome, placed: app.instances - count + outcome.placed }, overlaps: false };
  return typeof overlap === "string" ? undefined : { outcome: overlap, overlaps: true };
}

/** Other constraints may send an instance elsewhere, unless it waits for its home. */
function homesAfter(state: State, service: Service, app: App): HomeRecord[] {
  const current = currentVersion(service);
  const homes = [...service.homes.keys()].flatMap(
    (index) => (homeOf(service, index, app) && requiredHome(state, service, index, current.runVersion)) ?? [],
  );
  return wouldWait(app, homes[0]) || sameContent(app.constraints, current.app.constraints) ? homes : [];
}

/** Places `needed` replacements for the instances on the drained agents. Those that are already starting have their room. */
export function* tryReplacements(state: State, trial: Trial, id: string, drained: ReadonlySet<string>, needed: number): Steps<Outcome> {
  const service = state.services.get(id);
  if (service === undefined) return "unknown";
  const live = [...service.instances.values()].filter(({ record }) => record.launch !== undefined && record.stopReason === undefined);
  const { leaving = [], staying = [] } = Object.groupBy(live, ({ record }) => (drained.has(record.launch!.agentId) ? "leaving" : "staying"));
  const moving = new Set(leaving.map(({ record }) => record.index));
  const count = needed - staying.filter(({ record, isReady }) => !isReady && moving.has(record.index)).length;
  if (count <= 0) return "fits";
  const demand = replacementDemand(state, service, drained);
  // The first replacement needs quota beside the old instances. The others can use the quota of instances that have moved.
  const first = yield* trial.place(demand, 1);
  if (first !== "fits") return first;
  yield* release(trial, leaving.slice(0, count));
  return count === 1 ? "fits" : yield* trial.place(demand, count - 1);
}

export function replacementDemand(state: State, service: Service, drained: ReadonlySet<string>): Demand {
  const { app, runVersion } = currentVersion(service);
  return demandOf(state, { ...subjectOf(service, app, runVersion), drained });
}

/** Places `count` further instances of a run version, for a service that would then have `wanted`. */
export function tryFurther(state: State, trial: Trial, service: Service, runVersion: string, count: number, wanted: number): Steps<Outcome> {
  const subject = { ...subjectOf(service, service.versions.get(runVersion)!.app, runVersion), wanted };
  return trial.place(tryingLastChoice(demandOf(state, subject)), count);
}

/** Tests whether an update could start, if the service had `count` instances. */
export function* tryUpdate(state: State, trial: Trial, service: Service, runVersion: string, count: number): Steps<Outcome> {
  const { app } = service.versions.get(runVersion)!;
  const { minReady } = capacityOf(count, currentVersion(service).app.upgradeStrategy, false);
  if (minReady < count || stopsFirst(app)) return "fits";
  return yield* trial.place(demandOf(state, { app, principal: service.record.owner.principal, service, runVersion: undefined, wanted: count }), 0);
}

function subjectOf(service: Service, app: App, runVersion: string): Subject {
  return { app, principal: service.record.owner.principal, service, runVersion, wanted: service.record.indexes.length };
}

function holderVolume(state: State, app: App, principal: string): VolumeRecord | undefined {
  const holder = holderOf(state, app, principal);
  return holder && sharedVolumeOf(holder);
}

/** Whether the rollout may stop no old instance before a new one is ready. */
function mustOverlap(app: App, old: readonly Instance[]): boolean {
  const { minReady } = capacityOf(app.instances, app.upgradeStrategy, isStateful(app));
  const isAllServing = old.every(({ isReady }) => isReady);
  return !isStateful(app) && !stopsFirst(app) && app.everyHost !== true && old.length > 0 && old.length <= minReady && isAllServing;
}

function* release(trial: Trial, instances: readonly Instance[]): Steps<undefined> {
  for (const { app, service, record } of instances) {
    trial.release(record.launch!.agentId, needsOf(app, service.volumes.get(record.index)));
    yield;
  }
  return undefined;
}

/** An instance with a volume needs only what exceeds its reservation. */
export function needsOf(app: App, volume: VolumeRecord | undefined): Needs {
  const role = roleOf(app);
  if (volume === undefined) {
    const disks = persistentVolumes(app).flatMap(({ persistent: { type, size } }) => (type === "root" ? [scalarResource("disk", size)] : []));
    return {
      role,
      priority: app.priority,
      scalars: [...scalarsOf(app), ...disks, ...scalarsOf({ disk: headroomOf([], app) })],
      ports: wantedHostPorts(app),
    };
  }
  const excess = scalarsOf(app).map(({ name = "", scalar }) => [name, scalar!.value! - (volume.amounts[name] ?? 0)]);
  const reserved = new Set([0, ...Object.values(volume.ports ?? {})]);
  return { role, scalars: scalarsOf(Object.fromEntries(excess)), ports: wantedHostPorts(app).filter((port) => !reserved.has(port)) };
}

function demandOf(state: State, subject: Subject, volume?: VolumeRecord): Demand {
  const { app, principal, service, runVersion, wanted = app.instances } = subject;
  if (volume !== undefined)
    return { ...needsOf(app, volume), agentId: volume.agentId, ...forTrial(volumeRules(state, service!, volume, { app, purpose: "trial" })) };
  const spreads = countSpreads(service, runVersion, app, subject.drained);
  const siblings = { spreads: () => spreads, wanted: () => wanted };
  const chosen = new Set<string | undefined>();
  return {
    ...needsOf(app, undefined),
    ...forTrial(rulesOf(state, { app, principal, siblings, isPinned: app.everyHost === true, purpose: "trial" })),
    agentId: holderVolume(state, app, principal)?.agentId,
    onlyFrom: onlyRoleOf(app),
    onPlaced: (offer) => {
      chosen.add(offer.agentId?.value);
      addLocation(spreads, locationOf(app, offer));
    },
    portHolder: (agentId, port) => {
      const here = state.instances.byAgent.get(agentId).values();
      const holder = here.find((each) => each.service === service && each.record.launch?.hostPorts.includes(port) === true);
      if (chosen.has(agentId)) return "port_held_by_sibling";
      return holder && (holder.record.runVersion === runVersion ? "port_held_by_sibling" : "port_held_by_old_instance");
    },
  };
}

/** New volumes are made from unreserved resources. */
function onlyRoleOf(app: App): string | undefined {
  const accepted = app.acceptedResourceRoles;
  if (isStateful(app) || accepted?.includes(roleOf(app)) === false) return "*";
  return accepted?.includes("*") === false ? roleOf(app) : undefined;
}
