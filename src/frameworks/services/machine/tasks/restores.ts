/** The steps after a restore of etcd: the wait for the agents, and the admin's decision. */
import { undecidedOrphans } from "./orphan-replacement.ts";
import { dropEndedOrphan, stopOrphan } from "../instances/orphans.ts";
import type { Orphan } from "../instances/orphan-state.ts";
import { currentLineage } from "../instances/task-ids.ts";
import { keys, type RestoreRecord } from "../records.ts";
import type { State } from "../state.ts";
import { holdOutdatedVolumes } from "../volumes/inventory/outdated-volumes.ts";

/** Until an agent has connected, the masters report the backup's tasks, and lack the newer ones. Agents that the backup lacks get this long. */
const SETTLE_MS = 10_000;
/** An agent that stays down, or lookups that hang, must not keep the framework from serving. */
const MAX_SETTLE_MS = 60_000;
const AGENT_CHECK_MS = 1_000;

/** Returns false if the record is of an earlier lineage. */
export function loadRestore(state: State, record: RestoreRecord): boolean {
  if (record.lineage !== currentLineage(state)) return false;
  remember(state, record);
  return true;
}

/** While this holds, the term serves nothing, so ingresses and DNS servers keep their last answers. */
export function isSettling({ settings, orphans }: State): boolean {
  return settings.isRestored === true && orphans.restore === undefined;
}

/** Returns when to call it again. */
export function settleRestore(state: State): number | undefined {
  if (!isSettling(state) || state.subscribedAt === undefined) return undefined;
  const settledAt = state.subscribedAt + (state.orphans.undescribed.size === 0 ? SETTLE_MS : MAX_SETTLE_MS);
  const dueAt = Math.max(settledAt, state.orphans.agentCheckAt);
  if (state.now < dueAt) return dueAt;
  if (state.now < state.subscribedAt + MAX_SETTLE_MS && lacksAgent(state)) {
    state.orphans.agentCheckAt = state.now + AGENT_CHECK_MS;
    return state.orphans.agentCheckAt;
  }
  holdOutdatedVolumes(state);
  save(state, false);
  return undefined;
}

/** Whether a registered agent has yet to report, although its host may be running. */
function lacksAgent({ roster, instances: { silentHosts } }: State): boolean {
  return roster
    .agents()
    .some(({ agentId, state }) => state !== "removed" && !silentHosts.isResponding(agentId) && silentHosts.get(agentId)?.state !== "silent");
}

/** The ingresses drop what they have kept, the instances without a known service are stopped, and the services replace their orphans. */
export function acceptRestore(state: State): void {
  save(state, true);
  // The acceptance has left only those that no service replaces.
  for (const orphan of leftovers(state)) stopOrphan(state, orphan);
  const ended = [...state.orphans.ended.values()];
  for (const orphan of ended) dropEndedOrphan(state, orphan);
  const ids = [...state.orphans.byService.keys(), ...ended.map(({ serviceId }) => serviceId)];
  for (const id of ids) if (state.services.has(id)) state.dirty.add(state.services.get(id)!);
}

export function leftovers(state: State): Orphan[] {
  return [...state.orphans.byService.keys()].flatMap((id) => undecidedOrphans(state, id));
}

function save(state: State, isAccepted: boolean): void {
  const record = { lineage: currentLineage(state), isAccepted };
  remember(state, record);
  state.put("", keys.restore, record);
}

function remember(state: State, record: RestoreRecord): void {
  state.orphans.restore = record;
  if (record.isAccepted) for (const feature of state.features) feature.restoreAccepted?.(state, record.lineage);
}
