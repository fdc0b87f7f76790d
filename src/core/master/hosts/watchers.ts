/** Sends HOSTS events to the frameworks that asked for them (10.11). */
import type { TaskID } from "../../../wire/gen/mesos/v1/mesos.ts";
import { type Event_Hosts_Host, Event_Hosts_State as HostState, Event_Type } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { failedRootsOf } from "../../model/volumes/disk-report.ts";
import { taskIdOf } from "../../registry/tables.ts";
import { inSteps } from "../state/in-steps.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { SubscriptionId } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";

const HOSTS_PER_EVENT = 100;
/** The report of a failed disk can name hundreds of tasks. */
const HOSTS_PER_EVENT_WITH_DISKS = 10;
/** Changes within this time share an event. */
const BATCH_MS = 20;

export function addWatcher(state: MasterState, subscription: SubscriptionId, now: number): void {
  state.hosts.newWatchers.add(subscription);
  // With host checks turned off, nothing else starts the search for unconfirmed agents.
  if (!state.deadlines.has("hosts")) state.deadlines.set("hosts", now);
  state.deadlines.setEarlier("hostEvents", now + BATCH_MS);
}

export function noteChange(state: MasterState, agentId: string, now: number): void {
  if (state.hosts.watchers.size === 0 && !state.hasWaitingStreams) return;
  state.hosts.changed.add(agentId);
  state.deadlines.setEarlier("hostEvents", now + BATCH_MS);
}

/** Deadline `hostEvents`. */
export function due(state: MasterState, tx: Tx): void {
  const { hosts, subscriptions } = state;
  for (const watcher of hosts.watchers) if (!subscriptions.byId.has(watcher)) hosts.watchers.delete(watcher);
  if (hosts.changed.size > 0) send(state, tx, [...hosts.watchers], [...hosts.changed], false);
  hosts.changed.clear();
  // The list is not complete before the search has ended, which sets this deadline again.
  if (hosts.search !== "done") return sendEarlyVerdicts(state, tx);
  if (hosts.newWatchers.size > 0)
    send(state, tx, [...hosts.newWatchers], [...hosts.unconfirmed.union(hosts.silences).union(hosts.diskReports)], true);
  for (const watcher of hosts.newWatchers) hosts.watchers.add(watcher);
  hosts.newWatchers.clear();
}

/**
 * In a large cluster the search waits for seconds (5.3), so the verdicts of that time precede the list. Their receivers get every
 * later change, because the list does not name a host that has recovered.
 */
function sendEarlyVerdicts(state: MasterState, tx: Tx): void {
  const { watchers, newWatchers, silences, diskReports } = state.hosts;
  const uninformed = [...newWatchers.difference(watchers)];
  if (!state.hasWaitingStreams || uninformed.length === 0) return;
  // An empty event is sent too: after 10 s without any, the SDK assumes that all hosts respond.
  send(state, tx, uninformed, [...new Set(silences.keys()).union(diskReports)], false);
  for (const watcher of uninformed) watchers.add(watcher);
}

/** Each event has the states at the time of its own step, so a long list never overwrites a newer change. */
function send(state: MasterState, tx: Tx, watchers: readonly SubscriptionId[], agentIds: readonly string[], isList: boolean): void {
  const size = state.hosts.diskReports.size > HOSTS_PER_EVENT_WITH_DISKS ? HOSTS_PER_EVENT_WITH_DISKS : HOSTS_PER_EVENT;
  const pages = Math.max(1, Math.ceil(agentIds.length / size));
  const events = watchers.values().flatMap((subscription) => Array.from({ length: pages }, (_, page) => ({ subscription, page })));
  const sendPage = (next: Tx, { subscription, page }: { subscription: SubscriptionId; page: number }): void => {
    const frameworkId = state.subscriptions.byId.get(subscription)?.frameworkId;
    if (frameworkId === undefined) return;
    const ids = agentIds.slice(page * size, (page + 1) * size);
    const hosts = ids.map((id) => ({ ...describe(state, id, next.now), ...describeDisks(state, id, frameworkId) }));
    const complete = isList && page === pages - 1;
    next.send({ kind: "event", subscription, event: { type: Event_Type.HOSTS, hosts: { hosts, ...(complete && { complete }) } } });
  };
  inSteps(state, tx, events, sendPage, 1 + Math.min(agentIds.length, HOSTS_PER_EVENT));
}

function describe(state: MasterState, id: string, now: number): Event_Hosts_Host {
  const { hosts, tables } = state;
  const agentId = { value: id };
  const silence = hosts.silences.get(id);
  if (silence !== undefined) {
    // A framework that knows no failed disks takes such a host for lost too.
    const verdict = silence.kind === "silent" ? HostState.SILENT : HostState.OVERDUE;
    return { agentId, state: verdict, seconds: (now - silence.since) / 1_000, unheardSeconds: unheardMs(state, id, now) / 1_000 };
  }
  if (hosts.unconfirmed.has(id)) return { agentId, state: HostState.UNCONFIRMED };
  if (tables.agents.get(id)?.standing?.$case === "in") return { agentId, state: HostState.RESPONDING };
  return { agentId, state: HostState.REMOVED, unheardSeconds: unheardMs(state, id, now) / 1_000 };
}

/** A host that has never answered this leader may have been lost with the previous one, when the gap between the two began (5.6). */
function unheardMs(state: MasterState, id: string, now: number): number {
  const answeredAt = state.agents.answeredAt.get(id);
  if (answeredAt !== undefined) return now - answeredAt;
  const { electedAtMs, revision } = state.leadership;
  const row = state.tables.newestLeader;
  const gapMs = row?.epoch?.revision === revision ? (row.phases?.electedMs ?? 0) : 0;
  return wallClock(state, now) - electedAtMs + Math.max(0, gapMs);
}

/** A report counts only while its host answers. */
function describeDisks({ hosts, tables }: MasterState, id: string, frameworkId: string): Pick<Event_Hosts_Host, "diskFailed" | "diskFailure"> {
  if ((hosts.silences.get(id)?.kind ?? "diskFailed") !== "diskFailed") return {};
  const report = hosts.diskReports.get(id);
  const ownTasks = (launchIds: readonly string[] = []): TaskID[] =>
    launchIds.flatMap((launchId) => {
      const task = tables.tasks.get(launchId);
      return task?.frameworkId === frameworkId && task.agentId === id ? [{ value: taskIdOf(task) }] : [];
    });
  const [failingTasks, killedTasks] = [ownTasks(report?.failingLaunchIds), ownTasks(report?.killedLaunchIds)];
  return {
    ...(hosts.workDiskFailureOf(id) !== undefined && { diskFailed: true }),
    ...(report && { diskFailure: { roots: failedRootsOf(report), failingTasks, killedTasks } }),
  };
}
