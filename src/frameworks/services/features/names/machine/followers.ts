/** Tracks which revisions of the tables are in effect on the agents (22.5), and decides whether a kill must wait for them (22.6). */
import { createHash } from "node:crypto";
import type { TablesRequest } from "../../../../../core/model/network/group-table.ts";
import { isTerminal, MesarchError, TaskState, type TaskStatus } from "../../../../../sdk/index.ts";
import { tenantDomain, tenantDomainIn } from "../../../../common/search-domain.ts";
import type { App } from "../../../definitions/app.ts";
import { parentOf } from "../../../definitions/ids.ts";
import { MultiMap } from "../../../machine/indexes.ts";
import type { Hold } from "../../../machine/instances/hold-state.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import { parseCopyTaskId, serviceIdOfTask } from "../../../machine/instances/task-ids.ts";
import { millisecondsOf } from "../../../machine/placement/placement.ts";
import { contactTime, currentVersion, type State } from "../../../machine/state.ts";
import { isTableInUse } from "./members.ts";
import { type FollowedTable, type Follower, StableState, type UnheardClient } from "./stable-state.ts";
import { groupTable } from "./tables.ts";

export const TABLES_POLL_MS = 20_000;
/**
 * A kill waits for a late agent for the limit of a drain, but only this long if its host is silent. In a new term, it also waits this
 * long for the agents whose containers the framework does not know, such as those of cron jobs.
 */
const RETURN_MS = 10_000;
/** The most time of a pause of this process that counts against the agents. */
const REVIEW_MS = 5_000;
const MAX_FOLLOWS = 200_000;
const KEPT_REVISIONS = 16;
/** A response takes no further table once it has this many characters. */
const RESPONSE_LENGTH = 1024 * 1024;
const EXPIRIES_PER_REPORT = 8;

/** Replaces the follower's earlier report. Throws "exhausted". */
export function reportFollower(state: State, id: string, reported: TablesRequest["tables"], agentId: string = id): Follower {
  const { settings, instances } = state;
  const stable = state.of(StableState);
  const now = contactTime(state);
  if (now < settings.drainMs && instances.byAgent.get(agentId).size > 0) stable.returnedAgents.add(agentId);
  const expired = expiredFollowers(state);
  const outdated = new Set([...expired, ...(stable.followers.has(id) ? [stable.followers.get(id)!] : [])]);
  const byKey = Map.groupBy(reported, ({ domain }) => tenantDomainIn(domain) ?? "");
  const released = outdated.values().reduce((sum, { tables }) => sum + tables.size, 0);
  if (byKey.size > released && stable.follows + byKey.size - released > MAX_FOLLOWS) {
    throw new MesarchError("exhausted", `agents already follow ${MAX_FOLLOWS} tables of stable addresses`);
  }
  const tables = new Map(Array.from(byKey, ([key, domains]) => [followedTable(state, key), domains]));
  const follower: Follower = { id, agentId, tables, dueAt: now + TABLES_POLL_MS, servedAt: state.now };
  for (const client of [...stable.unheard.byAgent.get(agentId)]) forgetClient(state, client);
  // The tables get their new follower first, so that they keep their history.
  for (const table of tables.keys()) table.followers.add(follower);
  for (const each of outdated) forget(state, each);
  if (tables.size > 0) stable.followers.set(id, follower);
  stable.follows += tables.size;
  return follower;
}

/** A late follower that stays moves to the end of the queue. */
function expiredFollowers(state: State): Follower[] {
  const { settings } = state;
  const stable = state.of(StableState);
  const late = [...stable.followers.values().take(EXPIRIES_PER_REPORT)].filter(({ dueAt }) => dueAt + settings.drainMs <= contactTime(state));
  const { kept = [], expired = [] } = Object.groupBy(late, (follower) => (hasClients(state, follower.agentId) ? "kept" : "expired"));
  for (const follower of kept) if (stable.followers.delete(follower.id)) stable.followers.set(follower.id, follower);
  return expired;
}

/** Their tables stay in effect, however late the agent is. */
function hasClients({ instances }: State, agentId: string, exceptTaskId?: string): boolean {
  return instances.byAgent
    .get(agentId)
    .values()
    .some(({ app, record }) => usesTable(app) && record.taskId !== exceptTaskId);
}

