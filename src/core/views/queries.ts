/**
 * The cluster as operators see it: their questions, answered from tables, so that a standby answers from its fold; and
 * from the leader's own state where that knows more (streams, offers).
 */
import type { ListTasks, OperatorEvent, OperatorRequest, OperatorResponse, Status } from "../../wire/gen/mesarch/v1/operator.ts";
import { cleanText } from "../../util/base/clean-text.ts";
import type { Caller } from "../model/access/caller.ts";
import { assignedUser, denial, type Policy } from "../authorization/policy.ts";
import { storedReports } from "../registry/drill-reports.ts";
import type { OrderedRows } from "../registry/tables/rows.ts";
import type { Tables } from "../registry/tables.ts";
import { frameworkAddress } from "./framework-address.ts";
import { dumpError, dumpPage } from "./registry-dump.ts";
import { leadershipDetails } from "./details.ts";
import type { LiveFacts } from "./live-facts.ts";
import { agentMaintenancePage } from "./maintenance.ts";
import { agentView, frameworkView, statusView, taskView } from "./records.ts";
import * as find from "../registry/lookup.ts";
import { viewFilterFor, isSummaryVisible, isTaskVisible } from "./view-filter.ts";
import { withVisibleResources } from "./visible-resources.ts";
import { quotaViews } from "./quota.ts";
import { storeView } from "./stores.ts";
import { presentTasksPage, tasksPage } from "./task-list.ts";
import { operationsPage } from "./operations.ts";

export { agentView, frameworkView, taskView } from "./records.ts";

export type OperatorAnswer = NonNullable<OperatorResponse["answer"]>;
export type OperatorCall = NonNullable<OperatorRequest["call"]>;

export type RefusalCode = "notFound" | "invalid" | "refused" | "conflict" | "unavailable";

export interface Refusal {
  readonly refused: RefusalCode;
  readonly message: string;
}

/** Agents or frameworks in one answer: some milliseconds' worth (13.9). */
const PAGE = 250;
const DEFAULT_LEADERS = 20;

/** Who asks, and what holds for it. */
export interface Asker {
  readonly policy: Policy;
  readonly caller: Caller;
}

/** What a standby answers: nothing to orders, and nothing when it finds nothing, since the leader may know better. */
export function answerFromTables(
  tables: Tables,
  live: LiveFacts | undefined,
  request: OperatorRequest,
  asker: Asker,
): OperatorAnswer | undefined {
  const outcome = request.call === undefined ? undefined : read(tables, request.call, asker, live);
  return outcome === undefined || "refused" in outcome ? undefined : outcome;
}

/** Where a snapshot goes on: with the rows of this table behind that key, each as it is when it is taken. */
export interface SnapshotCursor {
  readonly table: "agents" | "frameworks" | "tasks";
  readonly after: string;
}

/** In this order, as a task names its agent and its framework. */
const SNAPSHOT_TABLES = ["agents", "frameworks", "tasks"] as const;

/**
 * The next agents, frameworks and tasks, each as it is now: for a new subscriber of events, between the news. What is added
 * meanwhile is news, too, and need not be on a page.
 */
export function snapshotEvents(
  tables: Tables,
  live: LiveFacts,
  from: SnapshotCursor | undefined,
  count: number,
  { policy, caller }: Asker,
): { readonly events: readonly OperatorEvent[]; readonly next: SnapshotCursor | undefined } {
  const sight = viewFilterFor(tables, policy, caller);
  const events: OperatorEvent[] = [];
  let after = from?.after ?? "";
  for (const table of SNAPSHOT_TABLES.slice(SNAPSHOT_TABLES.indexOf(from?.table ?? "agents"))) {
    const room = count - events.length;
    const ids = tables[table].idsAfter(after, room);
    for (const id of ids) {
      if (table === "tasks" && (tables.tasks.summary(id)!.isExecutor || !isSummaryVisible(sight, tables.tasks.summary(id)!))) continue;
      if (table === "frameworks" && !sight.framework(id)) continue;
      const event = eventOf(tables, live, table, id);
      events.push({ epoch: { ...live.epoch }, revision: 0, event: table === "agents" ? withVisibleResources(event, sight) : event });
    }
    if (ids.length === room) return { events, next: { table, after: ids.at(-1) ?? after } };
    after = "";
  }
  return { events, next: undefined };
}

