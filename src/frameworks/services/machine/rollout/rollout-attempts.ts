/** Decides what a change inherits from the rollout that it takes over. Call these before the service's record changes. */
import { isStep } from "../../definitions/app.ts";
import type { Proposed } from "../changes/proposal.ts";
import type { RolloutAttempt } from "../records.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";
import { attemptOf, failureOf, isStopped, needsStep } from "./rollout-view.ts";

/** Scaling continues the attempt, so it neither repeats a release step nor resumes a stopped rollout. */
export function attemptFor(state: State, service: Service, proposed: Proposed, isStepPending: boolean): RolloutAttempt {
  const { action, after, edit } = proposed;
  if (after === undefined || isRemoving(service)) return {};
  if (action === "restart") {
    const awaitsStep = isStepPending || after.dependencies.flatMap((id) => state.services.get(id) ?? []).some(needsStep);
    return { rollbackTo: rollbackTargetOf(service, proposed), rolledBack: edit.rolledBack, defersScaling: awaitsStep || undefined };
  }
  if (!isDeploying(service)) return {};
  const { rollbackTo, defersScaling } = service.record.deployment!;
  return {
    attemptId: attemptOf(service),
    rollbackTo,
    failure: isStopped(service) ? failureOf(service) : undefined,
    defersScaling: action === "scale" ? undefined : defersScaling,
  };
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
