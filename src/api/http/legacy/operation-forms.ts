/** Reads the form bodies of `/reserve`, `/unreserve`, `/create-volumes` and `/destroy-volumes` as calls of the operator API. */
import { pools } from "../../../core/model/bounds/pools.ts";
import { type Call, Call_Type as CallType, Call_UnreserveResources as ResourceList } from "../../../wire/gen/mesos/v1/master/master.ts";
import type { AgentID, Resource } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";
import { JSON_TYPE } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";

interface Form {
  readonly agentId: AgentID;
  readonly has: (name: string) => boolean;
  /** Reads a required parameter that holds a JSON array of resources. */
  readonly resources: (name: string) => Promise<Resource[]>;
}

const calls = {
  "/reserve": async ({ agentId, has, resources }) => ({
    type: CallType.RESERVE_RESOURCES,
    reserveResources: { agentId, resources: await resources("resources"), source: has("source") ? await resources("source") : [] },
  }),
  "/unreserve": async ({ agentId, resources }) => ({
    type: CallType.UNRESERVE_RESOURCES,
    unreserveResources: { agentId, resources: await resources("resources") },
  }),
  "/create-volumes": async ({ agentId, resources }) => ({
    type: CallType.CREATE_VOLUMES,
    createVolumes: { agentId, volumes: await resources("volumes") },
  }),
  "/destroy-volumes": async ({ agentId, resources }) => ({
    type: CallType.DESTROY_VOLUMES,
    destroyVolumes: { agentId, volumes: await resources("volumes") },
  }),
} satisfies Readonly<Record<string, (form: Form) => Promise<Call>>>;

export type OperationPath = keyof typeof calls;

export const operationPaths = Object.keys(calls) as readonly OperationPath[];

export async function readOperationForm(path: OperationPath, exchange: Exchange): Promise<Call> {
  const parameters = new URLSearchParams((await exchange.body(pools.operatorCallBytes)).toString());
  const required = (name: string): string => {
    const value = parameters.get(name);
    if (value === null) throw new HttpError(400, `Missing '${name}' query parameter in the request body`);
    return value;
  };
  const resources = async (name: string): Promise<Resource[]> => {
    const json = Buffer.from(`{"agent_id":{"value":""},"resources":${required(name)}}`);
    try {
      return (await decodeMessage(exchange, ResourceList, JSON_TYPE, json)).resources;
    } catch (error) {
      if (!(error instanceof HttpError) || error.status !== 400) throw error;
      throw new HttpError(400, `Error in parsing '${name}' query parameter in the request body: ${error.message}`);
    }
  };
  return calls[path]({ agentId: { value: required("slaveId") }, has: (name) => parameters.has(name), resources });
}
