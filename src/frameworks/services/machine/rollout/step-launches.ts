/** Asks for an offer for a release step, and records its launch before it is sent. */
import { forOwner, type LaunchContext, type TaskInfo } from "../../../../sdk/index.ts";
import { scalarsOf } from "../../../common/task-parts.ts";
import { type App, roleOf } from "../../definitions/app.ts";
import { assignHostPorts, wantedHostPorts } from "../../launch/launch.ts";
import { stepAppOf, stepTaskOf, stepTimeoutMs } from "../../launch/release-step.ts";
import { buildCostOf, launchContextOf, restricted } from "../instances/launches.ts";
import { newStepTaskId } from "../instances/task-ids.ts";
import { claimOf } from "../placement/claims.ts";
import { locationOf, stepPlacementOf } from "../placement/placement.ts";
import { needRole } from "../placement/roles.ts";
import { currentVersion, type Service, type State, updateService } from "../state.ts";
import { readPeer } from "../volumes/peers.ts";
import { attemptOf } from "./rollout-view.ts";

export function requestStep(state: State, service: Service): void {
  const app = stepAppOf(currentVersion(service).app);
  const taskId = newStepTaskId(state, app.id);
  service.waitingStep = taskId;
  needRole(state, roleOf(app));
  state.tracker.add({
    key: taskId,
    owner: service.record.owner.principal,
    role: roleOf(app),
    priority: app.priority,
    resources: scalarsOf(app).map((resource) => restricted(app, resource)),
    ports: wantedHostPorts(app),
    placement: stepPlacementOf(state, service, app),
    claim: () => claimOf(state, service, app),
    buildCost: buildCostOf(app),
    relaunch: "never",
    build: (context) => place(state, service, app, context),
  });
}

export function dropWaitingStep(state: State, service: Service): void {
  if (service.waitingStep !== undefined) state.tracker.remove(service.waitingStep);
  service.waitingStep = undefined;
}

/** It throws before it changes anything if a secret or a value for a template is missing. */
function place(state: State, service: Service, app: App, { key: taskId, offer, ports }: LaunchContext): TaskInfo {
  const { version, runVersion } = currentVersion(service);
  const location = locationOf(app, offer);
  const task = stepTaskOf({
    ...launchContextOf(state, service, location),
    app,
    taskId,
    version,
    index: 0,
    hostPorts: assignHostPorts(app, ports),
    readPeer: (reference) => readPeer(state, { service, app }, undefined, reference),
  });
  const { agentId, host } = location;
  const origin = { offerId: offer.id?.value ?? "", frameworkId: offer.frameworkId?.value ?? "" };
  service.waitingStep = undefined;
  const step = { taskId, attemptId: attemptOf(service), runVersion, agentId, host, origin, timeoutMs: stepTimeoutMs(app) };
  updateService(state, service, { step: { ...step, state: "starting" } });
  return forOwner(task, service.record.owner);
}
