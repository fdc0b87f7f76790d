/** Defines how tasks, agents and frameworks are searched, filtered and sorted. */
import { memoized } from "../../../util/base/memoized.ts";
import type { ListTasks } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { AgentRecord, FrameworkRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { rolesOf } from "../../model/framework-info.ts";
import { reservationsOf } from "../../model/resources/resource-traits.ts";
import { Resources } from "../../model/resources/resources.ts";
import { stateName } from "../../model/task-state.ts";
import { drainStateOf, isUnderMaintenance } from "../../registry/agent-maintenance.ts";
import { totalOf } from "../../registry/agent-total.ts";
import type { SortKey } from "../../registry/sorted-ids.ts";
import type { Tables } from "../../registry/tables.ts";
import type { OrderedRows } from "../../registry/tables/rows.ts";
import type { TaskSummary } from "../../registry/task-summary.ts";
import { isSettled, shownState } from "../../registry/task-view.ts";
import { launchKeys } from "../launch-order.ts";
import type { LiveFacts } from "../live-facts.ts";
import { candidates } from "../task-list.ts";
import { isSummaryVisible, type ViewFilter } from "../view-filter.ts";
import { type ListSource, searchText, sortName } from "./scan.ts";

/** Ids that are read from an index at a time. */
const BATCH = 1_000;
/** Only this many of an agent's attributes, or of a framework's roles, are searched. */
const MAX_SEARCHED = 32;

export interface TaskRow {
  readonly task: TaskSummary;
  readonly isInHistory: boolean;
  readonly state: TaskState;
}

export function taskSource(tables: Tables, request: ListTasks, filter: ViewFilter): ListSource<TaskRow> {
  const { frameworkId, agentId, finished } = request;
  const hostOf = ({ task }: TaskRow): string | undefined => tables.agents.get(task.agentId)?.info?.hostname;
  return {
    states: Object.keys(TaskState).filter((name) => name.startsWith("TASK_")),
    sorts: {
      launched: ({ task }) => task.launchedAt,
      name: ({ task }) => sortName(task.instance || task.name || task.taskId),
      state: ({ state }) => stateName(state),
      host: (row) => sortName(hostOf(row)),
    },
    ids: () => candidates(tables, request),
    indexed: (after, descending) =>
      agentId === ""
        ? launchKeys(finished ? [tables.tasks, tables.history] : [tables.tasks], frameworkId || undefined, !descending, after)
        : undefined,
    row(launchId) {
      const live = tables.tasks.summary(launchId);
      const task = live ?? (finished ? tables.history.summary(launchId) : undefined);
      if (task === undefined || task.isExecutor || !isSummaryVisible(filter, task)) return undefined;
      if ((frameworkId !== "" && task.frameworkId !== frameworkId) || (agentId !== "" && task.agentId !== agentId)) return undefined;
      if (live === undefined) return { task, isInHistory: true, state: task.latestState as TaskState };
      const shown = shownState(tables, task);
      return !finished && isSettled(shown) ? undefined : { task, isInHistory: false, state: shown.state };
    },
    isIn: ({ state }, name) => stateName(state) === name,
    hasRole: ({ task }, role) => task.role === role,
    text(row, launchId) {
      const { task } = row;
      const frameworkName = filter.framework(task.frameworkId) ? tables.frameworks.get(task.frameworkId)?.info?.name : undefined;
      return searchText(task.taskId, task.name, task.instance, launchId, hostOf(row), frameworkName);
    },
  };
}

/** Parsing an agent's resources takes much longer than the rest of examining it, so the result is cached until its row changes. */
const agentFacts = memoized((record: AgentRecord) => {
  const parsed = totalOf(record);
  const total = parsed.ok ? parsed.value.resources : Resources.none;
  const { hostname, attributes = [] } = record.info ?? {};
  const pairs = attributes.slice(0, MAX_SEARCHED).map(({ name, text, scalar }) => `${name}:${text?.value ?? scalar?.value ?? ""}`);
  return {
    cpus: amountOf(total, "cpus"),
    mem: amountOf(total, "mem"),
    reservedFor: [...new Set(total.entries.flatMap(reservationsOf).map(({ role }) => role))],
    volumesOf: [...new Set(total.entries.filter(({ traits }) => traits?.volume !== undefined).map(({ role }) => role))],
    hostname: sortName(hostname),
    text: searchText(hostname, ...pairs),
  };
});

/** A standby knows no connections, so it counts every registered agent as connected. */
export function agentSource(tables: Tables, filter: ViewFilter, live: LiveFacts | undefined): ListSource<AgentRecord> {
  const isIn = (record: AgentRecord): boolean => record.standing?.$case === "in";
  const isConnected = (id: string): boolean => live?.agents.confirmed.has(id) ?? true;
  const isSilent = (id: string): boolean => live?.hosts.silences.has(id) ?? false;
  const states: Readonly<Record<string, (record: AgentRecord, id: string) => boolean>> = {
    active: (record, id) => isIn(record) && isConnected(id) && !isSilent(id) && !record.deactivated && record.drain === undefined,
    disconnected: (record, id) => isIn(record) && !isConnected(id),
    silent: (_, id) => isSilent(id),
    deactivated: (record) => isIn(record) && record.deactivated,
    draining: (record) => drainStateOf(record) === "draining",
    drained: (record) => drainStateOf(record) === "drained",
    unreachable: (record) => record.standing?.$case === "unreachableAt",
    gone: (record) => record.standing?.$case === "goneAt",
    maintenance: (record) => isUnderMaintenance(tables, record),
    reserved: (record) => agentFacts(record).reservedFor.some((role) => filter.role(role)),
    volumes: (record) => agentFacts(record).volumesOf.some((role) => filter.role(role)),
  };
  const shareInUse = (name: "cpus" | "mem") => (record: AgentRecord, id: string) => {
    let used = 0;
    for (const holding of tables.agentIndex(id).holdings) if (holding.role === "*" || filter.role(holding.role)) used += amountOf(holding.used, name);
    return used / (agentFacts(record)[name] || Infinity);
  };
  return {
    states: Object.keys(states),
    sorts: {
      id: () => 0,
      hostname: (record) => agentFacts(record).hostname,
      tasks: (_, id) => tables.agentIndex(id).launches.size - tables.agentIndex(id).executors.size,
      cpus: shareInUse("cpus"),
      mem: shareInUse("mem"),
    },
    ids: () => tables.agents.keys(),
    indexed: (after, descending) => (descending ? undefined : keysById(tables.agents, after)),
    row: (id) => tables.agents.get(id),
    isIn: (record, state, id) => states[state]!(record, id),
    hasRole: (record, role) => filter.role(role) && agentFacts(record).reservedFor.includes(role),
    text: (record, id) => `${id.toLowerCase()} ${agentFacts(record).text}`,
  };
}

export function frameworkSource(tables: Tables, filter: ViewFilter, live: LiveFacts | undefined): ListSource<FrameworkRecord> {
  const { frameworks } = tables;
  const stateOf = ({ standing }: FrameworkRecord, id: string): string => {
    if (standing?.$case === "removedAt") return "removed";
    return (live?.subscriptions.byFramework.has(id) ?? standing?.$case === "subscribed") ? "active" : "disconnected";
  };
  return {
    states: ["active", "disconnected", "removed"],
    sorts: {
      id: () => 0,
      name: ({ info }) => sortName(info?.name),
      tasks: (_, id) => tables.frameworkIndex(id).live.size,
      cpus: (_, id) => tables.frameworkIndex(id).used.get("cpus") ?? 0,
      mem: (_, id) => tables.frameworkIndex(id).used.get("mem") ?? 0,
    },
    *ids() {
      // A framework that is removed during the scan is in both lists.
      const seen = new Set<string>();
      for (const id of frameworks.present) yield (seen.add(id), id);
      for (const id of frameworks.removed()) if (!seen.has(id)) yield id;
    },
    indexed: (after, descending) => (descending ? undefined : keysById(frameworks, after)),
    row: (id) => (filter.framework(id) ? frameworks.get(id) : undefined),
    isIn: (record, state, id) => stateOf(record, id) === state,
    hasRole: ({ info }, role) => rolesOf(info).includes(role),
    text: ({ info, principal }, id) => searchText(id, info?.name, principal, ...rolesOf(info).slice(0, MAX_SEARCHED)),
  };
}

function* keysById(rows: OrderedRows<unknown>, after: SortKey | undefined): Generator<SortKey, undefined> {
  for (let last = after?.[0] ?? ""; ;) {
    const ids = rows.idsAfter(last, BATCH);
    for (const id of ids) yield [id, 0];
    if (ids.length < BATCH) return;
    last = ids.at(-1)!;
  }
}

/** In thousandths. */
function amountOf({ entries }: Resources, name: string): number {
  let sum = 0;
  for (const entry of entries) if (entry.kind === "scalar" && entry.name === name) sum += entry.value;
  return sum;
}
