/** Makes each deployment one trace, from its request to the readiness of its instances. It changes no decision of the machine. */
import type { TaskChange } from "../../../../sdk/index.ts";
import type { Feature } from "../../machine/feature.ts";
import { parseStepTaskId } from "../../machine/instances/task-ids.ts";
import type { DeploymentTrace } from "../../machine/records.ts";
import type { State } from "../../machine/state.ts";
import { activeTrace, beginDeployment, beginTask, endIfFailed, endOutdated, endTask, reviewTasks } from "./machine/deployment-spans.ts";
import { endSpan, loadSpan, SPAN_PREFIX, Spans } from "./machine/spans.ts";
import { withTrace } from "./machine/traced-calls.ts";

class CurrentStep {
  /** By task id. */
  readonly launches = new Map<string, DeploymentTrace>();
  readonly changedServices = new Set<string>();
}

export const traces: Feature = {
  loaders: { [SPAN_PREFIX]: loadSpan },
  finishLoading: endOutdated,
  deploymentFields(state, service, _change, origin) {
    // An automatic rollback follows a failure immediately, before the next review.
    endIfFailed(state, service);
    const trace = beginDeployment(state, service, origin);
    return trace === undefined ? {} : { trace };
  },
  taskChanged(state, change) {
    if (change.type === "launched") noteLaunch(state, change);
    if (change.type === "ended") endTask(state, change);
    return false;
  },
  instancesChanged: noteChange,
  serviceDeleted: (state, service) => noteChange(state, service.record.id),
  review(state, service) {
    reviewTasks(state, service.record.id);
    endIfFailed(state, service);
  },
  finishStep(state) {
    const { launches, changedServices } = state.of(CurrentStep);
    state.calls = state.calls.map((call) => withTrace(state, call, launches));
    for (const serviceId of changedServices) reviewTasks(state, serviceId);
    for (const event of state.events) {
      if (event.change === "succeeded" || event.change === "superseded") endSpan(state, event.deployment.id, { name: event.change });
    }
    launches.clear();
    changedServices.clear();
    return undefined;
  },
};

function noteChange(state: State, serviceId: string): void {
  if (state.of(Spans).tasks.has(serviceId)) state.of(CurrentStep).changedServices.add(serviceId);
}

function noteLaunch(state: State, { task }: Exclude<TaskChange, { type: "orphan" }>): void {
  const service = state.instances.byTaskId.get(task.key)?.service ?? state.services.get(parseStepTaskId(task.key)?.serviceId ?? "");
  const trace = service && activeTrace(service);
  if (service === undefined || trace === undefined) return;
  state.of(CurrentStep).launches.set(task.key, trace);
  if (trace.isRecorded) beginTask(state, service, task, trace);
}
