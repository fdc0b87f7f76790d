/** Reads how far a rollout and its release step have come. Each function takes constant time. */
import { briefReason } from "../../../common/waiting/brief-reason.ts";
import type { RolloutFailure, RolloutView, StepView } from "../../views.ts";
import type { StepRecord } from "../records.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";
import { hasCanary } from "./canary.ts";

/** The current version must not get instances yet. */
export function needsStep(service: Service): boolean {
  return service.record.pendingSteps?.includes(currentVersion(service).runVersion) === true && !isRemoving(service);
}

/** The step that was launched and has not ended. It can belong to an earlier attempt. */
export function liveStep({ record: { step } }: Service): StepRecord | undefined {
  return step?.state === "starting" || step?.state === "running" ? step : undefined;
}

export function attemptOf({ record: { deployment } }: Service): string {
  return deployment!.attemptId ?? deployment!.id;
}

export function failureOf(service: Service): RolloutFailure | undefined {
  return isDeploying(service) ? service.record.deployment!.failure : undefined;
}

/** The rollout has failed, and replaces no instance until a user applies a definition again. */
export function isStopped(service: Service): boolean {
  return failureOf(service)?.isStopped === true;
}

/** The current version, unless its rollout was stopped and an earlier version serves in its place. */
export function servingVersion(service: Service): string {
  const { version, runVersion } = currentVersion(service);
  const { proven } = service.record;
  const earlier = proven.find((each) => each !== runVersion);
  if (!isStopped(service) || earlier === undefined) return version;
  const isServing = earlier === proven[0] || service.instances.values().some(({ record }) => record.runVersion === earlier);
  return isServing ? earlier : version;
}

export function rollsBack(service: Service): boolean {
  return (currentVersion(service).app.autoRollback === true || hasCanary(service)) && service.record.deployment?.rollbackTo !== undefined;
}

export function rolloutView(service: Service): RolloutView | undefined {
  const { phase, rolledBack } = service.record.deployment ?? {};
  const failure = failureOf(service);
  if (failure !== undefined) return { state: "failed", failure };
  if (rolledBack !== undefined) return { state: isDeploying(service) ? "rolling_back" : "rolled_back", failure: rolledBack };
  if (!isDeploying(service) || isRemoving(service)) return undefined;
  const deadlineAt = service.progress?.deadlineAt;
  if (phase === "rolling") return { state: "rolling", deadlineAt, rollsBack: rollsBack(service) };
  return needsStep(service) && (service.waitingStep ?? liveStep(service)) !== undefined ? { state: "step", deadlineAt } : { state: "blocked" };
}

export function stepView(state: State, service: Service): StepView | undefined {
  const { waitingStep, record } = service;
  if (waitingStep !== undefined) {
    const access = service.stepWait?.access;
    const message =
      access?.kind === "pending"
        ? `the service's volumes are not free, because ${access.reason}`
        : (briefReason(state.tracker, waitingStep)?.message ?? "");
    return { state: "waiting", taskId: waitingStep, host: "", runVersion: currentVersion(service).runVersion, message };
  }
  const { step } = record;
  // The result of an earlier attempt could be mistaken for that of the coming one.
  if (step === undefined || (needsStep(service) && step !== liveStep(service) && step.attemptId !== attemptOf(service))) return undefined;
  return { state: step.state, taskId: step.taskId, host: step.host ?? "", runVersion: step.runVersion, message: step.message ?? "" };
}
