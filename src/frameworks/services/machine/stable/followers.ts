/** Tracks which revisions of the tables are in effect on the agents (22.5), and decides whether a kill must wait for them (22.6). */
import { createHash } from "node:crypto";
import type { TablesRequest } from "../../../../core/model/group-table.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import { tenantDomainIn } from "../../../common/search-domain.ts";
import { MultiMap } from "../indexes.ts";
import type { Instance } from "../instances/instance-state.ts";
import { contactTime, type State } from "../state.ts";
import { isTableInUse } from "./members.ts";
import type { FollowedTable, Follower } from "./stable-state.ts";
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
  const { stable, settings, instances } = state;
  const now = contactTime(state);
  if (now < settings.drainMs && instances.byAgent.get(agentId).size > 0) stable.returnedAgents.add(agentId);
  const expired = [...stable.followers.values().take(EXPIRIES_PER_REPORT)].filter(({ dueAt }) => dueAt + settings.drainMs <= now);
  const outdated = new Set([...expired, ...(stable.followers.has(id) ? [stable.followers.get(id)!] : [])]);
  const byKey = Map.groupBy(reported, ({ domain }) => tenantDomainIn(domain) ?? "");
  const released = outdated.values().reduce((sum, { tables }) => sum + tables.size, 0);
  if (byKey.size > released && stable.follows + byKey.size - released > MAX_FOLLOWS) {
    throw new MesarchError("exhausted", `agents already follow ${MAX_FOLLOWS} tables of stable addresses`);
  }
  const tables = new Map(Array.from(byKey, ([key, domains]) => [followedTable(state, key), domains]));
  const follower: Follower = { id, agentId, tables, dueAt: now + TABLES_POLL_MS };
  // The tables get their new follower first, so that they keep their history.
  for (const table of tables.keys()) table.followers.add(follower);
  for (const each of outdated) forget(state, each);
  if (tables.size > 0) stable.followers.set(id, follower);
  stable.follows += tables.size;
  return follower;
}

export function isBehind(state: State, follower: Follower, tables: Iterable<FollowedTable> = follower.tables.keys()): boolean {
  return Iterator.from(tables).some((table) => follower.tables.get(table)!.some(({ revision }) => revision !== refresh(state, table).revision));
}

/** Ends the follower's poll, and returns a `TablesResponse` as JSON. */
export function respondTo(state: State, follower: Follower): string {
  follower.dueAt = contactTime(state);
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
export function expectFollower({ stable }: State, instance: Instance): void {
  if (instance.app.stableAddresses !== true || instance.app.networks[0]?.mode !== "container") return;
  for (const key of stable.keysById.get(instance.record.serviceId) ?? []) stable.earlierClients.add(key, instance);
}

/** Returns when the machine must run again, so that the contact clock notices a pause. */
export function nextFollowerReview(state: State): number | undefined {
  const { stable } = state;
  if (!stable.earlierClients.isEmpty && contactTime(state) >= state.settings.drainMs) stable.earlierClients = new MultiMap();
  return stable.followers.size > 0 ? state.now + REVIEW_MS : undefined;
}

/** Whether an agent may still have a table with this service that is older than the value `since` of `changes`. */
export function isAwaitingAgents(state: State, serviceId: string, since: number): boolean {
  const { stable, settings, instances } = state;
  const now = contactTime(state);
  const isAwaited = ({ agentId, dueAt }: Follower): boolean =>
    now < dueAt + (instances.silentHosts.get(agentId) === undefined ? settings.drainMs : RETURN_MS);
  return (stable.keysById.get(serviceId) ?? []).some((key) => {
    if (now < RETURN_MS ? isTableInUse(state, key) : now < settings.drainMs && lacksEarlierAgent(state, key)) return true;
    const table = stable.tables.get(key);
    if (table === undefined) return false;
    // Each review of an instance outdates the table. One computation serves all instances that were stopped before it.
    if (table.history.values().every((changes) => changes < since)) refresh(state, table);
    const isOlder = ({ revision = "" }: { readonly revision?: string | undefined }): boolean => (table.history.get(revision) ?? -1) < since;
    const mayHaveOlder = ({ tables, sent }: Follower): boolean =>
      tables.get(table)!.some(isOlder) || (sent !== undefined && isOlder(sent.get(table)!));
    return table.followers.values().some((follower) => isAwaited(follower) && mayHaveOlder(follower));
  });
}

/** It drops the clients that need no wait, so that each is examined once. */
function lacksEarlierAgent({ stable }: State, key: string): boolean {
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
  history.set(table.current.revision, state.stable.changes);
  if (history.size > KEPT_REVISIONS) history.delete(history.keys().next().value!);
  return table.current;
}

function followedTable({ stable }: State, key: string): FollowedTable {
  const table = stable.tables.get(key) ?? { key, followers: new Set(), current: undefined, history: new Map() };
  stable.tables.set(key, table);
  return table;
}

function forget({ stable }: State, follower: Follower): void {
  stable.followers.delete(follower.id);
  stable.follows -= follower.tables.size;
  for (const table of follower.tables.keys()) {
    table.followers.delete(follower);
    if (table.followers.size > 0) continue;
    stable.tables.delete(table.key);
    stable.changed.delete(table);
  }
}