function eventOf(tables: Tables, live: LiveFacts, table: SnapshotCursor["table"], id: string): OperatorEvent["event"] {
  switch (table) {
    case "agents":
      return { $case: "agent", value: agentView(tables, id, tables.agents.get(id)!, live) };
    case "frameworks":
      return { $case: "framework", value: frameworkView(tables, id, tables.frameworks.get(id)!, live) };
    case "tasks":
      return { $case: "task", value: taskView(tables, tables.tasks.get(id)!) };
  }
}

/**
 * The answer to a question; undefined for an order. Of masters and the store only the caller knows more.
 *
 * @param live the leader's state, absent on a standby.
 */
export function read(tables: Tables, call: OperatorCall, { policy, caller }: Asker, live?: LiveFacts): OperatorAnswer | Refusal | undefined {
  const denied = isQuestion(call) ? denial(policy, caller, actionOf(call, caller)) : undefined;
  if (denied !== undefined) return { refused: "refused", message: denied };
  const sight = viewFilterFor(tables, policy, caller);
  switch (call.$case) {
    case "listAgents": {
      const { ids, next } = page(tables.agents, call.value.after);
      const agents = ids.map((id) => withVisibleResources(agentView(tables, id, tables.agents.get(id)!, live), sight));
      return { $case: "agents", value: { agents, next } };
    }
    case "listFrameworks": {
      const { ids, next } = page(tables.frameworks, call.value.after);
      const frameworks = ids.filter(sight.framework).map((id) => frameworkView(tables, id, tables.frameworks.get(id)!, live));
      return { $case: "frameworks", value: { frameworks, next } };
    }
    case "listStores": {
      const { ids, next } = page(tables.stores, call.value.after);
      const visible = ids.filter((id) => denial(policy, caller, "viewStore", { owner: tables.stores.get(id)!.principal }) === undefined);
      return { $case: "stores", value: { stores: visible.map((id) => storeView(tables, id)), next } };
    }
    case "listTasks":
      return { $case: "tasks", value: tasksPage(tables, call.value, sight) };
    case "listOperations":
      return { $case: "operations", value: operationsPage(tables, call.value, sight) };
    case "listQuotas":
      return { $case: "quotas", value: quotaViews(tables, sight) };
    case "getTask":
      // Of the others not even the names are told.
      return taskAnswer(tables, find.findTask(tables, call.value.id, (record) => isTaskVisible(sight, record)), call.value.id);
    case "getLeaderHistory": {
      const limit = call.value.limit === 0 ? DEFAULT_LEADERS : call.value.limit;
      const leaders = [...tables.leaders.values()].sort((a, b) => b.number - a.number).slice(0, limit).map(leadershipDetails);
      return { $case: "leaderHistory", value: { leaders } };
    }
    case "dumpRegistry": {
      const error = dumpError(call.value);
      if (error !== undefined) return { refused: "invalid", message: error };
      return { $case: "registry", value: dumpPage(tables, call.value, denial(policy, caller, "dumpSecrets") === undefined) };
    }
    case "findFramework": {
      const found = frameworkAddress(tables, policy, caller, call.value.name);
      return found.ok ? { $case: "frameworkAddress", value: found.value } : { refused: "notFound", message: found.error };
    }
    case "getHostAccess": {
      const { access, digest, omittedHosts } = tables.agents.accessList.current(tables.meta);
      const sources = call.value.knownDigest === digest ? undefined : access.sources;
      const allowed = tables.meta?.hostAccess?.allowed ?? [];
      const publicPorts = tables.meta?.hostAccess?.publicPorts ?? { entries: [] };
      return { $case: "hostAccess", value: { isRestricted: access.isRestricted, allowed, sources, digest, omittedHosts, publicPorts } };
    }
    case "listDrillReports":
      return refusal(denial(policy, caller, "viewDrillReports")) ?? { $case: "drillReports", value: { reports: storedReports(tables).map(({ json }) => json) } };
    case "getMaintenanceSchedule":
      return refusal(denial(policy, caller, "viewMaintenanceSchedule")) ?? { $case: "maintenanceSchedule", value: tables.maintenance.schedule.record };
    case "listAgentMaintenance":
      return (
        refusal(denial(policy, caller, "viewMaintenanceStatus")) ?? { $case: "agentMaintenance", value: agentMaintenancePage(tables, call.value, sight, live) }
      );
    case "getStatus":
      return { $case: "status", value: { ...status(tables, live, call.value.overview === true), ...policyStatus(policy, caller) } };
    case "listMasters":
      return { $case: "masters", value: { masters: [] } };
    default:
      return undefined;
  }
}

