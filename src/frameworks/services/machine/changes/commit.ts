/** Carries out a change of definitions as one deployment. */
import type { Owner } from "../../../../sdk/index.ts";
import { mapInSteps, runToEnd, type Steps } from "../../../common/steps.ts";
import type { App } from "../../definitions/app.ts";
import type { Action, ChangeOptions, ChangeResult, ServiceChange } from "../../views.ts";
import { saveHome } from "../instances/home-records.ts";
import { forgetInstance, reviewInstance, stopInstance } from "../instances/instances.ts";
import { type DeploymentPart, keys } from "../records.ts";
import { awaitDependencies, emitDeployment, joinDeployment, leaveDeployment } from "../rollout/deployments.ts";
import { abandonedAfter, attemptFor, pendingStepsAfter, scalesUpdate, tokenProjectAfter, unpromotedAfter } from "./rollout-attempts.ts";
import { stopAbandonedDependents } from "../rollout/rollout-failures.ts";
import { progressAfterScaling } from "../rollout/rollout-progress.ts";
import { definitionVersionOf } from "../rules/definition-version.ts";
import { isHalted, rulesFor } from "../rules/rollout-rules.ts";
import { dropWaitingStep } from "../rollout/step-launches.ts";
import { returnPreviousSecrets } from "../secrets/released-secrets.ts";
import { backoffKey, currentVersion, isDeploying, isRemoving, type Service, type State, updateService } from "../state.ts";
import { Usage } from "../usage.ts";
import { recordEvent } from "../history/history.ts";
import { indexesAfterReturn } from "../volumes/kept-volumes.ts";
import { transferVolumes } from "../volumes/removals.ts";
import { skipFutileRestarts } from "../volumes/volume-constraints.ts";
import { addService, addVersion, countCurrent, pruneVersions, setGroup, storedBytes } from "./catalog.ts";
import { summarizeChange } from "./change-summary.ts";
import { pinVersion } from "./image-digests.ts";
import { recordCaller } from "./owners.ts";
import { onlyGivesUp, type Proposed, propose, type Request } from "./proposal.ts";
import { storeReceipt, unlessRepeated, withEarlierEffects } from "./repeats.ts";
import { indexesFor, onlyScales } from "./scaling.ts";
import { writeVersion } from "../versions/stored-versions.ts";

type DeploymentIdentity = Pick<DeploymentPart, "id" | "version" | "requestId">;

interface ChangedService {
  readonly service: Service;
  /** The same service, or undefined if this change creates it. */
  readonly existing: Service | undefined;
  readonly proposed: Proposed;
}

/** A service's part of a new deployment, and the values that change with it. */
interface NextDeployment {
  readonly deployment: DeploymentPart;
  readonly indexes: readonly number[];
  readonly progress: Service["progress"];
  /** The run versions whose release step has yet to succeed. */
  readonly pendingSteps: readonly string[] | undefined;
  readonly isScaling: boolean;
  readonly abandoned: string | undefined;
}

/** Like `changeInSteps`, without pauses. */
export function change(state: State, request: Request, options: ChangeOptions): ChangeResult {
  return runToEnd(changeInSteps(state, request, options));
}

/** Throws before it changes anything. Between the steps, the state may be read but not changed, and each service is either old or new. */
export function* changeInSteps(state: State, request: Request, options: ChangeOptions): Steps<ChangeResult> {
  const proposal = yield* propose(state, { ...request, edits: request.edits.map((edit) => unlessRepeated(state, edit, options)) }, options);
  const result = { ...proposal, changes: yield* mapInSteps(proposal.changes, (proposed) => changeView(state, proposed)) };
  if (options.dryRun === true) return result;
  const changes = yield* withEarlierEffects(state, result.changes, options);
  storeReceipt(state, result.changes, options);
  for (const [id, group] of request.groups ?? []) {
    const record = group && { ...group, owner: state.groups.get(id)?.owner ?? request.owner! };
    setGroup(state, id, record);
    if (record === undefined) state.delete(keys.group(id));
    else state.put(record.owner.principal, keys.group(id), record);
    yield;
  }
  stopAbandonedDependents(state, proposal.changes);
  returnPreviousSecrets(state, proposal.changes);
  yield;
  const deploymentId = state.newId();
  // A large change takes several writes. With dependencies first, no prefix of them starts a service too early.
  for (const proposed of proposal.changes) {
    commit(state, proposed, { id: deploymentId, version: proposal.version, requestId: options.requestId }, request.owner, options);
    yield;
  }
  for (const { id, edit, runVersion } of proposal.changes) {
    if (edit.image?.digest !== undefined) pinVersion(state, state.services.get(id)!, runVersion, edit.image.digest);
    yield;
  }
  for (const proposed of proposal.changes.filter(({ action }) => action !== "none")) {
    recordEvent(state, state.services.get(proposed.id)!, { kind: "rollout", message: summarizeChange(proposed), author: options.author });
    yield;
  }
  const deployment = state.rollouts.deployments.get(deploymentId);
  const definitionVersions = Object.fromEntries(proposal.changes.map(({ id }) => [id, definitionVersionOf(state.services.get(id)!)]));
  if (deployment === undefined) return { ...result, changes, definitionVersions, ...unchanged(state, result, deploymentId) };
  emitDeployment(state, deployment, "started");
  return { ...result, changes, definitionVersions, deploymentId };
}

