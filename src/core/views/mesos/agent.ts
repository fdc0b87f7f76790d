/** An agent as the Mesos master API reports it. */
import { agentPid, agentCapabilities } from "../../model/agent-info.ts";
import { hostOf } from "../../model/network/host-port.ts";
import { MESOS_VERSION } from "../../model/master-info.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Response_GetAgents_Agent as Agent } from "../../../wire/gen/mesos/v1/master/master.ts";
import { isOfferable } from "../../registry/agent-maintenance.ts";
import { totalOf } from "../../registry/agent-total.ts";
import type { Tables } from "../../registry/tables.ts";
import type { LiveFacts } from "../live-facts.ts";
import { drainInfo } from "./maintenance.ts";
import { allocated, reported } from "./resources.ts";
import { timeInfo, wallOf } from "./times.ts";

export function agentMessage(tables: Tables, id: string, record: AgentRecord, live: LiveFacts): Agent {
  const { info, deactivated, registeredMs } = record;
  const total = totalOf(record);
  const confirmedMs = wallOf(live, live.agents.confirmed.get(id)?.confirmedAt ?? NaN);
  const hasReregistered = registeredMs !== undefined && Math.floor(confirmedMs) > registeredMs;
  return {
    agentInfo: info,
    // After a failover, an agent that has not reconnected yet still counts as active (5.1).
    active: isOfferable(tables, record) && !live.agents.isLost(id),
    deactivated,
    version: MESOS_VERSION,
    pid: agentPid(hostOf(record.address) || (info?.hostname ?? ""), info?.port),
    registeredTime: timeInfo(registeredMs),
    reregisteredTime: hasReregistered ? timeInfo(confirmedMs) : undefined,
    totalResources: reported(total.ok ? total.value.resources : Resources.none),
    allocatedResources: allocated(usedOn(tables, id)),
    offeredResources: allocated([...(live.offersByAgent.get(id) ?? [])].flatMap((offer) => live.offers.get(offer) ?? [])),
    capabilities: [...agentCapabilities],
    resourceProviders: [],
    ...(record.drain && { drainInfo: drainInfo(record.drain), estimatedDrainStartTime: timeInfo(record.drain.startedMs) }),
  };
}

function* usedOn(tables: Tables, id: string): Generator<{ readonly role: string; readonly resources: Resources }> {
  for (const { role, used, clashing } of tables.agentIndex(id).holdings) {
    for (const resources of [used, ...clashing]) yield { role, resources };
  }
}