/** A deployer needs to find the services framework, and to know whether the cluster has a network. */
function actionOf(call: OperatorCall, { project }: Caller): "dumpRegistry" | "viewCluster" | "watchLeader" {
  const isLookup = call.$case === "findFramework" || (call.$case === "getStatus" && call.value.overview !== true);
  return project !== undefined && isLookup ? "watchLeader" : call.$case === "dumpRegistry" ? "dumpRegistry" : "viewCluster";
}

/** Answers `getTask` as `read` does, over several steps: the page of a task that has left the history keeps asking for it. */
export function* searchTask(tables: Tables, id: string, { policy, caller }: Asker): Generator<undefined, OperatorAnswer | Refusal> {
  const filter = viewFilterFor(tables, policy, caller);
  return refusal(denial(policy, caller, "viewCluster")) ?? taskAnswer(tables, yield* find.searchTask(tables, id, (record) => isTaskVisible(filter, record)), id);
}

/** Answers `listTasks` as `read` does, over several turns of a standby. */
export function* listTasks(tables: Tables, request: ListTasks, { policy, caller }: Asker): Generator<undefined, OperatorAnswer | Refusal> {
  const filter = viewFilterFor(tables, policy, caller);
  return refusal(denial(policy, caller, "viewCluster")) ?? { $case: "tasks", value: yield* presentTasksPage(tables, request, filter) };
}

function taskAnswer(tables: Tables, found: find.Found, id: string): OperatorAnswer | Refusal {
  if (found.kind !== "found") return notFound(found, id);
  return { $case: "tasks", value: { tasks: [taskView(tables, found.record, found.finished)], truncated: false } };
}

/** The queries that `read` answers. Every call that is not listed here or in `LEADER_QUERIES` needs an entry in the command table. */
const TABLE_QUERIES = [
  "getStatus",
  "listMasters",
  "listAgents",
  "listFrameworks",
  "listStores",
  "listTasks",
  "listOperations",
  "listQuotas",
  "getTask",
  "getLeaderHistory",
  "getMaintenanceSchedule",
  "listAgentMaintenance",
  "dumpRegistry",
  "findFramework",
  "getHostAccess",
  "listDrillReports",
] as const;
const LEADER_QUERIES = ["explainOffers", "listChanges", "listCredentials", "listRoles"] as const;

export type QueryName = (typeof TABLE_QUERIES | typeof LEADER_QUERIES)[number];

function isQuestion({ $case }: OperatorCall): boolean {
  return TABLE_QUERIES.some((name) => name === $case);
}

export function isCommand(call: OperatorCall): boolean {
  return !isQuestion(call) && !LEADER_QUERIES.some((name) => name === call.$case);
}

function refusal(denied: string | undefined): Refusal | undefined {
  return denied === undefined ? undefined : { refused: "refused", message: denied };
}

/** Those after this id, and where the next page begins. */
function page(rows: OrderedRows<unknown>, after = ""): { readonly ids: readonly string[]; readonly next: string | undefined } {
  const ids = rows.idsAfter(after, PAGE + 1);
  return ids.length <= PAGE ? { ids, next: undefined } : { ids: ids.slice(0, PAGE), next: ids[PAGE - 1] };
}

/** An older client sends what a variable that is not set leaves. */
export const EMPTY_ID = "the id is empty";

/** The refusal for an id that names no task, or several. */
export function notFound(found: Exclude<find.Found, { kind: "found" }>, id: string): Refusal {
  if (cleanText(id) === "") return { refused: "invalid", message: EMPTY_ID };
  if (found.kind === "none") return { refused: "notFound", message: `'${id}' matches no task` };
  return { refused: "invalid", message: `'${id}' matches several tasks: ${found.examples.join(", ")}` };
}

function policyStatus(policy: Policy, caller: Caller): Pick<Status, "tenantUser" | "requiresMemoryLimit"> {
  return { tenantUser: assignedUser(policy, caller), requiresMemoryLimit: policy.requiresMemoryLimit === true };
}

export function status(tables: Tables, live: LiveFacts | undefined, withOverview: boolean): Status {
  const epoch = live?.epoch ?? tables.head?.epoch;
  return {
    ...statusView(tables, live, withOverview),
    leader: live?.leadership.master ?? tables.head?.master ?? "",
    leaderAddress: live?.leadership.address ?? "",
    ...(epoch === undefined ? {} : { epoch: { generation: epoch.generation, revision: epoch.revision } }),
    ledForMs: 0,
    masters: 0,
    storeUsedBytes: 0,
    storeQuotaBytes: 0,
  };
}
