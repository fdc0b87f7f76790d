/** Maintenance and draining as the gRPC operator service reports them. */
import type { AgentMaintenance, AgentMaintenancePage, FrameworkMaintenance, ListAgentMaintenance } from "../../wire/gen/mesarch/v1/maintenance.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { maintenanceLimits } from "../model/machines.ts";
import { frameworksOn, isUnderMaintenance, responsesOf, runningExecutors, runningTasks, unavailabilityOf } from "../registry/agent-maintenance.ts";
import { isHeld } from "../registry/held-maintenance.ts";
import type { Tables } from "../registry/tables.ts";
import type { LiveFacts } from "./live-facts.ts";
import type { ViewFilter } from "./view-filter.ts";

/** One page examines this many agents, and ends once it has this many agents and frameworks: a few milliseconds of work (13.9). */
const MAX_SCANNED = 1_000;
const PAGE_ITEMS = 500;
const MAX_NAME_LENGTH = 255;

export function agentMaintenancePage(
  tables: Tables,
  { agentId, after = "" }: ListAgentMaintenance,
  filter: ViewFilter,
  live: LiveFacts | undefined,
): AgentMaintenancePage {
  const agents: AgentMaintenance[] = [];
  const ids = agentId === "" ? tables.agents.idsAfter(after, MAX_SCANNED) : [agentId];
  let items = 0;
  for (const id of ids) {
    const record = tables.agents.get(id);
    if (record === undefined || (agentId === "" && !isUnderMaintenance(tables, record))) continue;
    const view = agentMaintenance(tables, id, record, filter, live);
    agents.push(view);
    items += 1 + view.frameworks.length;
    if (items >= PAGE_ITEMS) return { agents, next: id };
  }
  return { agents, next: ids.length === MAX_SCANNED ? ids.at(-1) : undefined };
}

/** Returns the frameworks on the agent that the caller may see, with their responses to its inverse offers. */
export function frameworksAffected(tables: Tables, agentId: string, record: AgentRecord, filter: ViewFilter): FrameworkMaintenance[] {
  const responses = new Map(responsesOf(tables, record).map((response) => [response.frameworkId, response]));
  const visible = [...frameworksOn(tables, agentId)].filter((id) => filter.framework(id));
  return visible.slice(0, maintenanceLimits.responsesPerAgent).map((frameworkId) => ({
    frameworkId,
    name: tables.frameworks.get(frameworkId)?.info?.name?.slice(0, MAX_NAME_LENGTH).toWellFormed() ?? "",
    tasks: runningTasks(tables.frameworkIndex(frameworkId).tasksOn.get(agentId)),
    response: responses.get(frameworkId),
  }));
}

function agentMaintenance(tables: Tables, agentId: string, record: AgentRecord, filter: ViewFilter, live: LiveFacts | undefined): AgentMaintenance {
  const registered = live?.agents.confirmed.has(agentId) === true ? "connected" : "disconnected";
  const machine = tables.maintenance.schedule.ofAgent(record)?.machine;
  return {
    agentId,
    hostname: record.info?.hostname ?? "",
    connection: { in: registered, unreachableAt: "unreachable", goneAt: "gone" }[record.standing?.$case ?? "in"],
    machine,
    unavailability: unavailabilityOf(tables, record),
    drain: record.drain,
    tasks: runningTasks(tables.agentIndex(agentId).states),
    executors: runningExecutors(tables, agentId),
    pendingOperations: tables.operations.pendingOn(agentId).records.size,
    frameworks: frameworksAffected(tables, agentId, record, filter),
    ...((isHeld(tables, record.drain) || isHeld(tables, machine)) && { isHeld: true }),
  };
}
