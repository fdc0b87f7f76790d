/** Keeps the agents of machines that are down for maintenance out of the cluster (17.2). */
import type { Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import { runsAnything } from "../../registry/agent-maintenance.ts";
import { isDownInEffect } from "../../registry/held-maintenance.ts";
import type { MasterState } from "../state/state.ts";

export const MACHINE_DOWN = "its machine is down for maintenance. It joins again after `mesarch maintenance up`";

/** An agent that may still run tasks is admitted until they are killed. It is not offered meanwhile. */
export function isKeptOut({ tables, leadership }: MasterState, agentId: string, report: Report): boolean {
  if (!isDownInEffect(tables, report)) return false;
  const row = tables.agents.get(agentId);
  if (row?.generation !== leadership.generation) return (report.tasks?.count ?? 0) === 0 && row?.standing?.$case !== "in";
  return row.standing?.$case !== "in" && !runsAnything(tables, agentId);
}
