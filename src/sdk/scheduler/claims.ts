/** Plain options for claims, with which a framework asks the master to make room for tasks that no offer fits. */
import type { Priority } from "../../core/model/offers/priority.ts";
import type { Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Claim as ClaimMessage } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { listOf, numberOf, objectOf } from "../arguments.ts";
import type { DeepPartial } from "../messages.ts";
import type { SchedulerCall } from "./calls.ts";
import { type AgentCondition, constraint } from "./offer-constraints.ts";

/** The agents that a claim's tasks accept, and the user that they run for. */
export interface ClaimTerms {
  /** An agent must meet all conditions of at least one list. Attributes of every type are compared by their text. Default: any agent. */
  readonly conditions?: readonly (readonly AgentCondition[])[] | undefined;
  readonly onePerHost?: boolean | undefined;
  /** Excludes agents from this long before their maintenance window until its end. Default: windows do not matter. */
  readonly maintenanceLeadMs?: number | undefined;
  /** The principal that a trusted framework will launch the tasks for. Its permissions apply. */
  readonly onBehalfOf?: string | undefined;
}

export interface Claim extends ClaimTerms {
  /** One for each waiting task. The offer that meets it lists it in `claims.ids`. */
  readonly ids: readonly string[];
  /** The resources of one task. */
  readonly resources: readonly DeepPartial<Resource>[];
  /** The number of arbitrary host ports that a task needs in addition. */
  readonly ports?: number | undefined;
  /** Default: the framework's first role. */
  readonly role?: string | undefined;
  /** Default: the priority of the role. */
  readonly priority?: Priority | undefined;
  readonly agentId?: string | undefined;
  /** Among agents with equally few victims, these come last. The first 64 count. */
  readonly avoidedHosts?: readonly string[] | undefined;
}

export function claimCall(claims: readonly Claim[]): SchedulerCall {
  return { kind: "REQUEST", body: { request: { requests: [], claims: { claims: listOf("claims", claims).map(claimMessage) } } }, repeatable: true };
}

export function claimMessage(claim: Claim): ClaimMessage {
  const { ids, resources, ports, role, priority, agentId, conditions, onePerHost, maintenanceLeadMs: leadMs } = objectOf("claim", claim);
  const groups = listOf("claim.conditions", conditions ?? [[]]).map((all) => ({
    attributeConstraints: listOf("claim.conditions[]", all).map((condition) => constraint(condition, "claim.conditions[][]")),
  }));
  return {
    ids: [...listOf("claim.ids", ids)],
    resources: listOf("claim.resources", resources) as Resource[],
    ports,
    role,
    priority,
    owner: claim.onBehalfOf,
    agentId: agentId === undefined ? undefined : { value: agentId },
    constraints: groups.some(({ attributeConstraints }) => attributeConstraints.length === 0) ? undefined : { groups },
    avoidedHosts: [...listOf("claim.avoidedHosts", claim.avoidedHosts ?? [])],
    onePerHost,
    maintenanceLeadSeconds: leadMs === undefined ? undefined : numberOf("claim.maintenanceLeadMs", leadMs) / 1_000,
  };
}
