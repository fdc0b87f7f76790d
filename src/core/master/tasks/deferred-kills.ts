/**
 * Stores the kills of tasks that a restored backup lacks, and that can return with an unreachable agent (6.4).
 * The kills wait in the agent's row, and become marks when the agent's list is settled.
 */
import type { DeferredKill } from "../../../wire/gen/mesarch/v1/registry.ts";
import { limits } from "../../model/bounds/limits.ts";
import { idError } from "../../model/ids.ts";
import type { MasterState } from "../state/state.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";

/** For one framework on one agent. */
export const MAX_DEFERRED_KILLS = 256;

const NO_ROOM: Answer = {
  code: 400,
  message: "The task is unknown, and no more kills can be stored for its unreachable agent. Repeat the kill if the task returns",
};

/** Kills from an earlier absence or generation are void, because their task ids may have been used again since. */
export function deferredKillsOf(state: MasterState, agentId: string): readonly DeferredKill[] {
  const agent = state.tables.agents.get(agentId);
  const stored = agent?.deferredKills;
  if (stored === undefined || agent?.standing?.$case !== "unreachableAt") return [];
  return stored.agentTerm === agent.term && stored.generation === state.epoch.generation ? stored.kills : [];
}

/** Stores the kill if its task can return. Returns a refusal if there is no room for it. */
export function deferKill(state: MasterState, tx: Tx, agentId: string, kill: DeferredKill): Answer | undefined {
  const agent = state.tables.agents.get(agentId);
  if (agent?.standing?.$case !== "unreachableAt") return undefined;
  // An agent that has confirmed since the restore has a row for each of its tasks.
  if (agent.generation >= state.epoch.generation) return undefined;
  if (idError(kill.taskId) !== undefined) return undefined;

  const stored = deferredKillsOf(state, agentId);
  const own = stored.filter(({ frameworkId }) => frameworkId === kill.frameworkId);
  if (own.some((earlier) => covers(earlier, kill))) return undefined;
  if (own.length >= MAX_DEFERRED_KILLS) return NO_ROOM;
  if (state.nearlyFull !== "") return { code: 503, message: state.nearlyFull };

  const deferredKills = { generation: state.epoch.generation, agentTerm: agent.term, kills: [...stored, kill] };
  const change = { table: "agents", id: agentId, record: { ...agent, deferredKills } } as const;
  if (tx.sizeOf(change) > limits.infoBytes) return NO_ROOM;
  tx.put(change);
  return undefined;
}

/** The task's own grace period is not known yet, so it cannot be compared with a named one. */
function covers(earlier: DeferredKill, kill: DeferredKill): boolean {
  if (earlier.taskId !== kill.taskId) return false;
  if (earlier.graceMs === undefined || kill.graceMs === undefined) return earlier.graceMs === kill.graceMs;
  return earlier.graceMs <= kill.graceMs;
}
