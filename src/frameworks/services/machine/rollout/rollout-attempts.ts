/** Decides what a change inherits from the rollout that it takes over. Call these before the service's record changes. */
import { isStep } from "../../definitions/app.ts";
import type { Proposed } from "../changes/proposal.ts";
import { onlyScales } from "../changes/scaling.ts";
import type { RolloutAttempt } from "../records.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";
import { attemptOf, failureOf, isStopped, needsStep } from "./rollout-view.ts";

/** Scaling continues the attempt, so it neither repeats a release step nor resumes a stopped rollout. */
export function attemptFor(state: State, service: Service, proposed: Proposed, isStepPending: boolean): RolloutAttempt {
  const { action, after, edit } = proposed;
  if (after === undefined || isRemoving(service)) return {};
  const { rollbackTo, defersScaling } = service.record.deployment ?? {};
  const wasScaled = wasScaledDuring(service.record.deployment ?? {});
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
  if (!isDeploying(service)) return {};
  return {
    attemptId: attemptOf(service),
    rollbackTo,
    wasScaled: action === "scale" || wasScaled,
    defersScaling: action === "scale" ? undefined : defersScaling,
    failure: isStopped(service) || scalesUpdate(service, proposed) ? failureOf(service) : undefined,
  };
}

/** Release 0.3.0 records only that another deployment has continued the attempt, which is usually a scaling. */
export function wasScaledDuring({ wasScaled, attemptId }: RolloutAttempt): boolean {
  return wasScaled ?? attemptId !== undefined;
}

/** Whether the change only scales a service whose version is being replaced. The update then keeps its deadline and its failure. */
export function scalesUpdate(service: Service, proposed: Proposed): boolean {
  return onlyScales(proposed) && proposed.after!.instances > 0 && isDeploying(service) && service.record.deployment!.minReadyMs !== undefined;
}

/** A correction of an unfinished rollout returns to the version before both. A rollback is never rolled back. */
function rollbackTargetOf(service: Service, { after, edit, runVersion }: Proposed): string | undefined {
  if (edit.isRollback === true || isStep(after!)) return undefined;
  const { deployment, proven } = service.record;
  const inherited = isDeploying(service) || deployment?.isHalted === true ? service.versions.get(deployment!.rollbackTo ?? "") : undefined;
  const target = inherited ?? (currentVersion(service).runVersion === proven[0] ? currentVersion(service) : undefined);
  return target?.runVersion === runVersion ? undefined : target?.version;
}

/** Only a new run version gets a step, so a rollback does not repeat one that has succeeded. */
export function pendingStepsAfter(service: Service | undefined, { after, runVersion }: Proposed): string[] | undefined {
  const kept = service?.record.pendingSteps?.filter((each) => service.versions.has(each));
  return after?.releaseStep === undefined || service?.versions.has(runVersion) ? kept : [...(kept ?? []), runVersion];
}
