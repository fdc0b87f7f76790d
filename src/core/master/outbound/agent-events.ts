/** Sends AGENTS events to the frameworks that asked for them (10.12). */
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import {
  type Event_Agents,
  type Event_Agents_Agent,
  Event_Agents_State as AgentState,
  Event_Type,
} from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { lastingAttributes } from "../../views/mesos/offer.ts";
import type { AgentWatcher } from "../state/agent-watch.ts";
import type { MasterState } from "../state/state.ts";
import type { SubscriptionId } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";

/** The leader sends one event in each interval, so the list of a large cluster does not slow a failover down. */
const AGENTS_PER_EVENT = 100;
const INTERVAL_MS = 20;

export function addAgentWatcher(state: MasterState, subscription: SubscriptionId, now: number): void {
  state.agentWatch.watchers.set(subscription, { list: "due", changed: new Set() });
  schedule(state, now);
}

/** Call it after writes were undone: the events that waited for them were not sent. */
export function repeatAgentLists(state: MasterState, now: number): void {
  for (const subscription of state.agentWatch.watchers.keys()) addAgentWatcher(state, subscription, now);
}

/** Called at the end of each step. */
export function noteAgentChanges(state: MasterState, tx: Tx): void {
  const { watchers, emptied } = state.agentWatch;
  if (watchers.size + emptied.size === 0) return;
  for (const [before, change] of tx.changes()) {
    if (change.table !== "agents") continue;
    const wasEmptied = change.record?.drain === undefined && emptied.delete(change.id);
    if (wasEmptied || differs(before as AgentRecord | undefined, change.record)) noteChange(state, change.id, tx.now);
  }
}

export function setEmptied(state: MasterState, agentId: string, isEmptied: boolean, now: number): void {
  const { emptied } = state.agentWatch;
  if (emptied.has(agentId) === isEmptied) return;
  if (isEmptied) emptied.add(agentId);
  else emptied.delete(agentId);
  noteChange(state, agentId, now);
}

/** The deadline `agentEvents`. Each event has the states at the time of its own step, so a long list never overwrites a newer change. */
export function sendAgentEvent(state: MasterState, tx: Tx): void {
  const { watchers } = state.agentWatch;
  for (const [subscription, watcher] of watchers) {
    if (!state.subscriptions.byId.has(subscription)) watchers.delete(subscription);
    else if (watcher.list !== "sent" || watcher.changed.size > 0) {
      tx.send({ kind: "event", subscription, event: { type: Event_Type.AGENTS, agents: nextPage(state, watcher) } });
      watchers.delete(subscription);
      watchers.set(subscription, watcher);
      return schedule(state, tx.now);
    }
  }
}

function nextPage(state: MasterState, watcher: AgentWatcher): Event_Agents {
  const beginsList = watcher.list === "due";
  const list = watcher.list === "due" ? state.tables.agents.keys() : watcher.list;
  const ids = [...watcher.changed.values().take(list === "sent" ? AGENTS_PER_EVENT : AGENTS_PER_EVENT / 2)];
  for (const id of ids) watcher.changed.delete(id);
  let endsList = false;
  while (list !== "sent" && !endsList && ids.length < AGENTS_PER_EVENT) {
    const next = list.next();
    if (next.done === true) endsList = true;
    else ids.push(next.value);
  }
  watcher.list = endsList ? "sent" : list;
  return { agents: ids.map((id) => describe(state, id)), beginsList, endsList };
}

function describe({ tables, agentWatch }: MasterState, id: string): Event_Agents_Agent {
  const agentId = { value: id };
  const agent = tables.agents.get(id);
  if (agent?.standing?.$case !== "in") return { agentId, state: AgentState.REMOVED, hostname: agent?.info?.hostname, attributes: [] };
  const inactive = agent.drain !== undefined && agentWatch.emptied.has(id) ? AgentState.EMPTIED : AgentState.INACTIVE;
  const { hostname, domain } = agent.info ?? {};
  return { agentId, state: agent.deactivated ? inactive : AgentState.ACTIVE, hostname, attributes: lastingAttributes(agent), domain };
}

function differs(a: AgentRecord | undefined, b: AgentRecord | undefined): boolean {
  return (
    a?.standing?.$case !== b?.standing?.$case ||
    a?.deactivated !== b?.deactivated ||
    a?.info !== b?.info ||
    a?.network?.problem !== b?.network?.problem
  );
}

function noteChange(state: MasterState, agentId: string, now: number): void {
  const { watchers } = state.agentWatch;
  for (const { changed } of watchers.values()) changed.add(agentId);
  if (watchers.size > 0) schedule(state, now);
}

function schedule(state: MasterState, now: number): void {
  state.deadlines.setEarlier("agentEvents", now + INTERVAL_MS);
}
