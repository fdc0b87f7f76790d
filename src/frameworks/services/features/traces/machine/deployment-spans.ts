/**
 * Decides when the spans of a deployment and of its tasks begin and end.
 *
 *     | the change comes from                         | the deployment's parent         |
 *     | --------------------------------------------- | ------------------------------- |
 *     | a request                                     | the span of that request        |
 *     | the framework during a rollout, as a rollback | the deployment that it replaces |
 *     | the framework at any other time               | none: it is not traced          |
 */
import { type TaskChange, taskStateName } from "../../../../../sdk/index.ts";
import type { ChangeOrigin } from "../../../machine/feature.ts";
import type { CanaryView } from "../../../views.ts";
import type { DeploymentTrace } from "../../../machine/records.ts";
import { failureOf, liveStep } from "../../../machine/rules/rollout-view.ts";
import { isDeploying, type Service, type State } from "../../../machine/state.ts";
import { beginSpan, childOf, endSpan, keepCopy, type Outcome, Spans } from "./spans.ts";

const REPLACEMENT = "mesarch.host.replacement";

/** Call it for each service of a new deployment, while its record is still the old one. */
export function beginDeployment(state: State, service: Service, { deploymentId, request }: ChangeOrigin): DeploymentTrace | undefined {
  const replaced = isDeploying(service) ? service.record.deployment!.trace : undefined;
  const { traceparent: parent, tracestate } = request ?? replaced ?? {};
  if (parent === undefined) return undefined;
  const isRecorded = request === undefined ? replaced!.isRecorded : request.span !== undefined;
  if (!isRecorded) return { traceparent: parent, tracestate, isRecorded };
  const begun = state.of(Spans).open.get(deploymentId);
  if (begun !== undefined) return { traceparent: begun.identity, tracestate, isRecorded };

  const identity = childOf(state, parent);
  const common = { owner: service.record.owner.principal, subject: deploymentId, tracestate };
  const attributes = { "mesarch.deployment.id": deploymentId };
  if (request?.span !== undefined) keepCopy(state, { ...request.span, ...common, endTime: state.now });
  beginSpan(state, { ...common, name: "mesarch.deployment", identity, parent, startTime: state.now, attributes });
  return { traceparent: identity, tracestate, isRecorded };
}

/** A rollout that has failed may restart its instances for ever, so its trace gets no further tasks. */
export function activeTrace(service: Service): DeploymentTrace | undefined {
  return isDeploying(service) && failureOf(service) === undefined ? service.record.deployment!.trace : undefined;
}

/** `loss` is the span of the lost host whose instance the task replaces. It is the parent if there is no deployment, and otherwise a link. */
export function beginTask(
  state: State,
  service: Service,
  { key, agentId }: { key: string; agentId?: string | undefined },
  trace: DeploymentTrace,
  loss: string | undefined,
): void {
  const { id: serviceId, owner, deployment } = service.record;
  const { index, launch } = service.instances.get(key)?.record ?? {};
  const isOfLoss = trace.traceparent === loss;
  beginSpan(state, {
    name: isOfLoss ? REPLACEMENT : index === undefined ? "mesarch.deployment.step" : "mesarch.deployment.instance",
    ...(loss !== undefined && !isOfLoss && { links: [loss] }),
    owner: owner.principal,
    subject: key,
    serviceId,
    identity: childOf(state, trace.traceparent),
    parent: trace.traceparent,
    tracestate: trace.tracestate,
    startTime: state.now,
    attributes: {
      "mesarch.deployment.id": isOfLoss ? undefined : deployment!.id,
      "mesarch.service.id": serviceId,
      "mesarch.host.name": launch?.host,
      "mesarch.instance.index": index,
      "mesos.task.id": key,
      "mesos.agent.id": agentId,
    },
  });
}

/** Records the span of a canary when it is decided. */
export function recordCanary(state: State, service: Service, startTime: number, outcome: Outcome, requests: CanaryView["requests"]): void {
  const trace = activeTrace(service);
  if (trace?.isRecorded !== true) return;
  const { id, owner, deployment } = service.record;
  const attributes = {
    "mesarch.deployment.id": deployment!.id,
    "mesarch.service.id": id,
    "mesarch.canary.requests": requests?.canary.requests,
    "mesarch.canary.errors": requests && requests.canary.errors + requests.canary.unanswered,
    "mesarch.canary.baseline.requests": requests?.earlier.requests,
    "mesarch.canary.baseline.errors": requests && requests.earlier.errors + requests.earlier.unanswered,
  };
  const { traceparent: parent, tracestate } = trace;
  const identity = childOf(state, parent);
  beginSpan(state, { name: "mesarch.deployment.canary", owner: owner.principal, subject: id, identity, parent, tracestate, startTime, attributes });
  endSpan(state, id, outcome);
}

export function endTask(state: State, { task, outcome, status }: Extract<TaskChange, { type: "ended" }>): void {
  const error = status === undefined ? outcome : taskStateName(status.state);
  endSpan(state, task.key, outcome === "finished" ? { name: "finished" } : { name: "failed", error });
}

/** A failed deployment may never end, and a span is exported only when it has. So the first failure ends the span. */
export function endIfFailed(state: State, service: Service): void {
  const failure = failureOf(service);
  if (failure === undefined) return;
  const outcome: Outcome = { name: "failed", error: failure.code };
  const { open, tasks } = state.of(Spans);
  for (const taskId of tasks.get(service.record.id) ?? []) if (open.get(taskId)!.name !== REPLACEMENT) endSpan(state, taskId, outcome);
  endSpan(state, service.record.deployment!.id, outcome);
}

export function reviewTasks(state: State, serviceId: string): void {
  for (const taskId of state.of(Spans).tasks.get(serviceId) ?? []) {
    const outcome = outcomeOf(state.services.get(serviceId), taskId);
    if (outcome !== undefined) endSpan(state, taskId, outcome);
  }
}

function outcomeOf(service: Service | undefined, taskId: string): Outcome | undefined {
  const instance = service?.instances.get(taskId);
  if (instance === undefined) return service !== undefined && liveStep(service)?.taskId === taskId ? undefined : { name: "unknown" };
  const { stopReason } = instance.record;
  if (instance.isReady) return { name: "ready" };
  if (stopReason === "unhealthy") return { name: "failed", error: stopReason };
  return stopReason === undefined || stopReason === "reserving" ? undefined : { name: "stopped" };
}

/** The previous term may have stored the end of a deployment without that of its span, or have been of an earlier release. */
export function endOutdated(state: State): void {
  const { open, tasks } = state.of(Spans);
  for (const serviceId of tasks.keys()) reviewTasks(state, serviceId);
  for (const { subject, serviceId } of open.values()) {
    if (serviceId === undefined && (state.rollouts.deployments.get(subject)?.pending ?? 0) === 0) endSpan(state, subject, { name: "unknown" });
  }
}
