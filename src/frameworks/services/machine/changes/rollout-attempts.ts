/** Decides what a change inherits from the rollout that it takes over. Call these before the service's record changes. */
import type { Project } from "../../../../sdk/index.ts";
import { isStep } from "../../definitions/app.ts";
import type { Proposed } from "./proposal.ts";
import { onlyScales } from "./scaling.ts";
import type { RolloutAttempt } from "../records.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";
import { hasCanary } from "../rules/canary.ts";
import { isHalted } from "../rules/rollout-rules.ts";
import { attemptOf, failureOf, isStopped, needsStep } from "../rules/rollout-view.ts";

/** Scaling continues the attempt, so it neither repeats a release step nor resumes a stopped rollout. */
export function attemptFor(state: State, service: Service, proposed: Proposed, isStepPending: boolean): RolloutAttempt {
  const { action, after, edit } = proposed;
  if (after === undefined || isRemoving(service)) return {};
  const { rollbackTo, defersScaling, wasScaled = false } = service.record.deployment ?? {};
  if (action === "restart") {
    const awaitsStep = isStepPending || after.dependencies.flatMap((id) => state.services.get(id) ?? []).some(needsStep);
    const target = rollbackTargetOf(service, proposed);
    return {
      rollbackTo: target,
      wasScaled: target === rollbackTo && wasScaled ? true : undefined,
      rolledBack: edit.rolledBack,
      defersScaling: awaitsStep || undefined,
    };
  }
  // A suspension ends the deployment, but not its canary.
  if (!isDeploying(service)) return hasCanary(service) && !isHalted(service) ? { rollbackTo, wasScaled: true } : {};
  return {
    attemptId: attemptOf(service),
    rollbackTo,
    wasScaled: action === "scale" || wasScaled,
    defersScaling: action === "scale" ? undefined : defersScaling,
    failure: isStopped(service) || scalesUpdate(service, proposed) ? failureOf(service) : undefined,
  };
}

/** Returns the version to which the service's rollout can return after the change. `proposed` is undefined if the change omits the service. */
export function rollbackToAfter(state: State, service: Service, proposed: Proposed | undefined): string | undefined {
  if (proposed !== undefined && proposed.action !== "none") return attemptFor(state, service, proposed, false).rollbackTo;
  return unfinishedRollbackTo(service);
}

function unfinishedRollbackTo(service: Service): string | undefined {
  const { deployment } = service.record;
  return isDeploying(service) || deployment?.isHalted === true || hasCanary(service) ? deployment?.rollbackTo : undefined;
}

/** `project` is that of the deploy token that makes the change, if one does. */
export function tokenProjectAfter(
  { record: { deployment } }: Service,
  { rollbackTo }: RolloutAttempt,
  project: Project | undefined,
): Project | undefined {
  if (rollbackTo === undefined) return undefined;
  if (project !== undefined) return { id: project.id, owner: project.owner };
  return deployment?.rollbackTo === rollbackTo ? deployment.tokenProject : undefined;
}

/** Whether the change only scales a service whose version is being replaced. The update then keeps its deadline and its failure. */
export function scalesUpdate(service: Service, proposed: Proposed): boolean {
  return onlyScales(proposed) && proposed.after!.instances > 0 && isDeploying(service) && service.record.deployment!.minReadyMs !== undefined;
}

/** A correction of an unfinished rollout returns to the version before both. A rollback is never rolled back. */
function rollbackTargetOf(service: Service, { after, edit, runVersion }: Proposed): string | undefined {
  if (edit.isRollback === true || isStep(after!)) return undefined;
  const { proven } = service.record;
  const inherited = service.versions.get(unfinishedRollbackTo(service) ?? "");
  const target = inherited ?? (currentVersion(service).runVersion === proven[0] ? currentVersion(service) : undefined);
  return target?.runVersion === runVersion ? undefined : target?.version;
}

/** Only a new run version gets a step, so a rollback does not repeat one that has succeeded. */
export function pendingStepsAfter(service: Service | undefined, { after, runVersion, edit }: Proposed): string[] | undefined {
  const kept = service?.record.pendingSteps?.filter((each) => service.versions.has(each));
  const hasRun = service?.versions.has(runVersion) || (edit.basedOn !== undefined && kept?.includes(edit.basedOn) !== true);
  return after?.releaseStep === undefined || hasRun ? kept : [...(kept ?? []), runVersion];
}

/** Only a new run version gets a canary, so a rollback skips it, unless that returns to a version which was never promoted. */
export function unpromotedAfter(service: Service, { after, runVersion, edit }: Proposed): string[] | undefined {
  const { unpromoted, proven, indexes } = service.record;
  const kept = unpromoted?.filter((each) => service.versions.has(each));
  const isNew = !service.versions.has(runVersion) && (edit.basedOn === undefined || kept?.includes(edit.basedOn) === true);
  const begins = after?.canary !== undefined && isNew && proven.length > 0 && indexes.length > 0;
  return begins ? [...(kept ?? []), runVersion] : kept;
}

/** A rollback abandons the version whose rollout it interrupts. Deploying that version again gives it another chance. */
export function abandonedAfter(service: Service, { runVersion, edit }: Proposed): string | undefined {
  const { abandoned } = service.record;
  const left = edit.isRollback === true && unfinishedRollbackTo(service) !== undefined ? currentVersion(service).runVersion : abandoned;
  return left === runVersion ? undefined : left;
}
