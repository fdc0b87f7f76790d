/** Asks for an offer for a release step, and records its launch before it is sent. */
import type { LaunchContext, TaskInfo } from "../../../../sdk/index.ts";
import type { Launch } from "../../launch/launch.ts";
import { stepAppOf, stepTaskOf, stepTimeoutMs } from "../../launch/release-step.ts";
import { newStepTaskId } from "../instances/task-ids.ts";
import { originOf, requestSingleTask } from "../tasks/task-requests.ts";
import type { Location } from "../records.ts";
import { currentVersion, type Service, type State, updateService } from "../state.ts";
import { attemptOf } from "../rules/rollout-view.ts";

export function requestStep(state: State, service: Service): void {
  const app = stepAppOf(currentVersion(service).app);
  const taskId = newStepTaskId(state, app.id);
  service.waitingStep = taskId;
  const build = (launch: Launch, { agentId, host }: Location, { offer }: LaunchContext): TaskInfo => {
    const task = stepTaskOf(launch);
    const { runVersion } = currentVersion(service);
    const step = { taskId, attemptId: attemptOf(service), runVersion, agentId, host, origin: originOf(offer), timeoutMs: stepTimeoutMs(app) };
    service.waitingStep = undefined;
    updateService(state, service, { step: { ...step, state: "starting" } });
    return task;
  };
  requestSingleTask(state, service, { taskId, app, version: () => currentVersion(service).version, build });
}

export function dropWaitingStep(state: State, service: Service): void {
  if (service.waitingStep !== undefined) state.tracker.remove(service.waitingStep);
  service.waitingStep = undefined;
}
