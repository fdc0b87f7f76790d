/**
 * Marks rollouts as failed. A failed rollout stays in its deployment, for two reasons: its dependents must keep waiting, and Marathon's
 * clients take a deployment that disappears for a success.
 */
import { ancestorsOf } from "../../definitions/ids.ts";
import type { RolloutFailure } from "../../views.ts";
import type { Proposed } from "../changes/proposal.ts";
import { currentVersion, type Service, type State, updateService } from "../state.ts";
import { recordEvent } from "../history/history.ts";
import { countFailure, dependenciesOf, emitDeployment, wakeDependents } from "./deployments.ts";
import { hasCanary } from "../rules/canary.ts";
import { failureOf, isStopped, needsStep } from "../rules/rollout-view.ts";
import { dropWaitingStep } from "./step-launches.ts";

export function failRollout(state: State, service: Service, cause: Pick<RolloutFailure, "code" | "message" | "isStopped">): void {
  if (isStopped(service) || (failureOf(service) !== undefined && !cause.isStopped)) return;
  setFailure(state, service, { ...cause, at: state.now, runVersion: currentVersion(service).runVersion });
  recordEvent(state, service, { kind: "rollout", message: `the rollout failed: ${cause.message}` });
  if (!cause.isStopped) return;
  dropWaitingStep(state, service);
  const deployment = state.rollouts.deployments.get(service.record.deployment!.id)!;
  if (deployment.hasFailed !== true) emitDeployment(state, deployment, "failed");
  deployment.hasFailed = true;
}

/** A stopped rollout keeps its failure. */
export function clearFailure(state: State, service: Service, code: RolloutFailure["code"]): void {
  if (failureOf(service)?.code === code && !isStopped(service)) setFailure(state, service, undefined);
}

function setFailure(state: State, service: Service, failure: RolloutFailure | undefined): void {
  const { id, deployment } = service.record;
  countFailure(state, service, -1);
  updateService(state, service, { deployment: { ...deployment!, failure, failedAtProgress: failure && service.progress?.best } });
  countFailure(state, service, 1);
  state.dirty.add(service);
  for (const each of [id, ...ancestorsOf(id)]) wakeDependents(state, each);
}

/** A rollout that waits for a failed one fails too. */
export function followDependencies(state: State, service: Service): void {
  if (service.record.deployment?.phase !== "blocked") return;
  const dependencies = dependenciesOf(state, service);
  const stopped = dependencies.find((id) => state.rollouts.stopped.has(id));
  const failed = stopped ?? dependencies.find((id) => state.rollouts.failed.has(id));
  if (failed === undefined) clearFailure(state, service, "dependency");
  else failRollout(state, service, { code: "dependency", message: `its dependency ${failed} failed`, isStopped: stopped !== undefined });
}

/**
 * Call this before the changes are committed. Undoing a step, a canary or a failed rollout ends its deployment, which would let its
 * dependents start without the version that they waited for.
 */
export function stopAbandonedDependents(state: State, changes: readonly Proposed[]): void {
  const changed = new Set(changes.flatMap(({ id, action }) => (action === "none" ? [] : [id])));
  const undone = changes.filter(({ id, after, edit, runVersion }) => {
    const service = state.services.get(id);
    if (service === undefined || !(needsStep(service) || isStopped(service) || hasCanary(service))) return false;
    return after === undefined || (edit.isRollback === true && runVersion !== currentVersion(service).runVersion);
  });
  for (const id of new Set(undone.flatMap((each) => [each.id, ...ancestorsOf(each.id)]))) {
    const message = `its dependency ${id} ${state.rollouts.stopped.has(id) ? "failed" : "was rolled back or removed"}`;
    for (const dependentId of state.rollouts.dependents.get(id) ?? []) {
      const dependent = changed.has(dependentId) ? undefined : state.services.get(dependentId);
      const isWaiting = dependent?.record.deployment?.phase === "blocked" && dependenciesOf(state, dependent).includes(id);
      if (isWaiting) failRollout(state, dependent, { code: "dependency", message, isStopped: true });
    }
  }
}
