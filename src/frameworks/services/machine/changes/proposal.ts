/** Checks a change of definitions and works out its effects, without changing any state. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { mapInSteps, type Steps } from "../../../common/steps.ts";
import { type App, type Group, isStep } from "../../definitions/app.ts";
import { claimedInstances } from "../../definitions/autoscale.ts";
import { differences, needsRestart } from "../../definitions/difference.ts";
import { ancestorsOf } from "../../definitions/ids.ts";
import { routesOf } from "../../definitions/routes.ts";
import { checkLaunchable } from "../../launch/launchable.ts";
import { stepAppOf } from "../../launch/release-step.ts";
import type { ChangeOptions, ChangeResult, ResolvedImage, RolloutFailure, ServiceChange } from "../../views.ts";
import type { SeedRecord } from "../volumes/copies/set-records.ts";
import type { Admission } from "../feature.ts";
import { checkGuests } from "../volumes/guests/guest-checks.ts";
import type { HomeRecord } from "../records.ts";
import { isHalted } from "../rules/rollout-rules.ts";
import { isStopped } from "../rules/rollout-view.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";
import { Usage } from "../usage.ts";
import { imageVolumeWarnings } from "../views/image-notices.ts";
import { orphanVolumeWarnings } from "../volumes/orphan-volumes.ts";
import { checkStorageChange, keptVolumeWarnings, volumesOf } from "../volumes/storage-changes.ts";
import { constraintWarnings } from "../volumes/volume-constraints.ts";
import { groupBytes, storedBytes } from "./catalog.ts";
import { checkImageData, hasIdleDefault, withDataDefaults } from "./data-defaults.ts";
import { dependenciesAfter, dependencyOrder, type Overlay } from "./dependency-order.ts";
import { pullsAgain, withImageDigest } from "./image-digests.ts";
import { withInheritedMounts } from "./image-edits.ts";
import { checkRoles } from "./owners.ts";
import { requireProtections } from "./project-protections.ts";
import { withFormerHomes } from "./renamed-homes.ts";
import { keptWarnings, requireEffect, withKeptProtections } from "./rollback-edits.ts";
import { readSecret } from "../secrets/secrets.ts";
import { servicePortAssigner, withServicePorts } from "./service-ports.ts";

/** The change that a command requests for one service. */
export interface Edit {
  readonly id: string;
  /** Undefined removes the service. */
  readonly app: App | undefined;
  /** `new` replaces the instances even if the definition is the same. By default, the definition decides. */
  readonly runVersion?: string | undefined;
  /** Absent unless the tag of `app` was resolved for this change. */
  readonly image?: ResolvedImage | undefined;
  /** The version that the service leaves is not started again. */
  readonly isRollback?: boolean | undefined;
  /** The failure that causes this automatic rollback. */
  readonly rolledBack?: RolloutFailure | undefined;
  /** Describes the protections that a rollback has added to its target. */
  readonly kept?: readonly string[] | undefined;
  /** The run version of that target, if those protections need other instances. Its release step and its canary are not repeated. */
  readonly basedOn?: string | undefined;
  /** If the definition is unchanged, a rollout of it that was cancelled or has stopped continues. */
  readonly resumes?: boolean | undefined;
  /** The key of a removal whose volumes the service gets back. */
  readonly restores?: string | undefined;
  /** Set if those volumes return to a new definition. It is the time of their removal. */
  readonly keptSince?: string | undefined;
  /** For a new service: the homes that it had under another id. */
  readonly formerHomes?: readonly HomeRecord[] | undefined;
  /** For a new service: the data with which it starts. */
  readonly seed?: SeedRecord | undefined;
  /** The command asks for the number of instances in `app`. Otherwise an autoscaled service keeps its own. */
  readonly setsCount?: boolean | undefined;
  /** The number of instances that the document names, which `app` may not have. */
  readonly namedCount?: number | undefined;
  /** The definition as its file has it. Set only if the defaults of data-defaults.ts apply. */
  readonly file?: App | undefined;
  /** The indexes to give up when scaling down. */
  readonly dropped?: readonly number[] | undefined;
}

export interface Request {
  readonly edits: readonly Edit[];
  /** Undefined removes the group. */
  readonly groups?: ReadonlyMap<string, Group | undefined>;
  /** The owner of the services and groups that are new. */
  readonly owner?: Owner;
  /** The change is a rollback that fails if the protections that it keeps leave nothing to replace. */
  readonly needsEffect?: boolean;
}

