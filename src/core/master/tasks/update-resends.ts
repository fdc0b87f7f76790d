/**
 * Asks agents to resend their unacknowledged updates (7.1). They do so anyway, but their pauses can grow to minutes.
 *
 *   when                             the leader asks
 *   a framework subscribes           its agents that have sent an update to this leader
 *   the store accepts writes again   the agents whose updates it could not commit
 */
import { existingKeys } from "../../../util/base/existing.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { tell } from "../outbound/to-agent.ts";
import { inSteps } from "../state/in-steps.ts";
import { confirmedStream, type MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** One round requests the updates of about as many tasks as a leader can handle until the next. */
const TASKS_PER_ROUND = 1_000;
const ROUND_PAUSE_MS = 50;
/** The cost of one framework, in items of a step. */
const FRAMEWORK_COST = 5;

export function resendFor(state: MasterState, tx: Tx, frameworkId: string): void {
  const senders = state.agents.updateSenders;
  const used = state.tables.frameworkIndex(frameworkId).agents;
  // Only the agents in both sets are asked. After a failover there are few senders.
  state.updateBacklog.toAsk.set(frameworkId, [existingKeys(senders.size < used.size ? senders : used)]);
  resendDue(state, tx, frameworkId);
}

/** The store is full, so an update of this task was dropped. */
export function requestWhenWritable({ updateBacklog: { refused } }: MasterState, { frameworkId, agentId }: TaskRecord): void {
  const agents = refused.get(frameworkId);
  if (agents === undefined) refused.set(frameworkId, new Set([agentId]));
  else agents.add(agentId);
}

/** The store accepts writes again. */
export function askForRefused(state: MasterState, tx: Tx): void {
  const { refused, toAsk } = state.updateBacklog;
  const entries = [...refused];
  refused.clear();
  const ask = (next: Tx, [frameworkId, agents]: [string, Set<string>]): void => {
    toAsk.set(frameworkId, [agents.values(), ...(toAsk.get(frameworkId) ?? [])]);
    resendDue(state, next, frameworkId);
  };
  inSteps(state, tx, entries, ask, FRAMEWORK_COST);
}

/** Deadline `resend/<framework id>`: runs one round. */
export function resendDue(state: MasterState, tx: Tx, frameworkId: string): void {
  const { toAsk } = state.updateBacklog;
  const lists = toAsk.get(frameworkId) ?? [];
  const tasksByAgent = state.tables.frameworkIndex(frameworkId).agents;
  let requested = 0;
  while (requested < TASKS_PER_ROUND) {
    if (lists.length === 0) return void toAsk.delete(frameworkId);
    const { done, value: agentId } = lists[0]!.next();
    if (done === true) {
      lists.shift();
      continue;
    }
    const stream = confirmedStream(state, agentId);
    const mayHaveUpdates = stream !== undefined && state.agents.updateSenders.has(agentId) && tasksByAgent.has(agentId);
    if (mayHaveUpdates) tell(tx, stream, { $case: "resendUpdates", value: { frameworkId } });
    requested += mayHaveUpdates ? tasksByAgent.get(agentId)! : 1;
  }
  state.deadlines.set(`resend/${frameworkId}`, tx.now + ROUND_PAUSE_MS);
}
