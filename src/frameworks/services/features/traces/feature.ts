/** Makes each deployment and each loss of a host one trace, up to the readiness of the new instances. It changes no decision of the machine. */
import { type TaskChange, TaskState, type TaskStatus } from "../../../../sdk/index.ts";
import type { Feature } from "../../machine/feature.ts";
import { parseStepTaskId } from "../../machine/instances/task-ids.ts";
import { millisecondsOf } from "../../machine/placement/placement.ts";
import type { DeploymentTrace } from "../../machine/records.ts";
import type { State } from "../../machine/state.ts";
import { activeTrace, beginDeployment, beginTask, endIfFailed, endOutdated, endTask, reviewTasks } from "./machine/deployment-spans.ts";
import { applyHostReport, beginLoss, loadLoss, LOSS_PREFIX, reviewLoss } from "./machine/host-losses.ts";
import { endSpan, loadSpan, SPAN_PREFIX, Spans } from "./machine/spans.ts";
import { withTrace } from "./machine/traced-calls.ts";
import { beginVacancy, endVacancies, loadVacancy, lossReplacedBy, reviewVacancies, VACANCY_PREFIX } from "./machine/vacancies.ts";

class CurrentStep {
  /** By task id. */
  readonly launches = new Map<string, DeploymentTrace>();
  readonly changedServices = new Set<string>();
}

export const traces: Feature = {
  loaders: { [SPAN_PREFIX]: loadSpan, [LOSS_PREFIX]: loadLoss, [VACANCY_PREFIX]: loadVacancy },
  deadlines: { loss: reviewLoss },
  finishLoading: endOutdated,
  handle(state, event) {
    if (event.type === "hosts") for (const report of event.hosts) applyHostReport(state, report);
  },
  deploymentFields(state, service, _change, origin) {
    // An automatic rollback follows a failure immediately, before the next review.
    endIfFailed(state, service);
    const trace = beginDeployment(state, service, origin);
    return trace === undefined ? {} : { trace };
  },
  taskChanged(state, change) {
    if (change.type === "launched") noteLaunch(state, change);
    if (change.type === "updated" && change.status.state === TaskState.TASK_UNREACHABLE) noteUnreachable(state, change.task.key, change.status);
    if (change.type === "ended") endTask(state, change);
    return false;
  },
  instancesChanged: noteChange,
  serviceDeleted(state, { record }) {
    noteChange(state, record.id);
    endVacancies(state, record.id);
  },
  review(state, service) {
    reviewVacancies(state, service);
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
  const instance = state.instances.byTaskId.get(task.key);
  const service = instance?.service ?? state.services.get(parseStepTaskId(task.key)?.serviceId ?? "");
  if (service === undefined) return;
  const loss = instance && lossReplacedBy(state, instance);
  const ofDeployment = activeTrace(service);
  const trace = loss === undefined || ofDeployment?.isRecorded === true ? ofDeployment : { traceparent: loss, isRecorded: true };
  if (trace === undefined) return;
  state.of(CurrentStep).launches.set(task.key, trace);
  if (trace.isRecorded) beginTask(state, service, task, trace, loss);
}

/** The core may forget the instance before the next review. */
function noteUnreachable(state: State, taskId: string, { unreachableTime }: TaskStatus): void {
  const instance = state.instances.byTaskId.get(taskId);
  if (instance?.record.launch === undefined) return;
  beginLoss(state, instance.record.launch.agentId, "unreachable", Math.min(state.now, millisecondsOf(unreachableTime) ?? state.now));
  beginVacancy(state, instance);
}
