/** Answers the session queue's questions about agents from the leader's tables (5.3). */
import type { AgentDirectory, AgentNeed } from "../../api/master/leadership.ts";
import { registrationDenial } from "../../core/master/state/agent-owner.ts";
import { lacks } from "../../core/master/state/lineage.ts";
import type { MasterState } from "../../core/master/state/state.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { UNRESERVED } from "../../core/model/resources/resource-entries.ts";
import { totalOf } from "../../core/registry/agent-total.ts";
import type { Tables } from "../../core/registry/tables.ts";
import { isFrameworkRemoved } from "../../core/registry/task-view.ts";
import type { Greeting } from "../../wire/gen/mesarch/v1/agents.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";

export function agentDirectory(tables: Tables, policy: MasterState["policy"]): AgentDirectory {
  const mayClaim = (caller: Caller, agentId: string): boolean => registrationDenial({ tables, policy }, { caller }, agentId) === undefined;
  return {
    mayClaim,
    idOfGreeting: (greeting) => tables.agents.idOf(greeting),
    idOfReport: ({ agentId, registrationNonce }) => agentId || (tables.agents.byNonce(registrationNonce) ?? ""),
    incarnationOf: (agentId) => tables.agents.get(agentId)?.incarnation,
    needOf: (greeting, caller) => {
      const need = needOf(tables, greeting);
      return need === "idle" || mayClaim(caller, tables.agents.idOf(greeting)) ? need : "idle";
    },
  };
}

function needOf(tables: Tables, greeting: Greeting): AgentNeed {
  // Such a greeting may prove that etcd was rolled back, which must end the leadership before it does more (9.6).
  if (greeting.actedOn !== undefined && lacks(tables, greeting.actedOn)) return "pending";
  const agentId = tables.agents.idOf(greeting);
  const row = tables.agents.get(agentId);
  if (row === undefined) return "idle";
  if (hasPendingWork(tables, agentId, row)) return "pending";
  return hasUnusedReservation(tables, agentId, row) ? "reserved" : "idle";
}

function hasPendingWork(tables: Tables, agentId: string, row: AgentRecord): boolean {
  const { orders, holdings } = tables.agentIndex(agentId);
  if (orders > 0 || tables.operations.pendingOn(agentId).records.size > 0) return true;
  if (row.hold !== undefined || row.drain?.drained === false) return true;
  // An unreachable agent has returned, or one that is gone must stop its tasks.
  if (row.standing?.$case !== "in") return true;
  for (const { frameworkId } of holdings) if (isFrameworkRemoved(tables, frameworkId)) return true;
  return false;
}

/** A framework may be waiting for this very host, for example to start a task on its volume. */
function hasUnusedReservation(tables: Tables, agentId: string, row: AgentRecord): boolean {
  const total = totalOf(row);
  if (!total.ok || total.value.resources.entries.every(({ role }) => role === UNRESERVED)) return false;
  const reserved = total.value.resources.filter(({ role }) => role !== UNRESERVED);
  return !tables.agentIndex(agentId).used.contains(reserved);
}
