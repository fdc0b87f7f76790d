/** Validates the shape of calls to the Mesos operator API. A malformed call is rejected with 400 before any state is read (Mesos 12). */
import { limits } from "../model/bounds/limits.ts";
import { type Call, Call_Type as CallType } from "../../wire/gen/mesos/v1/master/master.ts";
import { INVALID, type RequiredFields, shapeError } from "./call-shape.ts";

const needed: ReadonlyMap<number, RequiredFields<Call>> = new Map<number, RequiredFields<Call>>([
  [CallType.GET_METRICS, { part: "getMetrics", fields: [] }],
  [CallType.SET_LOGGING_LEVEL, { part: "setLoggingLevel", fields: ["level", "duration"] }],
  [CallType.LIST_FILES, { part: "listFiles", fields: ["path"] }],
  [CallType.READ_FILE, { part: "readFile", fields: ["path", "offset"] }],
  [CallType.UPDATE_WEIGHTS, { part: "updateWeights", fields: [] }],
  [CallType.RESERVE_RESOURCES, { part: "reserveResources", fields: ["agentId"] }],
  [CallType.UNRESERVE_RESOURCES, { part: "unreserveResources", fields: ["agentId"] }],
  [CallType.CREATE_VOLUMES, { part: "createVolumes", fields: ["agentId"] }],
  [CallType.DESTROY_VOLUMES, { part: "destroyVolumes", fields: ["agentId"] }],
  [CallType.GROW_VOLUME, { part: "growVolume", fields: ["agentId", "volume", "addition"] }],
  [CallType.SHRINK_VOLUME, { part: "shrinkVolume", fields: ["agentId", "volume", "subtract"] }],
  [CallType.UPDATE_MAINTENANCE_SCHEDULE, { part: "updateMaintenanceSchedule", fields: ["schedule"] }],
  [CallType.START_MAINTENANCE, { part: "startMaintenance", fields: [] }],
  [CallType.STOP_MAINTENANCE, { part: "stopMaintenance", fields: [] }],
  [CallType.DRAIN_AGENT, { part: "drainAgent", fields: ["agentId"] }],
  [CallType.DEACTIVATE_AGENT, { part: "deactivateAgent", fields: ["agentId"] }],
  [CallType.REACTIVATE_AGENT, { part: "reactivateAgent", fields: ["agentId"] }],
  [CallType.UPDATE_QUOTA, { part: "updateQuota", fields: [] }],
  [CallType.SET_QUOTA, { part: "setQuota", fields: ["quotaRequest"] }],
  [CallType.REMOVE_QUOTA, { part: "removeQuota", fields: ["role"] }],
  [CallType.TEARDOWN, { part: "teardown", fields: ["frameworkId"] }],
  [CallType.MARK_AGENT_GONE, { part: "markAgentGone", fields: ["agentId"] }],
]);

const types: ReadonlySet<number | undefined> = new Set(Object.values(CallType).filter((type) => type >= 0));

/** Returns the reason if the call is malformed. */
export function operatorCallError(call: Call): string | undefined {
  const weights = call.updateWeights?.weightInfos.length ?? 0;
  if (types.has(call.type) && weights > limits.rolesPerFramework)
    return `${INVALID} master::Call: 'update_weights.weight_infos' has ${weights} entries; at most ${limits.rolesPerFramework} are allowed`;
  return shapeError("master", types, needed, call);
}
