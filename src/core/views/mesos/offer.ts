/** Builds the Mesos message for an offer, for its framework and for operators. */
import { AGENT_HTTP_PORT } from "../../model/agent-info.ts";
import { hostOf } from "../../model/network/host-port.ts";
import type { MesosForm } from "../../model/resources/resources.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { type Attribute, type ExecutorID, type Offer, type URL, Value_Type } from "../../../wire/gen/mesos/v1/mesos.ts";
import { executorIdOf, type Tables } from "../../registry/tables.ts";
import type { LiveFacts, LiveOffer } from "../live-facts.ts";
import { CUT_OFF_VALUE, NO_NETWORK_ATTRIBUTE } from "../../model/network/cluster-network.ts";
import { FAILING_RUNTIME } from "../../model/containers/runtime-failures.ts";

const NO_NETWORK: Attribute = { name: NO_NETWORK_ATTRIBUTE, type: Value_Type.TEXT, text: { value: "true" } };
const CUT_OFF = { ...NO_NETWORK, text: { value: CUT_OFF_VALUE } };

/** `form.allocationRole` is set on the offer as well as on its resources. */
export function offerMessage(tables: Tables, hosts: LiveFacts["hosts"], { id, frameworkId, agentId, resources }: LiveOffer, form: MesosForm): Offer {
  const agent = tables.agents.get(agentId);
  const unavailability = agent && tables.maintenance.schedule.ofAgent(agent)?.unavailability;
  const { hostname = "", domain } = agent?.info ?? {};
  const { allocationRole: role } = form;
  return {
    id: { value: id },
    frameworkId: { value: frameworkId },
    agentId: { value: agentId },
    hostname,
    url: agentUrl(agent),
    attributes: hosts.runtimeFailures.has(agentId) ? [...offeredAttributes(agent), FAILING_RUNTIME] : offeredAttributes(agent),
    executorIds: executorsOn(tables, agentId, frameworkId),
    ...(domain !== undefined && { domain }),
    ...(unavailability !== undefined && { unavailability }),
    ...(role !== undefined && { allocationInfo: { role } }),
    resources: resources.toMesos(form),
  };
}

export function offeredAttributes(agent: AgentRecord | undefined): Attribute[] {
  const attributes = lastingAttributes(agent);
  return agent?.network?.isCutOff === true && agent.network.problem === "" ? [...attributes, CUT_OFF] : attributes;
}

/** A failed link does not count here, because a framework may stop its tasks on an agent that no longer has what they need (29.4). */
export function lastingAttributes(agent: AgentRecord | undefined): Attribute[] {
  const attributes = agent?.info?.attributes ?? [];
  return agent?.network?.problem ? [...attributes, NO_NETWORK] : attributes;
}

export function agentUrl(agent: AgentRecord | undefined): URL {
  const { hostname = "", port = AGENT_HTTP_PORT } = agent?.info ?? {};
  return { scheme: "http", address: { hostname, ip: hostOf(agent?.address ?? "") || hostname, port }, path: "/slave(1)", query: [] };
}

/** Returns the framework's executors on the agent, which its next tasks can reuse. */
function executorsOn(tables: Tables, agentId: string, frameworkId: string): ExecutorID[] {
  const rows = [...tables.agentIndex(agentId).executors].flatMap((launchId) => tables.tasks.get(launchId) ?? []);
  return rows.filter((row) => row.frameworkId === frameworkId).map((row) => ({ value: executorIdOf(row) }));
}
