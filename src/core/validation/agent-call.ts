/** Validates the shape of calls to the agent's Mesos operator API (Mesos 13.2). Unsupported calls are not checked. */
import { type Call, Call_Type as CallType } from "../../wire/gen/mesos/v1/agent/agent.ts";
import { INVALID, type RequiredFields, shapeError } from "./call-shape.ts";
import { containerCallError } from "./container-call.ts";

const needed: ReadonlyMap<number, RequiredFields<Call>> = new Map<number, RequiredFields<Call>>([
  [CallType.GET_METRICS, { part: "getMetrics", fields: [] }],
  [CallType.SET_LOGGING_LEVEL, { part: "setLoggingLevel", fields: ["level", "duration"] }],
  [CallType.LIST_FILES, { part: "listFiles", fields: ["path"] }],
  [CallType.READ_FILE, { part: "readFile", fields: ["path", "offset"] }],
  [CallType.LAUNCH_NESTED_CONTAINER, { part: "launchNestedContainer", fields: ["containerId"] }],
  [CallType.WAIT_NESTED_CONTAINER, { part: "waitNestedContainer", fields: ["containerId"] }],
  [CallType.KILL_NESTED_CONTAINER, { part: "killNestedContainer", fields: ["containerId"] }],
  [CallType.REMOVE_NESTED_CONTAINER, { part: "removeNestedContainer", fields: ["containerId"] }],
  [CallType.LAUNCH_NESTED_CONTAINER_SESSION, { part: "launchNestedContainerSession", fields: ["containerId"] }],
  [CallType.ATTACH_CONTAINER_INPUT, { part: "attachContainerInput", fields: ["type"] }],
  [CallType.ATTACH_CONTAINER_OUTPUT, { part: "attachContainerOutput", fields: ["containerId"] }],
  [CallType.LAUNCH_CONTAINER, { part: "launchContainer", fields: ["containerId"] }],
  [CallType.WAIT_CONTAINER, { part: "waitContainer", fields: ["containerId"] }],
  [CallType.KILL_CONTAINER, { part: "killContainer", fields: ["containerId"] }],
  [CallType.REMOVE_CONTAINER, { part: "removeContainer", fields: ["containerId"] }],
]);

const types: ReadonlySet<number | undefined> = new Set(Object.values(CallType).filter((type) => type >= 0));

/** Returns the reason if the call is malformed. */
export function agentCallError(call: Call): string | undefined {
  const shape = shapeError("agent", types, needed, call);
  if (shape !== undefined) return shape;
  const error = containerCallError(call);
  return error && `${INVALID} agent::Call: ${error}`;
}
