/** The commands of users. Each throws `MesarchError` before it changes anything. Permissions are checked by the caller. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { Steps } from "../../../common/steps.ts";
import type { App } from "../../definitions/app.ts";
import { ROOT } from "../../definitions/ids.ts";
import { limits } from "../../definitions/limits.ts";
import type { ChangeOptions, ChangeResult, InstanceView, ServiceChange } from "../../views.ts";
import { change, changeInSteps } from "../changes/commit.ts";
import type { Edit } from "../changes/proposal.ts";
import { changedBy, removedEarlier } from "../changes/repeats.ts";
import { countAfter } from "../changes/scaling.ts";
import type { Instance } from "../instances/instance-state.ts";
import { confirmDefinition } from "../tasks/orphan-replacement.ts";
import { stopInstance } from "../instances/instances.ts";
import type { VersionRecord } from "../records.ts";
import { dependenciesOf, leaveDeployment } from "../rollout/deployments.ts";
import { isDefaultTarget, rollbackCandidate, wasRejected } from "../rules/rollback-target.ts";
import { isStopped, needsStep } from "../rules/rollout-view.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State, updateService } from "../state.ts";
import { recordEvent } from "../history/history.ts";
import { instanceView } from "../views/instance-view.ts";
import { requireInventory } from "../volumes/inventory/gate.ts";
import { removalKeyOf } from "../volumes/removals.ts";
import { giveUpVolume } from "../volumes/set-aside.ts";

export function scale(state: State, id: string, instances: number, options: ChangeOptions): ChangeResult {
  if (!Number.isInteger(instances) || instances < 0 || instances > limits.instances) {
    throw new MesarchError("invalid", `the number of instances must be a whole number from 0 to ${limits.instances}`);
  }
  const result = change(state, { edits: [{ id, app: { ...appOf(state, id), instances }, setsCount: true }] }, options);
  if (options.dryRun !== true) confirmDefinition(state, id);
  return result;
}

/** Restarts a service, or all services below a group in the order of their dependencies. An empty id must not restart everything. */
export function restart(state: State, id: string, options: ChangeOptions): Steps<ChangeResult> {
  const below = id !== ROOT && state.tree.has(id) ? [...state.tree.subtree(id)] : [];
  const ids = below.filter((each) => state.services.has(each) && !isRemoving(state.services.get(each)!));
  if (ids.length === 0) throw notFound("service", id);
  const edits = ids.map((each): Edit => ({ id: each, app: appOf(state, each), runVersion: "new", image: options.images?.get(each) }));
  return changeInSteps(state, { edits }, options);
}

export interface RollbackOptions extends ChangeOptions {
  /** Also returns to the version's number of instances, as Marathon does. Default false. */
  readonly restoresCount?: boolean | undefined;
}

/** Without a version, returns to the last other one that has worked. It keeps the protections; see rollback-edits.ts. */
export function rollback(state: State, id: string, version: string | undefined, options: RollbackOptions): ChangeResult {
  const service = liveService(state, id);
  // Repeating a request after a lost response must not undo its rollback.
  if (changedBy(state, id, options.requestId) !== undefined) return change(state, { edits: [{ id, app: currentVersion(service).app }] }, options);
  const found = version === undefined ? rollbackCandidate(service) : storedVersion(service, version);
  if (found === undefined) {
    throw new MesarchError("conflict", `${id} has no earlier version that runs something else`, { remedy: "Apply a corrected definition." });
  }
  const isDone = version === undefined && !isDefaultTarget(service, found);
  if (isDone && !wasRejected(service, found)) {
    throw new MesarchError("conflict", `no other version of ${id} has worked, so nothing was changed`, {
      remedy: `Apply a corrected definition. To deploy the latest other one all the same, run mesarch service rollback ${id} ${found.version}.`,
    });
  }
  const { app, runVersion } = isDone ? currentVersion(service) : found;
  const kept = countAfter(currentVersion(service).app, app);
  // Naming a version resumes a suspended service.
  const instances = options.restoresCount === true || (version !== undefined && kept === 0) ? app.instances : kept;
  const edit = { id, app: { ...app, instances }, runVersion, isRollback: true };
  const result = change(state, { edits: [edit], needsEffect: version === undefined }, options);
  const warning = `${id} has been rolled back already, and no other version has worked. To deploy the rejected one, name its version ${found.version}.`;
  return isDone ? { ...result, warnings: [...result.warnings, warning] } : result;
}

/** Removes a service, or a group with everything below it. Their persistent volumes are kept. */
export function remove(state: State, id: string, options: ChangeOptions): Steps<ChangeResult> {
  if (state.tree.has(id)) return changeInSteps(state, removalOf(state, state.tree.subtree(id)), options);
  if (removedEarlier(state, options).length === 0) throw notFound("service or group", id);
  return changeInSteps(state, { edits: [] }, options);
}

/** Returns the deployment's services to their definitions before it, and removes those that it created. */
export function cancelDeployment(state: State, deploymentId: string, options: ChangeOptions): Steps<ChangeResult> {
  const edits = servicesOf(state, deploymentId).map((service): Edit => {
    const { id } = service.record;
    const { previousVersion } = service.record.deployment!;
    const previous = previousVersion === undefined ? undefined : storedVersion(service, previousVersion);
    const restores = isRemoving(service) ? removalKeyOf(service) : undefined;
    return { id, restores, app: previous?.app, runVersion: previous?.runVersion, isRollback: true };
  });
  return changeInSteps(state, { edits, needsEffect: true }, { ...options, force: true });
}

