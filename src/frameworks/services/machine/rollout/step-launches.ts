/** Asks for an offer for a release step, and records its launch before it is sent. */
import type { LaunchContext, TaskInfo } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import type { Launch } from "../../launch/launch.ts";
import { keepsOwnData } from "../../launch/one-off.ts";
import { volumeVariantsOf } from "../../launch/one-off-volumes.ts";
import { stepAppOf, stepTaskOf, stepTimeoutMs } from "../../launch/release-step.ts";
import { newStepTaskId } from "../instances/task-ids.ts";
import { stepAwaitsImageVolumes } from "../tasks/images.ts";
import { originOf, requestSingleTask } from "../tasks/task-requests.ts";
import { chooseStepAccess, VOLUME_REVIEW_MS, VOLUME_WAIT_MS } from "../tasks/volume-access.ts";
import type { Location } from "../records.ts";
import { currentVersion, type Service, type State, updateService } from "../state.ts";
import { attemptOf } from "../rules/rollout-view.ts";

/** Call it until the step is launched, because its access to the service's volumes follows their state. */
export function requestStep(state: State, service: Service): void {
  const { app, runVersion } = currentVersion(service);
  const earlier = service.waitingStep === undefined ? undefined : service.stepWait;
  if (service.waitingStep !== undefined && (earlier === undefined || earlier.access.kind === "absent")) return;
  const taskId = (service.waitingStep ??= newStepTaskId(state, app.id));
  service.stepWait = undefined;
  if (!keepsOwnData(app)) return requestOffer(state, service, taskId, stepAppOf(app));

  const variants = volumeVariantsOf(app, stepAppOf(app));
  const waitsUntil = earlier?.waitsUntil ?? state.now + VOLUME_WAIT_MS;
  const access = chooseStepAccess(state, service, { taskId, runVersion, variants, waitsUntil });
  service.stepWait = { waitsUntil, access };
  state.deadlines.setEarlier(`service:${app.id}`, state.now + VOLUME_REVIEW_MS);
  if (access.kind === earlier?.access.kind) return;
  state.tracker.remove(taskId);
  if (access.kind !== "pending") requestOffer(state, service, taskId, variants[access.kind]!, "reason" in access ? access.reason : undefined);
}

function requestOffer(state: State, service: Service, taskId: string, app: App, withoutVolumes?: string): void {
  const build = (launch: Launch, { agentId, host }: Location, { offer }: LaunchContext): TaskInfo => {
    const task = stepTaskOf({ ...launch, requiresVolumes: stepAwaitsImageVolumes(service) });
    const { runVersion } = currentVersion(service);
    const step = { taskId, attemptId: attemptOf(service), runVersion, agentId, host, origin: originOf(offer), timeoutMs: stepTimeoutMs(app) };
    service.waitingStep = undefined;
    updateService(state, service, { step: { ...step, state: "starting", withoutVolumes } });
    return task;
  };
  requestSingleTask(state, service, { taskId, app, version: () => currentVersion(service).version, build });
}

export function dropWaitingStep(state: State, service: Service): void {
  if (service.waitingStep !== undefined) state.tracker.remove(service.waitingStep);
  service.waitingStep = undefined;
}
