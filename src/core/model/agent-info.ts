/** How an agent is described to Mesos clients. */
import { type AgentInfo_Capability, AgentInfo_Capability_Type as Capability } from "../../wire/gen/mesos/v1/mesos.ts";
import { hostPort } from "./network/host-port.ts";

/** The default HTTP port of a Mesos agent. */
export const AGENT_HTTP_PORT = 5051;

export const agentCapabilities: readonly AgentInfo_Capability[] = [
  Capability.MULTI_ROLE,
  Capability.HIERARCHICAL_ROLE,
  Capability.RESERVATION_REFINEMENT,
  Capability.RESOURCE_PROVIDER,
  Capability.RESIZE_VOLUME,
  Capability.AGENT_OPERATION_FEEDBACK,
  Capability.AGENT_DRAINING,
  Capability.TASK_RESOURCE_LIMITS,
].map((type) => ({ type }));

/** Clients derive the address of the agent's HTTP API from its pid. */
export function agentPid(host: string, port = AGENT_HTTP_PORT): string {
  return `slave(1)@${hostPort(host, port)}`;
}