export interface Proposed extends ServiceChange {
  readonly edit: Edit;
  /** The run version after the change. */
  readonly runVersion: string;
}

export interface Proposal extends ChangeResult {
  /** Dependencies come first. */
  readonly changes: readonly Proposed[];
}

export class DeploymentConflictError extends MesarchError {
  readonly deploymentIds: readonly string[];

  constructor(serviceId: string, deploymentIds: readonly string[]) {
    super("conflict", `${serviceId} is locked by a deployment in progress`, { remedy: "Wait for the deployment, or force the change." });
    this.name = "DeploymentConflictError";
    this.deploymentIds = deploymentIds;
  }
}

export function* propose(state: State, request: Request, options: ChangeOptions): Steps<Proposal> {
  const version = new Date(Math.max(Math.floor(state.now), state.lastVersionAt + 1)).toISOString();
  const groups = request.groups ?? new Map<string, Group | undefined>();
  const assignPorts = servicePortAssigner(
    state,
    request.edits.flatMap(({ app }) => app ?? []),
  );
  const completed = yield* mapInSteps([...request.edits, ...bystanders(state, request)], (requested) => {
    const edit = withInheritedMounts(state, withDataDefaults(state, requested, options), options);
    const service = state.services.get(edit.id);
    return { ...edit, app: edit.app && withServicePorts(assignPorts(edit.app, service && currentVersion(service).app)) };
  });
  const edits = withKeptProtections(state, withFormerHomes(state, completed, request, options), options);
  const ownerOf = (id: string): string => (state.services.get(id)?.record.owner ?? request.owner!).principal;
  const admission: Admission = { options, ownerOf, warnings: [] };
  let admitted = edits;
  for (const feature of state.features) if (feature.admit !== undefined) admitted = yield* feature.admit(state, admitted, admission);
  const changes = yield* mapInSteps(admitted, (edit) => {
    const service = state.services.get(edit.id);
    const change = effectOf(service, withImageDigest(service, edit), version);
    return hasIdleDefault(change) ? effectOf(service, { ...change.edit, app: { ...change.after!, imageVolumes: undefined } }, version) : change;
  });
  if (request.needsEffect === true) requireEffect(changes);
  const overlay: Overlay = { apps: new Map(changes.map(({ id, after }) => [id, after])), groups };
  checkNames(state, overlay);
  yield;
  const order = dependencyOrder(state, overlay, overlay.apps.keys());
  changes.sort((a, b) => order.get(a.id)! - order.get(b.id)!);
  repeatSteps(state, changes, overlay, version);
  yield;
  const proposal = {
    deploymentId: undefined,
    version,
    changes,
    groups: Array.from(groups.keys(), (id) => ({ id, owner: state.groups.get(id)?.owner })),
    warnings: [
      ...keptWarnings(edits),
      ...admission.warnings,
      ...missingDependencies(state, overlay),
      ...imageVolumeWarnings(state, changes),
      ...constraintWarnings(state, changes),
      ...orphanVolumeWarnings(state, changes, request.owner?.principal),
      ...keptVolumeWarnings(
        state,
        changes.filter(({ edit }) => edit.restores === undefined),
        request.owner,
      ),
    ],
  };
  yield;
  options.admit?.(proposal);
  yield;
  if (options.project !== undefined) requireProtections(state, options.project, changes);
  if (options.authorized !== undefined && !sameContent(targetsOf(proposal), targetsOf(options.authorized))) {
    throw new MesarchError("conflict", "the services changed while the request was being authorized", { remedy: "Repeat the request." });
  }
  yield* mapInSteps(changes, (change) => checkRunnable(state, change, change.owner ?? request.owner!, options));
  yield* mapInSteps(changes, (change) => state.features.forEach((feature) => feature.check?.(change)));
  checkGuests(state, changes, request.owner);
  yield* mapInSteps(changes, (change) => checkImageData(state, change));
  if (options.force !== true) checkLocks(state, changes);
  yield* checkCapacity(state, changes, groups, request.owner, options.isAdmin === true);
  checkRoles(state, changes, request.owner);
  return proposal;
}

