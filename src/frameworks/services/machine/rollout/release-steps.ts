/**
 * Runs the release step of a rollout at most once for each attempt, and one at a time for each service.
 *
 * For example, the framework stores the launch and dies. Its successor asks the master about that task. Only if the master proves that
 * the launch never arrived is there another launch. If it knows nothing, the outcome is unknown, and the rollout stops. A user who
 * applies the definition again begins a new attempt.
 */
import { repeatsStoredState } from "../../../../core/model/reconciliation.ts";
import { wasDroppedByAgent } from "../../../../core/model/task-state.ts";
import { type TaskChange, TaskState, type TaskStatus, TaskStatus_Reason as Reason, taskStateName } from "../../../../sdk/index.ts";
import { isStep } from "../../definitions/app.ts";
import { addImageVolumesOfStep, learnImage } from "../tasks/images.ts";
import { parseStepTaskId, predatesRestore } from "../instances/task-ids.ts";
import type { StepRecord } from "../records.ts";
import { currentVersion, type Service, type State, updateService } from "../state.ts";
import { recordEvent, recordFailure } from "../history/history.ts";
import { failRollout } from "./rollout-failures.ts";
import { attemptOf, liveStep } from "../rules/rollout-view.ts";
import { requestStep } from "./step-launches.ts";

type Ended = Extract<TaskChange, { type: "ended" }>;
type Result = Pick<StepRecord, "message"> & { readonly state: "succeeded" | "failed" | "unknown" };

const MAX_MESSAGE_LENGTH = 1_000;
const RELAUNCH_DELAY_MS = 1_000;
/** Failed launches that are closer together share one event, because they would otherwise fill the history. */
const SERIES_GAP_MS = 60_000;
const RESTORED = "the cluster was restored from a backup, which does not show whether the step ran";

/** Call this while the service needs its step and its dependencies are deployed. */
export function advanceStep(state: State, service: Service): void {
  const { id, step } = service.record;
  if (liveStep(service) !== undefined) return;
  if (service.waitingStep !== undefined) return requestStep(state, service);
  if (step?.attemptId === attemptOf(service)) return stopRollout(state, service, step);
  if (predatesRestore(state, attemptOf(service))) return stopRollout(state, service, { state: "unknown", message: RESTORED });
  if (state.instances.orphanSteps.get(id).size > 0) return;
  const dueAt = service.stepRetryAt ?? 0;
  if (dueAt > state.now) state.deadlines.setEarlier(`service:${id}`, dueAt);
  else requestStep(state, service);
}

function stopRollout(state: State, service: Service, step: Pick<StepRecord, "state" | "message" | "withoutVolumes">): void {
  const hasFailed = step.state === "failed";
  const lack =
    hasFailed && step.withoutVolumes !== undefined
      ? `. It ran without the service's volumes, because ${step.withoutVolumes}. If it needs them, run it at the start of cmd instead`
      : "";
  const message = `${hasFailed ? "the release step failed" : "the outcome of the release step is unknown"}: ${step.message}${lack}`;
  failRollout(state, service, { code: hasFailed ? "step_failed" : "step_unknown", message, isStopped: true });
}

export function adoptStep(state: State, service: Service): void {
  const step = liveStep(service);
  if (step === undefined) return;
  const { taskId, agentId, origin } = step;
  state.tracker.adopt(taskId, { taskId, agentId, origin, hasStarted: step.state === "running" });
}

/** Kills a live step, now or when its agent returns. */
export function giveUpStep(state: State, service: Service, message: string): void {
  const step = liveStep(service);
  if (step === undefined) return;
  state.tracker.remove(step.taskId);
  endStep(state, service, step, { state: "unknown", message });
}

/** Returns false if the change is about another kind of task. */
export function applyStepChange(state: State, change: TaskChange): boolean {
  const taskId = change.type === "orphan" ? (change.status.taskId?.value ?? "") : change.task.key;
  const parsed = parseStepTaskId(taskId);
  if (parsed === undefined) return false;
  const service = state.services.get(parsed.serviceId);
  if (service !== undefined) state.dirty.add(service);
  if (change.type === "orphan") addOrphanStep(state, taskId, parsed);
  else if (service !== undefined && liveStep(service)?.taskId === taskId) followStep(state, service, change);
  else if (change.type === "ended" && service?.waitingStep === taskId) {
    service.waitingStep = undefined;
    endStep(state, service, { taskId, attemptId: attemptOf(service), runVersion: currentVersion(service).runVersion }, resultOf(change));
  } else if (change.type === "ended" || change.task.status?.state === TaskState.TASK_UNREACHABLE) {
    state.instances.orphanSteps.delete(parsed.serviceId, taskId);
    state.tracker.remove(taskId);
  }
  return true;
}