function changeView(state: State, proposed: Proposed): ServiceChange {
  const { edit, runVersion, ...rest } = proposed;
  const view = edit.keptSince === undefined ? rest : { ...rest, keptSince: edit.keptSince };
  const isRollout = view.action === "start" || view.action === "restart";
  return isRollout && pendingStepsAfter(state.services.get(view.id), proposed)?.includes(runVersion) ? { ...view, runsStep: true } : view;
}

/** A repeated command gets the deployment and the version of the first one, so a client can retry after a lost response. */
function unchanged(state: State, { changes, version }: ChangeResult, newId: string): Pick<ChangeResult, "deploymentId" | "version"> {
  const services = changes.map(({ id }) => state.services.get(id)!);
  const { record } = services.find(isDeploying) ?? services[0] ?? {};
  return { deploymentId: record?.deployment?.id ?? newId, version: record?.version ?? version };
}

/** Applies one service's part of a change. */
function commit(state: State, proposed: Proposed, identity: DeploymentIdentity, creator: Owner | undefined, options: ChangeOptions): void {
  const { id, action, after, edit } = proposed;
  const { version, requestId } = identity;
  const existing = state.services.get(id);
  const service = existing ?? addService(state, { id, owner: creator!, version, createdAt: version, indexes: [], proven: [], seed: edit.seed });
  recordCaller(state, service, proposed, options);
  if (action === "none") return confirm(state, service, requestId);
  // The removal may not have stopped them yet, and they run on the volumes that it keeps.
  if (isRemoving(service)) for (const instance of service.instances.values()) stopInstance(state, instance, "removed");

  // The new deployment inherits from the previous one, so it is built before that one ends.
  const next = buildDeployment(state, { service, existing, proposed }, identity, options);
  const added = [...new Set(next.indexes).difference(new Set(service.record.indexes))];
  for (const feature of state.features) feature.addIndexes?.(state, service, proposed, added, options);
  for (const home of edit.formerHomes ?? []) saveHome(state, service, { ...home, serviceId: id, awaitsUpdate: undefined, left: undefined });
  dropWaitingStep(state, service);
  leaveDeployment(state, service, "superseded");
  service.progress = next.progress;

  if (after === undefined) updateService(state, service, { deployment: next.deployment, indexes: next.indexes });
  else storeVersion(state, { service, existing, proposed }, after, next);

  propagateChange(state, service, proposed);
}

function buildDeployment(
  state: State,
  { service, existing, proposed }: ChangedService,
  { id, version, requestId }: DeploymentIdentity,
  { caller, author, project, trace }: ChangeOptions,
): NextDeployment {
  const { action, after, runVersion, edit } = proposed;
  const previousVersion = existing?.record.version;
  const needsRollout = after !== undefined && runVersion !== service.record.proven[0];
  const wasBlocked = service.record.deployment?.phase === "blocked";
  const waits = needsRollout && (action === "start" || action === "restart" || wasBlocked);
  const restored = state.volumes.removals.get(edit.restores ?? "")?.record.indexes;
  const indexes =
    after === undefined ? [] : restored === undefined ? indexesFor(existing, after, edit.dropped) : indexesAfterReturn(restored, after.instances);
  const isScaling = onlyScales(proposed);
  const rules = existing && after && rulesFor(state, existing, { app: after, runVersion, indexes, isRollback: edit.isRollback === true, isScaling });
  const pendingSteps = pendingStepsAfter(service, proposed);
  const isStepPending = after !== undefined && pendingSteps?.includes(runVersion) === true;
  const attempt = attemptFor(state, service, proposed, isStepPending);
  const progress = scalesUpdate(service, proposed) ? progressAfterScaling(service, indexes) : undefined;
  const origin = { ...attempt, deploymentId: id, author: caller?.principal ?? author, request: trace };
  const ofFeatures = state.features.map((feature) => feature.deploymentFields?.(state, service, proposed, origin));
  const deployment: DeploymentPart = {
    ...rules,
    ...attempt,
    ...Object.assign({}, ...ofFeatures),
    tokenProject: tokenProjectAfter(service, attempt, project),
    // An autoscaler can act between an apply and its repetition, which must still be recognized.
    requestId: action === "scale" && edit.resumes !== true ? service.record.deployment?.requestId : requestId,
    isHalted: action !== "restart" && isHalted(service),
    removedIndexes: after === undefined ? service.record.indexes : undefined,
    restores: edit.restores,
    id,
    version,
    previousVersion,
    action: actionOf(proposed, service),
    phase: waits || isStepPending ? "blocked" : "rolling",
  };
  return { deployment, indexes, progress, pendingSteps, isScaling, abandoned: abandonedAfter(service, proposed) };
}

