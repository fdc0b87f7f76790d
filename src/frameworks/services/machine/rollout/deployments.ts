/** Tracks which services belong to which deployment, and which services wait for others. */
import { ancestorsOf } from "../../definitions/ids.ts";
import type { DeploymentView } from "../../views.ts";
import { needsHolderFirst } from "../volumes/guests/guest-dependencies.ts";
import { endedAtCurrent } from "../instances/ended.ts";
import { currentVersion, isDeploying, type Service, type State } from "../state.ts";
import type { Deployment } from "./rollout-state.ts";
import { hasCanary } from "../rules/canary.ts";
import { failureOf } from "../rules/rollout-view.ts";

export function deploymentView({ id, version, parts }: Deployment): DeploymentView {
  return { id, version, services: Array.from(parts.values(), (part) => ({ ...part })) };
}

export function emitDeployment(state: State, deployment: Deployment, change: "started" | "succeeded" | "superseded" | "failed"): void {
  state.events.push({ type: "deployment", change, deployment: deploymentView(deployment) });
}

/** Indexes the deployment that the service's record names. */
export function joinDeployment(state: State, service: Service): void {
  const { id: serviceId, owner, deployment: part } = service.record;
  if (part === undefined) return;
  const deployment = state.rollouts.deployments.get(part.id) ?? {
    id: part.id,
    version: part.version,
    parts: new Map(),
    pending: 0,
    isSuperseded: false,
  };
  state.rollouts.deployments.set(part.id, deployment);
  deployment.parts.set(serviceId, { id: serviceId, owner, action: part.action, isDone: !isDeploying(service) });
  if (!isDeploying(service)) return;
  deployment.pending += 1;
  countFailure(state, service, 1);
  for (const id of [serviceId, ...ancestorsOf(serviceId)]) state.rollouts.deploying.add(id, 1);
}

/** Ends the service's part. The deployment ends with its last part. */
export function leaveDeployment(state: State, service: Service, outcome: "succeeded" | "superseded"): void {
  if (!isDeploying(service)) return;
  const { id: serviceId, deployment: part } = service.record;
  countFailure(state, service, -1);
  service.progress = undefined;
  service.record = { ...service.record, deployment: { ...part!, phase: "done", failure: undefined } };
  for (const id of [serviceId, ...ancestorsOf(serviceId)]) if (state.rollouts.deploying.add(id, -1) === 0) wakeDependents(state, id);
  const deployment = state.rollouts.deployments.get(part!.id)!;
  deployment.parts.get(serviceId)!.isDone = true;
  deployment.isSuperseded ||= outcome === "superseded";
  if (--deployment.pending > 0) return;
  state.rollouts.deployments.delete(deployment.id);
  emitDeployment(state, deployment, deployment.isSuperseded ? "superseded" : "succeeded");
}

/** The service's own dependencies, and those of its groups. */
export function dependenciesOf(state: State, service: Service): string[] {
  const { app } = currentVersion(service);
  return [...app.dependencies, ...ancestorsOf(app.id).flatMap((id) => state.groups.get(id)?.dependencies ?? [])];
}

export function blockerOf(state: State, service: Service): string | undefined {
  return service.record.deployment?.phase === "blocked" ? dependenciesOf(state, service).find((id) => blocks(state, id, service)) : undefined;
}

/** Returns whether a dependency is being deployed. The service is converged again when that ends or fails. */
export function awaitDependencies(state: State, service: Service): boolean {
  const { id, deployment } = service.record;
  if (deployment?.phase !== "blocked") return false;
  const blockers = dependenciesOf(state, service).filter((each) => blocks(state, each, service));
  for (const blocker of blockers) state.rollouts.dependents.set(blocker, (state.rollouts.dependents.get(blocker) ?? new Set<string>()).add(id));
  return blockers.length > 0;
}

function blocks(state: State, id: string, dependent: Service): boolean {
  if (!state.rollouts.deploying.has(id) || needsHolderFirst(state, id, dependent, dependenciesOf)) return false;
  const dependency = state.services.get(id);
  return dependency === undefined || !awaitsOnlyStart(dependent, id) || !hasStarted(dependency);
}

function awaitsOnlyStart(dependent: Service, id: string): boolean {
  return dependent.record.deployment?.phase === "blocked" && currentVersion(dependent).app.awaitOnlyStartOf?.includes(id) === true;
}

/** Whether the service's rollout has a running or ended instance of the new version. A canary counts only after its promotion. */
function hasStarted(service: Service): boolean {
  if (service.record.deployment?.phase !== "rolling" || hasCanary(service)) return false;
  if (endedAtCurrent(service).length > 0) return true;
  const { runVersion } = currentVersion(service);
  return service.instances
    .values()
    .some(({ phase, record }) => phase === "running" && record.runVersion === runVersion && record.stopReason === undefined);
}

/** The service may need these dependents in order to become ready, so they cannot wait for the end of its deployment. */
export function wakeDependentsAfterStart(state: State, service: Service): void {
  const { id } = service.record;
  const waiting = state.rollouts.dependents.get(id);
  if (waiting === undefined || !hasStarted(service)) return;
  for (const dependentId of waiting) {
    const dependent = state.services.get(dependentId);
    if (dependent !== undefined && awaitsOnlyStart(dependent, id) && dependenciesOf(state, dependent).includes(id)) state.dirty.add(dependent);
  }
}

export function wakeDependents(state: State, id: string): void {
  for (const dependent of state.rollouts.dependents.get(id) ?? []) {
    const service = state.services.get(dependent);
    if (service !== undefined) state.dirty.add(service);
  }
  if (!state.rollouts.deploying.has(id)) state.rollouts.dependents.delete(id);
}

export function countFailure(state: State, service: Service, sign: 1 | -1): void {
  const failure = failureOf(service);
  if (failure === undefined) return;
  for (const id of [service.record.id, ...ancestorsOf(service.record.id)]) {
    state.rollouts.failed.add(id, sign);
    if (failure.isStopped) state.rollouts.stopped.add(id, sign);
  }
}
