/**
 * Decides when a standby may take over, and keeps the standbys waiting until then (18.5, 18.6, 18.10). The leader never chooses one: it ends
 * their streams, and the first that subscribes again wins. So a standby that hangs is never chosen.
 */
import { hostOf } from "../../model/network/host-port.ts";
import { clusterStoreLimits } from "../../model/bounds/store-limits.ts";
import { activeHost } from "../../registry/tables/stores.ts";
import { inSteps } from "../state/in-steps.ts";
import type { Input, SubscriptionId } from "../step/input.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** The least time between two checks of a silent instance. */
const RECHECK_MS = 100;
/** Under a new leader, an active instance has this long to find it, in addition to its own timeout. */
const RECONNECT_MS = 2_000;
/** The timeout of an instance whose host is silent. The verdict itself takes as long, so a lost host rarely waits for this. */
const SILENT_HOST_TIMEOUT_MS = 1.5 * clusterStoreLimits.hostHeartbeatMs;

/** Returns how much longer the active instance may be silent. 0 means that another instance may take over now. */
export function remainingMs(state: MasterState, storeId: string, now: number): number {
  const store = state.tables.stores.get(storeId)!;
  const group = state.instances.of(storeId);
  if (group.isClosed || store.generation !== state.epoch.generation || hasLeft(state, store.frameworkId)) return 0;
  if (group.isPaused) return store.takeoverAfterMs;
  const { heardAt } = group;
  const ownDeadline = (heardAt?.listening ?? RECONNECT_MS) + store.takeoverAfterMs;
  const isHostLost = hasFallenSilent(state, activeHost(store), heardAt?.monotonic ?? -Infinity);
  const hostDeadline = isHostLost ? (heardAt?.listening ?? 0) + SILENT_HOST_TIMEOUT_MS : Infinity;
  return Math.max(0, Math.min(ownDeadline, hostDeadline) - state.listening.at(now));
}

/**
 * Any agent can advertise any address, so all agents of the host must be silent. A verdict from before the instance's last heartbeat
 * is not enough, because a host that has restarted stays silent until its agent is back.
 */
function hasFallenSilent({ tables, hosts }: MasterState, host: string | undefined, heardAt: number): boolean {
  if (host === undefined) return false;
  const agentIds = tables.agents.byHost.get(host);
  if (agentIds === undefined || agentIds.size > clusterStoreLimits.agentsPerHost) return false;
  const silences = Array.from(agentIds, (id) => hosts.silences.get(id));
  if (!silences.every((silence) => silence?.kind === "silent")) return false;
  return silences.some((silence) => silence!.decidedAt > heardAt);
}

/** Called after each probe. If the agent is silent, it checks the stores whose active instances run on that agent's host. */
export function reviewHost(state: MasterState, tx: Tx, agentId: string): void {
  const agent = state.tables.agents.get(agentId);
  if (agent === undefined || state.hosts.silences.get(agentId)?.kind !== "silent") return;
  inSteps(state, tx, state.tables.stores.idsOnHost(hostOf(agent.address)), (next, storeId) => due(state, next, storeId));
}

/** Whether the framework was removed, or its row shows that its stream was closed, perhaps under an earlier leader. */
function hasLeft({ tables, subscriptions }: MasterState, frameworkId: string): boolean {
  if (!tables.frameworks.present.has(frameworkId)) return true;
  const { standing, lostByMaster } = tables.frameworks.get(frameworkId)!;
  return standing?.$case === "disconnectedAt" && !lostByMaster && !subscriptions.byFramework.has(frameworkId);
}

/** Records that the active instance is alive and connected. */
export function markAlive(state: MasterState, storeId: string, now: number, isPaused: boolean): void {
  const heardAt = { listening: state.listening.at(now), monotonic: now };
  Object.assign(state.instances.of(storeId), { heardAt, isPaused, isClosed: false });
}

export function heartbeat(state: MasterState, tx: Tx, { subscription, isPaused }: Extract<Input, { kind: "instanceAlive" }>): void {
  const storeId = storeOfSubscription(state, subscription);
  if (storeId !== undefined) markAlive(state, storeId, tx.now, isPaused);
}

/** Returns the store whose active instance has this subscription. */
export function storeOfSubscription({ subscriptions, tables }: MasterState, id: SubscriptionId): string | undefined {
  const subscription = subscriptions.byId.get(id);
  return subscription && tables.stores.idByFramework(subscription.frameworkId);
}

/** A newer stream of the same instance replaces the older one. */
export function add(state: MasterState, tx: Tx, storeId: string, instanceId: string, subscription: SubscriptionId): void {
  const { standbys } = state.instances.of(storeId);
  const older = standbys.get(instanceId);
  if (older !== undefined) wake(state, tx, older);
  standbys.set(instanceId, subscription);
  state.instances.standbys.set(subscription, { storeId, instanceId });
  state.deadlines.set(`standby/${storeId}`, tx.now + remainingMs(state, storeId, tx.now));
}

export function remove({ instances }: MasterState, subscription: SubscriptionId): void {
  const standby = instances.standbys.get(subscription);
  if (standby === undefined) return;
  instances.standbys.delete(subscription);
  instances.of(standby.storeId).standbys.delete(standby.instanceId);
}

/** Makes the standbys subscribe again, to take over or to learn of a new active instance. */
export function wakeAll(state: MasterState, tx: Tx, storeId: string): void {
  for (const subscription of state.instances.of(storeId).standbys.values()) wake(state, tx, subscription);
  state.deadlines.clear(`standby/${storeId}`);
}

/** The deadline `standby/<store id>`. */
export function due(state: MasterState, tx: Tx, storeId: string): void {
  if (state.instances.of(storeId).standbys.size === 0) return;
  const remaining = remainingMs(state, storeId, tx.now);
  if (remaining === 0) wakeAll(state, tx, storeId);
  else state.deadlines.set(`standby/${storeId}`, tx.now + Math.max(remaining, RECHECK_MS));
}

function wake(state: MasterState, tx: Tx, subscription: SubscriptionId): void {
  remove(state, subscription);
  tx.send({ kind: "closeScheduler", subscription, resubscribe: true });
}
