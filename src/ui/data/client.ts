/** The operator service, as JSON over HTTP. */
import { type Json, OPERATOR_PATH } from "../../core/model/browser/browser-api.ts";
import type { OperatorRequest, OperatorResponse } from "../../wire/gen/mesarch/v1/operator.ts";
import { authHeaders, sessionRejected } from "../login/session.ts";
import { ApiError, errorOf, isUnavailable } from "./api-error.ts";
import { abandonRoute, leaderRoute } from "./leader-route.ts";
import { send, type SendOptions } from "./masters.ts";
import { recordQuery } from "./staleness.ts";

export type { Json };

type Call = NonNullable<OperatorRequest["call"]>;
type Answer = NonNullable<OperatorResponse["answer"]>;
type DeepPartial<T> = T extends readonly unknown[] ? T : T extends object ? { [K in keyof T]?: DeepPartial<T[K]> } : T;

export type RequestOf<Name extends Call["$case"]> = DeepPartial<Json<Extract<Call, { $case: Name }>["value"]>>;

/** The response of each query. */
interface Answers {
  getStatus: "status";
  listMasters: "masters";
  listAgents: "agents";
  listFrameworks: "frameworks";
  listTasks: "tasks";
  getTask: "tasks";
  getLeaderHistory: "leaderHistory";
  explainOffers: "offerExplanations";
  getMaintenanceSchedule: "maintenanceSchedule";
  listAgentMaintenance: "agentMaintenance";
  listChanges: "changes";
  listDrillReports: "drillReports";
  listQuotas: "quotas";
  listRoles: "roles";
  listOperations: "operations";
  findFramework: "frameworkAddress";
}

export type AnswerOf<Name extends keyof Answers> = Json<Extract<Answer, { $case: Answers[Name] }>["value"]>;

/** Like `fetch` with a path, as the logged-in user and with failover. Rejects with an ApiError unless the status is 2xx. */
export async function request(path: string, options: SendOptions = {}): Promise<Response> {
  const response = await send(path, { ...options, headers: { ...authHeaders(), ...Object.fromEntries(new Headers(options.headers)) } });
  if (response.ok) return response;
  if (response.status === 401) sessionRejected();
  throw await errorOf(response);
}

async function call(name: string, value: unknown, options: SendOptions): Promise<unknown> {
  const headers = { "Content-Type": "application/json" };
  const response = await request(`${OPERATOR_PATH}/${name}`, { ...options, method: "POST", headers, body: JSON.stringify(value) });
  const { answer } = (await response.json().catch(() => {
    throw new ApiError("unavailable", "network", "The connection to the master was lost.");
  })) as Json<OperatorResponse>;
  return answer?.value;
}

/** Queries the leader, which alone knows connections and offers. Without a leader, a standby responds from its copy of the registry. */
export async function query<Name extends keyof Answers>(name: Name, value: RequestOf<Name>, signal?: AbortSignal): Promise<AnswerOf<Name>> {
  try {
    const answer = await callLeader(name, value, signal);
    recordQuery(name, false);
    return answer as AnswerOf<Name>;
  } catch (error) {
    if (signal?.aborted || !isUnavailable(error)) throw error;
    recordQuery(name, true);
    return (await call(`${name}?stale=true`, value, { signal })) as AnswerOf<Name>;
  }
}

async function callLeader(name: string, value: unknown, signal: AbortSignal | undefined): Promise<unknown> {
  const route = leaderRoute();
  if (route !== undefined) {
    try {
      return await call(name, value, { origin: route.origin, signal: AbortSignal.any([route.signal, ...(signal ? [signal] : [])]) });
    } catch (error) {
      if (signal?.aborted || !isUnavailable(error)) throw error;
      if (error.code === "network") abandonRoute(route);
    }
  }
  return call(name, value, { signal });
}

/** Sends a command once. */
export async function command<Name extends Exclude<Call["$case"], keyof Answers>>(name: Name, value: RequestOf<Name>): Promise<void> {
  await call(name, value, { once: true });
}
