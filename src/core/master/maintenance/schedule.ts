/** Stores the maintenance schedule, and applies a change of it to the agents (17.1, 17.2). */
import type { MaintenanceWindow } from "../../../wire/gen/mesarch/v1/maintenance.ts";
import { isOfferable, sameUnavailability } from "../../registry/agent-maintenance.ts";
import { SCHEDULE_ROW } from "../../registry/tables/maintenance.ts";
import * as allocation from "../offers/allocation.ts";
import * as offers from "../offers/offers.ts";
import * as notices from "../outbound/operator-events.ts";
import { inSteps } from "../state/in-steps.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { requestReview } from "../state/review-queue.ts";
import { sameContent } from "../../../util/base/same-content.ts";

/** The cost of rescinding an agent's offers and of building its event, in items of a step's budget. */
const AGENT_COST = 4;

/** Windows without machines are dropped. */
export function storeSchedule(state: MasterState, tx: Tx, given: readonly MaintenanceWindow[]): void {
  const { tables } = state;
  const before = tables.maintenance.schedule;
  const windows = given.filter(({ machines }) => machines.length > 0);
  // A repeated command leaves the row as it is, and so has no second entry in the history (31.3).
  const updatedMs = sameContent(before.record.windows, windows) ? before.record.updatedMs : Math.floor(wallClock(state, tx.now));
  const record = windows.length === 0 ? undefined : { windows, updatedMs };
  tx.put({ table: "maintenance", id: SCHEDULE_ROW, record });
  const after = tables.maintenance.schedule;
  const apply = (next: Tx, agentId: string): void => {
    const agent = tables.agents.get(agentId);
    if (agent === undefined || agent.standing?.$case === "goneAt") return;
    const [was, is] = [before.ofAgent(agent), after.ofAgent(agent)];
    const isSameMode = was?.machine.down === is?.machine.down && was?.machine.generation === is?.machine.generation;
    if (isSameMode && sameUnavailability(was?.unavailability, is?.unavailability)) return;
    // The agent's offers carry the old unavailability.
    offers.rescindAgent(state, next, agentId);
    allocation.agentActive(state, agentId, isOfferable(tables, agent), next.now);
    notices.agent(state, next, agentId);
    requestReview(state, agentId, next.now);
  };
  inSteps(state, tx, tables.agents.keys(), apply, AGENT_COST);
}