/** On the host's network, `stableAddresses` has no effect. */
function usesTable({ stableAddresses, networks }: App): boolean {
  return stableAddresses === true && networks[0]?.mode === "container";
}

export function isBehind(state: State, follower: Follower, tables: Iterable<FollowedTable> = follower.tables.keys()): boolean {
  return Iterator.from(tables).some((table) => follower.tables.get(table)!.some(({ revision }) => revision !== refresh(state, table).revision));
}

/** Ends the follower's poll, and returns a `TablesResponse` as JSON. */
export function respondTo(state: State, follower: Follower): string {
  follower.dueAt = contactTime(state);
  follower.servedAt = state.now;
  let entries = "";
  // Smaller tables come first, so that one tenant's large table cannot fill every response.
  const tables = Array.from(follower.tables, ([table, domains]) => ({ ...refresh(state, table), table, domains }));
  follower.sent = new Map(tables.map(({ table, revision }) => [table, { revision }]));
  for (const { revision, json, domains } of tables.sort((a, b) => a.json.length - b.json.length)) {
    for (const { domain, revision: known } of domains) {
      if (entries.length >= RESPONSE_LENGTH) break;
      if (known !== revision) entries += `,{"domain":${JSON.stringify(domain)},"revision":"${revision}","table":${json}}`;
    }
  }
  return `{"tables":[${entries.slice(1)}]}`;
}

/** Call it for each stored instance. */
export function expectFollower(state: State, instance: Instance): void {
  const stable = state.of(StableState);
  if (!usesTable(instance.app)) return;
  for (const key of stable.keysById.get(instance.record.serviceId) ?? []) stable.earlierClients.add(key, instance);
  addClient(state, instance.record.taskId, instance.record.launch!.agentId, state.now);
}

/** An unreachable task may still run after its record is deleted. The masters report it to every term, until it has ended or is gone. */
export function followClient(state: State, status: TaskStatus): void {
  const taskId = status.taskId?.value ?? "";
  const known = state.of(StableState).unheard.byTaskId.get(taskId);
  if (isTerminal(status.state) || status.state === TaskState.TASK_UNKNOWN) endClient(state, taskId, known?.agentId ?? status.agentId?.value ?? "");
  if (status.state !== TaskState.TASK_UNREACHABLE) return;
  if (known !== undefined) return void (known.hasEnded = false);
  const service = state.services.get(serviceIdOfTask(taskId));
  const app = state.instances.byTaskId.get(taskId)?.app ?? (service && currentVersion(service).app);
  const hasTable = app !== undefined && usesTable(app) && parseCopyTaskId(taskId) === undefined;
  if (hasTable) addClient(state, taskId, status.agentId?.value ?? "", millisecondsOf(status.unreachableTime) ?? state.now);
}

/** The ended clients of an agent are forgotten when it has no other client, which could have taken over their table. */
function endClient(state: State, taskId: string, agentId: string): void {
  const { unheard } = state.of(StableState);
  const client = unheard.byTaskId.get(taskId);
  if (client !== undefined) client.hasEnded = true;
  const clients = unheard.byAgent.get(agentId);
  if (clients.size === 0 || hasClients(state, agentId, taskId)) return;
  for (const each of [...clients]) if (each.hasEnded) forgetClient(state, each);
}

function addClient(state: State, taskId: string, agentId: string, servedAt: number): void {
  const { unheard, keysById } = state.of(StableState);
  const client = { taskId, agentId, keys: keysById.get(serviceIdOfTask(taskId)) ?? [], servedAt, hasEnded: false };
  unheard.byTaskId.set(taskId, client);
  unheard.byAgent.add(agentId, client);
  for (const key of client.keys) unheard.byKey.add(key, client);
}

function forgetClient(state: State, client: UnheardClient): void {
  const { unheard } = state.of(StableState);
  unheard.byTaskId.delete(client.taskId);
  unheard.byAgent.delete(client.agentId, client);
  for (const key of client.keys) unheard.byKey.delete(key, client);
}