/**
 * Ends the deployment without a rollback. Definitions stay, and instances keep their versions. No service can join a deployment, so
 * the caller's authorization of a dry run stays valid.
 */
export function* endDeployment(state: State, deploymentId: string, { dryRun, author }: ChangeOptions): Steps<ChangeResult> {
  const services = servicesOf(state, deploymentId).filter(isDeploying);
  const held = services.find((service) => isHeldBack(state, service));
  if (held !== undefined) {
    throw new MesarchError("conflict", `${held.record.id} must not start, because a release step or a dependency has not succeeded`, {
      remedy: "Cancel the deployment without force, which rolls it back, or apply a corrected definition.",
    });
  }
  const { version } = state.rollouts.deployments.get(deploymentId)!;
  const changes = services.map((service): ServiceChange => {
    const { app } = currentVersion(service);
    return { id: app.id, action: "update", owner: service.record.owner, before: app, after: app, differences: [] };
  });
  const result = { deploymentId: undefined, version, changes, groups: [], warnings: [] };
  if (dryRun === true) return result;
  for (const service of services) {
    leaveDeployment(state, service, "superseded");
    updateService(state, service, { deployment: { ...service.record.deployment!, isHalted: true } });
    recordEvent(state, service, { kind: "rollout", message: "cancelled the rollout", author });
    state.dirty.add(service);
    yield;
  }
  return { ...result, deploymentId };
}

/** Without its deployment, the service would start its new version in every empty index. */
function isHeldBack(state: State, service: Service): boolean {
  if (service.record.deployment!.phase !== "blocked") return false;
  const dependencies = dependenciesOf(state, service).flatMap((id) => state.services.get(id) ?? []);
  return isStopped(service) || [service, ...dependencies].some(needsStep);
}

/** Stops instances, which are then replaced. With `wipe`, the replacements get new volumes; see `giveUpVolume`. */
export function kill(state: State, taskIds: readonly string[], wipe: boolean): InstanceView[] {
  const instances = instancesOf(state, taskIds);
  if (wipe) for (const { service, record } of instances) requireInventory(state, service.volumes.get(record.index));
  return instances.map((instance) => {
    const { service, record } = instance;
    // The wipe of an earlier one may have forgotten it.
    if (instance.phase !== "ended") stopInstance(state, instance, "requested");
    const view = instanceView(instance);
    if (wipe) giveUpVolume(state, service, record.index, false);
    return view;
  });
}

/** Stops instances without replacing them. Their services have that many fewer instances afterwards. */
export function killAndScale(state: State, taskIds: readonly string[], options: ChangeOptions): Steps<ChangeResult> {
  const edits = [...Map.groupBy(instancesOf(state, taskIds), ({ service }) => service)].map(([service, instances]): Edit => {
    const { id, indexes } = service.record;
    const dropped = new Set(instances.map(({ record }) => record.index)).intersection(new Set(indexes));
    return { id, app: { ...appOf(state, id), instances: indexes.length - dropped.size }, dropped: [...dropped], setsCount: true };
  });
  return changeInSteps(state, { edits }, options);
}

/** Launches the instances that wait for their backoff. */
export function resetBackoff(state: State, id: string): void {
  const service = liveService(state, id);
  service.backoffs.clear();
  state.dirty.add(service);
}

export function removalOf(state: State, subtree: Iterable<string>): { edits: Edit[]; groups: Map<string, undefined> } {
  const ids = [...subtree];
  return {
    edits: ids.filter((id) => state.services.has(id)).map((id) => ({ id, app: undefined })),
    groups: new Map(ids.filter((id) => state.groups.has(id)).map((id) => [id, undefined])),
  };
}

/** Without the services that a later deployment has taken over. */
function servicesOf(state: State, deploymentId: string): Service[] {
  const deployment = state.rollouts.deployments.get(deploymentId);
  if (deployment === undefined) throw notFound("deployment", deploymentId);
  return [...deployment.parts.keys()].flatMap((id) => state.services.get(id) ?? []).filter(({ record }) => record.deployment?.id === deploymentId);
}

function storedVersion({ versions, record }: Service, version: string): VersionRecord {
  const found = versions.get(version);
  if (found === undefined) throw notFound(`version of ${record.id}`, version);
  return found;
}

function instancesOf(state: State, taskIds: readonly string[]): Instance[] {
  return [...new Set(taskIds)].map((taskId) => {
    const instance = state.instances.byTaskId.get(taskId);
    if (instance === undefined) throw notFound("instance", taskId);
    return instance;
  });
}

export function liveService(state: State, id: string): Service {
  const service = state.services.get(id);
  if (service === undefined || isRemoving(service)) throw notFound("service", id);
  return service;
}

function appOf(state: State, id: string): App {
  return currentVersion(liveService(state, id)).app;
}

function notFound(kind: string, name: string): MesarchError {
  return new MesarchError("not_found", `there is no ${kind} ${JSON.stringify(name.slice(0, 256))}`);
}