/** The other services that inherit a changed dependency of a group. They are listed, so that the caller's rights to them are checked. */
function bystanders(state: State, { edits, groups = new Map<string, Group | undefined>() }: Request): Edit[] {
  const changed = [...groups].filter(([id, group]) => !sameContent(state.groups.get(id)?.dependencies ?? [], group?.dependencies ?? []));
  const ids = new Set(changed.flatMap(([id]) => [...state.tree.subtree(id)]));
  for (const { id } of edits) ids.delete(id);
  return [...ids].flatMap((id) => {
    const service = state.services.get(id);
    return service === undefined || isRemoving(service) ? [] : [{ id, app: currentVersion(service).app }];
  });
}

function effectOf(service: Service | undefined, edit: Edit, version: string): Proposed {
  const { id, app: after } = edit;
  if (service === undefined) return { id, edit, action: "start", owner: undefined, before: undefined, after, differences: [], runVersion: version };
  const current = currentVersion(service);
  const common = { id, edit, owner: service.record.owner, before: current.app, after, differences: [], runVersion: current.runVersion };
  if (after === undefined) return { ...common, action: isRemoving(service) ? "none" : "stop", volumes: volumesOf(service) };
  const runVersion = edit.runVersion === "new" ? version : (edit.runVersion ?? reusableRunVersion(service, after) ?? version);
  const changed = differences(current.app, after);
  // The two stored numbers differ if a takeover interrupted a change that overwrote its version.
  const isInterrupted = after.everyHost !== true && after.instances !== service.record.indexes.length;
  const isScaled = after.instances !== current.app.instances || isInterrupted || isRemoving(service);
  const isUnfinished = isHalted(service) && service.instances.values().some(({ record }) => record.runVersion !== runVersion);
  // An autoscaler must not repeat a release step that has failed.
  const retries = isStopped(service) && !(isScaled && changed.length === 1);
  const resumes = edit.resumes === true && (retries || (changed.length === 0 && isUnfinished));
  const action = runVersion !== current.runVersion || resumes ? "restart" : isScaled ? "scale" : changed.length > 0 ? "update" : "none";
  return { ...common, action, runVersion, differences: changed };
}

/** An unchanged step of the document runs again if one of its dependents gets a new version. `changes` has dependencies first. */
function repeatSteps(state: State, changes: Proposed[], overlay: Overlay, version: string): void {
  if (!changes.some(({ after }) => after !== undefined && isStep(after))) return;
  const awaited = new Set<string>();
  for (const [position, change] of [...changes.entries()].reverse()) {
    const { id, action, after, edit, runVersion } = change;
    if (after === undefined || edit.resumes !== true || edit.isRollback === true) continue;
    const service = state.services.get(id);
    const hasRun = runVersion !== version && service?.record.pendingSteps?.includes(runVersion) !== true;
    const repeats = isStep(after) && hasRun && awaited.has(id);
    if (repeats) {
      const repeated = pullsAgain(edit) ? { ...after, imageDigest: undefined } : after;
      changes[position] = { ...change, after: repeated, action: "restart", runVersion: version };
    }
    const isUnproven = (action === "start" || action === "restart") && runVersion !== service?.record.proven[0];
    if (repeats || isUnproven) for (const dependency of dependenciesAfter(state, overlay, after)) awaited.add(dependency);
  }
}

/** Applying the definition that worked last keeps the instances that still run it. */
function reusableRunVersion(service: Service, app: App): string | undefined {
  const candidates = [currentVersion(service).runVersion, ...service.record.proven.slice(0, 1)];
  return candidates.find((runVersion) => !needsRestart(service.versions.get(runVersion)!.app, app));
}

/** An id is either a service or a group. */
function checkNames(state: State, { apps, groups }: Overlay): void {
  const defined = [...apps, ...groups].flatMap(([id, definition]) => (definition === undefined ? [] : [id]));
  const isService = (id: string): boolean => state.services.has(id) || apps.get(id) !== undefined;
  const clash =
    defined.flatMap(ancestorsOf).find(isService) ??
    defined.find((id) => isService(id) && (groups.get(id) !== undefined || (!state.services.has(id) && state.tree.has(id))));
  if (clash !== undefined) {
    throw new MesarchError("conflict", `${clash} cannot be both a service and a group`, {
      remedy: "Use another id, or remove the existing one first.",
    });
  }
}

function missingDependencies(state: State, overlay: Overlay): string[] {
  const added = new Set([...overlay.apps.keys(), ...overlay.groups.keys()].flatMap((id) => [id, ...ancestorsOf(id)]));
  const wanted = new Set([...overlay.apps.values()].flatMap((app) => (app === undefined ? [] : dependenciesAfter(state, overlay, app))));
  const missing = [...wanted].filter((id) => !state.tree.has(id) && !added.has(id));
  return missing.slice(0, 50).map((id) => `the dependency ${id} is not defined, so nothing waits for it`);
}