/** Whether a container may have a table with the instance, however late its agent is. No table from the value `since` of `changes` on has it. */
export function mayBeInAgentTable(state: State, { taskId, owner, stagedAt }: Hold, since: number): boolean {
  const { keysById, unheard } = state.of(StableState);
  const serviceId = serviceIdOfTask(taskId);
  const wasServed = ({ servedAt }: Follower | UnheardClient): boolean => stagedAt <= servedAt;
  // An agent that has restarted without containers does not poll again.
  const counts = (follower: Follower): boolean =>
    wasServed(follower) && (contactTime(state) < follower.dueAt + state.settings.drainMs || hasClients(state, follower.agentId));
  const mayHaveTable = (client: UnheardClient): boolean => wasServed(client) && (!client.hasEnded || hasClients(state, client.agentId));
  return [...new Set([tenantDomain(parentOf(serviceId), owner), ...(keysById.get(serviceId) ?? [])])].some((key) => {
    if (contactTime(state) < RETURN_MS && isTableInUse(state, key)) return true;
    return unheard.byKey.get(key).values().some(mayHaveTable) || hasOlderTable(state, key, since, counts);
  });
}

/** Returns when the machine must run again, so that the contact clock notices a pause. */
export function nextFollowerReview(state: State): number | undefined {
  const stable = state.of(StableState);
  if (!stable.earlierClients.isEmpty && contactTime(state) >= state.settings.drainMs) stable.earlierClients = new MultiMap();
  return stable.followers.size > 0 ? state.now + REVIEW_MS : undefined;
}

/** Whether an agent may still have a table with this service that is older than the value `since` of `changes`. */
export function isAwaitingAgents(state: State, serviceId: string, since: number): boolean {
  const { settings, instances } = state;
  const stable = state.of(StableState);
  const now = contactTime(state);
  const isAwaited = ({ agentId, dueAt }: Follower): boolean =>
    now < dueAt + (instances.silentHosts.get(agentId) === undefined ? settings.drainMs : RETURN_MS);
  return (stable.keysById.get(serviceId) ?? []).some((key) => {
    if (now < RETURN_MS ? isTableInUse(state, key) : now < settings.drainMs && lacksEarlierAgent(state, key)) return true;
    return hasOlderTable(state, key, since, isAwaited);
  });
}

function hasOlderTable(state: State, key: string, since: number, counts: (follower: Follower) => boolean): boolean {
  const table = state.of(StableState).tables.get(key);
  if (table === undefined) return false;
  // Each review of an instance outdates the table. One computation serves all instances that were stopped before it.
  if (table.history.values().every((changes) => changes < since)) refresh(state, table);
  const isOlder = ({ revision = "" }: { readonly revision?: string | undefined }): boolean => (table.history.get(revision) ?? -1) < since;
  const mayHaveOlder = ({ tables, sent }: Follower): boolean => tables.get(table)!.some(isOlder) || (sent !== undefined && isOlder(sent.get(table)!));
  return table.followers.values().some((follower) => counts(follower) && mayHaveOlder(follower));
}

/** It drops the clients that need no wait, so that each is examined once. */
function lacksEarlierAgent(state: State, key: string): boolean {
  const stable = state.of(StableState);
  for (const client of stable.earlierClients.get(key)) {
    const isRunning = (client.phase === "staging" || client.phase === "running") && client.silence === undefined;
    if (isRunning && !stable.returnedAgents.has(client.record.launch!.agentId)) return true;
    stable.earlierClients.delete(key, client);
  }
  return false;
}

/** A revision is a hash of the content, so a takeover resends no table. */
function refresh(state: State, table: FollowedTable): NonNullable<FollowedTable["current"]> {
  const { history } = table;
  if (table.current === undefined) {
    const json = JSON.stringify(groupTable(state, table.key));
    table.current = { json, revision: createHash("sha256").update(json).digest("hex").slice(0, 32) };
    history.delete(table.current.revision);
  }
  history.set(table.current.revision, state.of(StableState).changes);
  if (history.size > KEPT_REVISIONS) history.delete(history.keys().next().value!);
  return table.current;
}

function followedTable(state: State, key: string): FollowedTable {
  const table = state.of(StableState).tables.get(key) ?? { key, followers: new Set(), current: undefined, history: new Map() };
  state.of(StableState).tables.set(key, table);
  return table;
}

function forget(state: State, follower: Follower): void {
  const stable = state.of(StableState);
  stable.followers.delete(follower.id);
  stable.follows -= follower.tables.size;
  for (const table of follower.tables.keys()) {
    table.followers.delete(follower);
    if (table.followers.size > 0) continue;
    stable.tables.delete(table.key);
    stable.changed.delete(table);
  }
}