/** Makes `app` the service's current version, and stores it with its deployment. */
function storeVersion(state: State, { service, existing, proposed }: ChangedService, app: App, next: NextDeployment): void {
  const { deployment, indexes, pendingSteps, isScaling, abandoned } = next;
  const { version } = deployment;
  const unpromoted = unpromotedAfter(service, proposed);
  if (existing !== undefined) countCurrent(state, service, -1);
  // An owner without room for another version can still scale down or remove routes.
  const overwritesCurrent = onlyGivesUp(proposed) && !hasRoomFor(state, service, app);
  const stored = overwritesCurrent ? service.record.version : version;
  const isExtra = stored === version ? isScaling : currentVersion(service).isScaling;
  const record = { version: stored, runVersion: proposed.runVersion, app, isScaling: isExtra || undefined };
  addVersion(state, service, record, storedBytes(app));
  writeVersion(state, service, record);
  updateService(state, service, { version: stored, deployment, pendingSteps, unpromoted, abandoned, indexes });
  countCurrent(state, service, 1);
  pruneVersions(state, service);
  resetBackoffs(service, isScaling ? indexes : []);
  state.events.push({ type: "service", change: "defined", id: proposed.id, owner: service.record.owner, app, version });
}

/** Informs the rest of the machine, which reads the service's new record. */
function propagateChange(state: State, service: Service, { action, edit }: Proposed): void {
  for (const feature of state.features) feature.serviceChanged?.(state, service);
  joinDeployment(state, service);
  awaitDependencies(state, service);
  if (action === "restart" && edit.runVersion !== "new") skipFutileRestarts(state, service);
  reviewInstances(state, service);
  transferVolumes(state, service);
  state.dirty.add(service);
}

/** Scaling keeps the failures of the indexes that stay, so that it cannot hide a crash loop. */
function resetBackoffs(service: Service, keptIndexes: readonly number[]): void {
  const runVersions = [currentVersion(service).runVersion, ...service.record.proven];
  const kept = new Set(keptIndexes.flatMap((index) => runVersions.map((runVersion) => backoffKey(index, runVersion))));
  for (const key of service.backoffs.keys()) if (!kept.has(key)) service.backoffs.delete(key);
}

/** A user who asks for the definition that an automatic rollback has restored accepts that rollback. */
function confirm(state: State, service: Service, requestId: string | undefined): void {
  const { deployment } = service.record;
  const isRepeated = requestId !== undefined && requestId === deployment?.requestId;
  if (deployment?.rolledBack !== undefined && !isRepeated) updateService(state, service, { deployment: { ...deployment, rolledBack: undefined } });
  // The dependencies of its group may have changed.
  state.dirty.add(service);
}

/** An offer may arrive before the service is next converged, so launches that are no longer wanted are dropped here. */
export function reviewInstances(state: State, service: Service): void {
  const { runVersion } = currentVersion(service);
  const indexes = new Set(service.record.indexes);
  for (const instance of service.instances.values()) {
    if (instance.phase !== "waiting") reviewInstance(state, instance);
    else if (instance.record.runVersion !== runVersion || !indexes.has(instance.record.index)) forgetInstance(state, instance);
  }
}

/** Marathon reports a change that leaves the instances alone as scaling. */
function actionOf({ action }: Proposed, service: Service): Action {
  if (action !== "update" && action !== "none") return action;
  return isDeploying(service) ? service.record.deployment!.action : "scale";
}

function hasRoomFor(state: State, { record }: Service, app: App): boolean {
  const growth = new Usage();
  growth.add(record.owner.principal, { bytes: storedBytes(app) });
  return state.usage.exceededBy(growth, state.settings) === undefined;
}
