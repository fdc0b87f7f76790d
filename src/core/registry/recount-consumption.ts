/** Checks the consumption that the tables maintain incrementally. It reads every row, so it is for invariants only. */
import { RoleConsumption } from "../model/offers/role-consumption.ts";
import { isTerminal } from "../model/task-state.ts";
import { totalOf } from "./agent-total.ts";
import type { Tables } from "./tables.ts";
import { standingOf } from "./tables/agents.ts";
import { resourcesOf } from "./tables/tasks.ts";

export function isConsumptionCounted({ agents, tasks, consumption }: Tables): boolean {
  const again = new RoleConsumption();
  for (const agent of agents.values()) {
    const total = standingOf(agent) === "in" ? totalOf(agent) : undefined;
    if (total?.ok === true) again.countReserved(total.value.resources, 1);
  }
  for (const task of tasks.values()) {
    if (!isTerminal(task.latestState) && standingOf(agents.get(task.agentId)) === "in") again.countHeld(task.role, resourcesOf(task), 1);
  }
  return linesOf(again) === linesOf(consumption);
}

function linesOf(consumption: RoleConsumption): string {
  return [...consumption.roles]
    .flatMap((role) => [...consumption.of(role)].map(([name, amount]) => `${role} ${name} ${amount}`))
    .sort()
    .join("\n");
}
