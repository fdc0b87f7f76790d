/** How release steps and failed rollouts are shown to people. */
import { MesarchError } from "../../util/base/errors.ts";
import { isStep } from "../../frameworks/services/definitions/app.ts";
import type { RolloutFailure, ServiceView, StepView } from "../../frameworks/services/views.ts";

export function hasEnded({ state }: StepView): boolean {
  return state === "succeeded" || state === "failed" || state === "unknown";
}

export function stepLine(step: StepView, { runVersion, rollout }: ServiceView): string {
  const { state, taskId, host, message } = step;
  if (state === "waiting") return `release step waiting: ${message}`;
  if (!hasEnded(step) && step.runVersion !== runVersion && rollout?.state === "step")
    return `waiting for the release step of an earlier version; to end it, run mesarch task kill ${taskId}`;
  return `release step ${state === "unknown" ? "lost" : state}${host === "" ? "" : ` on ${host} (task ${taskId})`}`;
}

/** For `service status`. */
export function releaseLines(view: ServiceView): string[] {
  const { releaseStep, rollout } = view;
  const error = rollout?.failure && rolloutError(view, rollout.failure);
  return [...(releaseStep ? [stepLine(releaseStep, view)] : []), ...(error ? [error.message, error.remedy!] : [])];
}

export function rolloutError(view: ServiceView, failure: RolloutFailure): MesarchError {
  const message = `the rollout of ${view.id} failed${consequenceOf(view, failure)}: ${failure.message}`;
  return new MesarchError("conflict", message, { remedy: remedyOf(view, failure) });
}

function consequenceOf({ app, counts, rollout }: ServiceView, { isStopped }: RolloutFailure): string {
  if (rollout?.state === "rolled_back") return ", and was rolled back";
  if (rollout?.state === "rolling_back") return ", and is being rolled back";
  if (!isStopped) return ", and keeps trying";
  if (isStep(app)) return ", and its dependents stay as they were";
  return counts.ready > counts.updated ? ", and the earlier version keeps serving" : "";
}

function remedyOf({ id, releaseStep, rollout, counts, waiting }: ServiceView, { code }: RolloutFailure): string {
  if (code === "dependency") return "Correct the dependency, and apply the definitions again.";
  if (code === "step_unknown") return "Check whether the step did its work. Applying the definition again runs it again.";
  if (code === "step_failed") {
    const output = releaseStep?.host ? ` Its whole output: mesarch service logs ${id}` : "";
    return `Correct the cause, and apply the definition again, which runs the step again.${output}`;
  }
  const canRollBack = rollout?.state === "failed" && counts.ready > counts.updated;
  const correction = `Apply a correction${canRollBack ? `, or run mesarch service rollback ${id}` : ""}.`;
  if (code !== "deadline") return correction;
  return `${correction} ${waiting[0]?.remedy || "If it only needs more time, raise progressDeadlineSeconds."}`;
}
