/**
 * Gives the calls to the masters the trace context of their deployments. A call has only one context, but an ACCEPT can launch many tasks.
 * Splitting it would let tracing change where and when tasks run.
 *
 *     | the ACCEPT launches               | its parent                                                       |
 *     | --------------------------------- | ---------------------------------------------------------------- |
 *     | one task of a deployment          | the span of that task                                            |
 *     | several, all of one deployment    | the span of the deployment                                       |
 *     | other tasks too                   | none; each task of a deployment names its own span with a label  |
 */
import { TRACEPARENT_LABEL } from "../../../../../core/model/labels.ts";
import type { TaskInfo } from "../../../../../sdk/index.ts";
import type { Call } from "../../../../common/machine-runner.ts";
import type { DeploymentTrace } from "../../../machine/records.ts";
import type { State } from "../../../machine/state.ts";
import { activeTrace } from "./deployment-spans.ts";
import { Spans } from "./spans.ts";

/** The traces of the tasks that this step launches, by task id. */
type Launches = ReadonlyMap<string, DeploymentTrace>;

export function withTrace(state: State, call: Call, launches: Launches): Call {
  if (call.type === "accept" && launches.size > 0) return tracedAccept(state, call, launches);
  if (call.type !== "kill") return call;
  const service = state.instances.byTaskId.get(call.taskId)?.service;
  const trace = service && activeTrace(service);
  return trace === undefined ? call : { ...call, trace: { traceparent: trace.traceparent, tracestate: trace.tracestate } };
}

function tracedAccept(state: State, call: Extract<Call, { type: "accept" }>, launches: Launches): Call {
  const parentOf = (taskId: string): string | undefined => state.of(Spans).open.get(taskId)?.identity ?? launches.get(taskId)?.traceparent;
  const taskIds = call.operations.flatMap(({ launch }) => launch?.taskInfos.map(idOf) ?? []);
  const [first = ""] = taskIds;
  const shared = launches.get(first);
  if (shared !== undefined && taskIds.every((id) => launches.get(id)?.traceparent === shared.traceparent)) {
    return { ...call, trace: { traceparent: taskIds.length === 1 ? parentOf(first) : shared.traceparent, tracestate: shared.tracestate } };
  }
  const operations = call.operations.map((operation) => {
    const taskInfos = operation.launch?.taskInfos.map((task) => labelled(task, parentOf(idOf(task))));
    return taskInfos === undefined ? operation : { ...operation, launch: { taskInfos } };
  });
  return { ...call, operations };
}

function labelled(task: TaskInfo, traceparent: string | undefined): TaskInfo {
  if (traceparent === undefined) return task;
  return { ...task, labels: { labels: [...(task.labels?.labels ?? []), { key: TRACEPARENT_LABEL, value: traceparent }] } };
}

function idOf({ taskId }: TaskInfo): string {
  return taskId?.value ?? "";
}
