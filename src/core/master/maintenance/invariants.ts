/** Checks the invariants of maintenance and draining between two steps (section 17). It recounts, so it is for tests and simulation. */
import {
  isEvicting,
  isOfferable,
  isSpared,
  stopsLast,
  isUnderMaintenance,
  runsAnything,
  sameUnavailability,
  unavailabilityOf,
} from "../../registry/agent-maintenance.ts";
import { isExecutor } from "../../registry/tables.ts";
import { mayRun } from "../../registry/task-view.ts";
import type { MasterState } from "../state/state.ts";
import { NEVER } from "./drain.ts";

type Report = (invariant: string, holds: boolean, detail: string) => void;

export function checkMaintenance(state: MasterState, report: Report): void {
  const { tables, deadlines, inverseOffers } = state;
  const affected = [...tables.agents].filter(([, agent]) => isUnderMaintenance(tables, agent));
  const drains = affected.filter(([, agent]) => agent.drain !== undefined);
  report("17.4 drains are counted right", drains.length === [...tables.agents.drains.values()].reduce((sum, count) => sum + count, 0), "");
  for (const [id, agent] of drains) report("17.4 a draining agent is deactivated", agent.deactivated, id);
  for (const [id, { drain }] of drains) {
    report("17.8 a safe drain has no deadline", drain?.safe === undefined || drain.drained || drain.killAt === NEVER, id);
  }
  if (!state.unfinished.isEmpty || deadlines.has("maintenanceSweep") || state.readOnly !== "") return;

  report("17.6 queued reviews have a deadline", state.agentsToReview.size === 0 || deadlines.has("maintenance"), "");
  for (const [id, agent] of affected) {
    report("17.2 an agent that is down or draining is not offered", isOfferable(tables, agent) || !state.offersByAgent.has(id), id);
    if (state.agentsToReview.has(id)) continue;
    report("17.4 the deadline of a drain is watched", (agent.drain?.safe ?? agent.drain)?.killAt === undefined || deadlines.has(`review/${id}`), id);
    report("17.4 nothing runs on a drained agent", agent.drain?.drained !== true || !runsAnything(tables, id), id);
    if (!isEvicting(tables, agent)) continue;
    for (const launchId of tables.agentIndex(id).launches) {
      const record = tables.tasks.get(launchId)!;
      if (isSpared(tables, agent, record.frameworkId) || (stopsLast(record) && !state.agentWatch.emptied.has(id))) continue;
      report("17.5 every task of an evicting agent is being killed", isExecutor(record) || !mayRun(record) || record.kill !== undefined, launchId);
    }
  }
  for (const id of inverseOffers.agentIds) {
    if (state.agentsToReview.has(id)) continue;
    const agent = tables.agents.get(id);
    const current = agent?.standing?.$case === "in" ? unavailabilityOf(tables, agent) : undefined;
    for (const offer of inverseOffers.onAgent(id)) {
      report("17.3 an inverse offer has its agent's unavailability", sameUnavailability(offer.message.unavailability, current), offer.id);
    }
  }
}