/** A step whose record was lost in a restore may finish, because interrupting a migration is worse. Any other was given up. */
function addOrphanStep(state: State, taskId: string, { serviceId, uuid }: { serviceId: string; uuid: string }): void {
  if (state.tracker.get(taskId) !== undefined) return;
  state.tracker.adopt(taskId, { taskId });
  if (predatesRestore(state, uuid)) state.instances.orphanSteps.add(serviceId, taskId);
  else state.tracker.remove(taskId);
}

function followStep(state: State, service: Service, change: Exclude<TaskChange, { type: "orphan" }>): void {
  const step = service.record.step!;
  learnImage(state, service, step.runVersion, change.task.status);
  if (change.type === "ended") {
    if (addImageVolumesOfStep(state, service, step, change.status)) return updateService(state, service, { step: undefined });
    const isDropped = change.outcome === "never_started" && change.status?.state === TaskState.TASK_DROPPED;
    if (!isDropped) return endStep(state, service, step, resultOf(change));
    if (wasDroppedByAgent(change.status)) recordFailedLaunch(state, service, step, change.status);
    service.stepRetryAt = state.now + RELAUNCH_DELAY_MS;
    updateService(state, service, { step: undefined });
  } else if (change.task.status?.state === TaskState.TASK_UNREACHABLE) giveUpStep(state, service, `its host ${step.host} is unreachable`);
  else if (change.task.hasStarted && step.state === "starting")
    updateService(state, service, { step: { ...step, state: "running", origin: undefined } });
}

function recordFailedLaunch(state: State, service: Service, step: StepRecord, status: TaskStatus): void {
  const { taskId, agentId = "", host = "", runVersion: version } = step;
  const message = status.message?.slice(0, MAX_MESSAGE_LENGTH) ?? "";
  const before = service.lastFailure;
  const isRepeated = before?.isStep === true && before.version === version && state.now - before.at < SERIES_GAP_MS;
  recordFailure(state, service, { taskId, index: 0, isStep: true, state: "TASK_DROPPED", message, agentId, host, version, at: state.now });
  if (!isRepeated) recordEvent(state, service, { kind: "rollout", message: `the release step did not start: ${message}`, taskId });
}

function resultOf({ outcome, status, error }: Ended): Result {
  if (outcome === "finished") return { state: "succeeded" };
  if (status === undefined) return { state: "failed", message: error instanceof Error ? error.message : "its task could not be built" };
  if (status.reason === Reason.REASON_MAX_COMPLETION_TIME_REACHED)
    return { state: "failed", message: "it timed out; releaseStep.timeoutSeconds sets the limit" };
  const message = (!repeatsStoredState(status) && status.message) || `its task ended as ${taskStateName(status.state)}`;
  return { state: outcome === "unknown" ? "unknown" : "failed", message };
}

/** The result and the permission to roll out are one write. */
function endStep(state: State, service: Service, launched: Omit<StepRecord, "state">, result: Result): void {
  const { runVersion } = launched;
  const step = { ...launched, state: result.state, message: result.message?.slice(0, MAX_MESSAGE_LENGTH), origin: undefined };
  state.dirty.add(service);
  service.progress = undefined;
  if (result.state !== "succeeded") return updateService(state, service, { step });
  const { pendingSteps, proven } = service.record;
  const current = currentVersion(service);
  updateService(state, service, {
    step,
    pendingSteps: pendingSteps?.filter((each) => each !== runVersion),
    // A step of a group has no instance that could prove its version.
    proven: isStep(current.app) && current.runVersion === runVersion ? [runVersion, ...proven.slice(0, 1)] : proven,
  });
  recordEvent(state, service, { kind: "rollout", message: "the release step succeeded", taskId: step.taskId });
}