function targetsOf({ changes, groups }: ChangeResult): string[] {
  const services = changes.map(({ id, owner, after }) => JSON.stringify([id, owner?.principal, after === undefined]));
  return [...services, ...groups.map(({ id, owner }) => JSON.stringify([id, owner?.principal]))].sort();
}

function checkRunnable(state: State, { id, action, before, after, edit }: Proposed, owner: Owner, options: ChangeOptions): void {
  if (after?.everyHost === true && (after.instances > 1 || edit.dropped !== undefined)) {
    throw new MesarchError("invalid", `${id} has everyHost, so its constraints decide the number of instances`, {
      remedy: "Scale it to 0 to suspend it, or to 1 to resume it.",
    });
  }
  if (after !== undefined && isStep(after) && after.instances > 0)
    throw new MesarchError("invalid", `${id} is a release step, so it has no instances`, {
      remedy: `To run it again: mesarch service restart ${id}`,
    });
  const backup = after?.durability?.backup;
  if (backup !== undefined && !sameContent(backup, before?.durability?.backup))
    for (const source of Object.values(backup.secrets)) readSecret(state, owner, source);
  if (after === undefined || (action !== "start" && action !== "restart")) return;
  for (const { source } of Object.values(after.secrets)) readSecret(state, owner, source);
  const isStoredDefinition = (edit.runVersion ?? edit.basedOn) !== undefined || (edit.restores !== undefined && edit.keptSince === undefined);
  const { deferLaunchCheck = (check: () => void): void => check() } = options;
  if (!isStoredDefinition) deferLaunchCheck(() => checkLaunchable(after, (source) => readSecret(state, owner, source), before));
  if (!isStoredDefinition && after.releaseStep !== undefined)
    deferLaunchCheck(() => checkLaunchable(stepAppOf(after), (source) => readSecret(state, owner, source), before));
  if (before !== undefined) checkStorageChange(state.services.get(id)!, after, edit.isRollback === true);
}

function checkLocks(state: State, changes: readonly Proposed[]): void {
  const locked = changes.flatMap(({ id, action }) => {
    const service = state.services.get(id);
    return action !== "none" && service !== undefined && isDeploying(service) && !isStopped(service) ? [service.record] : [];
  });
  if (locked.length > 0) throw new DeploymentConflictError(locked[0]!.id, [...new Set(locked.map(({ deployment }) => deployment!.id))]);
}

function onlyScalesDown({ action, before, after, differences: changed }: ServiceChange): boolean {
  return action === "scale" && changed.length <= 1 && (changed.length === 0 || after!.instances < before!.instances);
}

function onlyRemovesRoutes({ action, before, after, differences: changed }: ServiceChange): boolean {
  if (action !== "update" || !changed.every(({ field }) => field === "routes" || field === "labelRoutes")) return false;
  return routesOf(after).every((route) => routesOf(before).some((earlier) => sameContent(earlier, route)));
}

/** Such a change must remain possible at the owner's limit. It then overwrites the current version. */
export function onlyGivesUp(change: ServiceChange): boolean {
  return onlyScalesDown(change) || onlyRemovesRoutes(change);
}

function* checkCapacity(
  state: State,
  changes: readonly Proposed[],
  groups: Overlay["groups"],
  creator: Owner | undefined,
  isAdmin: boolean,
): Steps<void> {
  const growth = new Usage();
  for (const change of changes) {
    const { action, owner, before, after } = change;
    if (after === undefined || action === "none") continue;
    const instances = claimedInstances(after) - (before === undefined ? 0 : claimedInstances(before));
    const everyHost = Number(after.everyHost === true) - Number(before?.everyHost === true);
    const bytes = onlyGivesUp(change) ? 0 : storedBytes(after);
    growth.add((owner ?? creator!).principal, { objects: before === undefined ? 1 : 0, instances, bytes, everyHost });
    yield;
  }
  for (const [id, group] of groups) {
    const old = state.groups.get(id);
    if (group !== undefined)
      growth.add((old?.owner ?? creator!).principal, { objects: old ? 0 : 1, bytes: groupBytes(group) - (old ? groupBytes(old) : 0) });
  }
  state.usage.check(growth, state.settings, isAdmin);
}
