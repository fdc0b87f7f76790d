/** Converts rows to a `Response` of the Mesos operator API. The responses for the parts of one query merge into the full response. */
import { memoized } from "../../util/base/memoized.ts";
import type { ListOf, Row } from "../../core/views/mesos/queries.ts";
import { Response_Type as ResponseType, type Response } from "../../wire/gen/mesos/v1/master/master.ts";

export type QueryKind =
  | "state"
  | "tasks"
  | "executors"
  | "frameworks"
  | "agents"
  | "roles"
  | "weights"
  | "quotas"
  | "maintenanceSchedule"
  | "maintenanceStatus"
  | "operations";

type Lists = { readonly [L in keyof ListOf]: ListOf[L][] };

/** Memoized: readers that share the rows get the same message object, so it is also encoded only once. */
export function responseOf(kind: QueryKind, rows: readonly Row[]): Response {
  return memoizedMessages[kind](rows);
}

function listsOf(rows: readonly Row[]): Lists {
  const lists: Lists = {
    tasks: [],
    unreachableTasks: [],
    completedTasks: [],
    executors: [],
    frameworks: [],
    completedFrameworks: [],
    agents: [],
    offers: [],
    roles: [],
    weights: [],
    quotaInfos: [],
    quotaConfigs: [],
    operations: [],
    taskCounts: [],
    windows: [],
    drainingMachines: [],
    downMachines: [],
  };
  for (const { list, value } of rows) (lists[list] as unknown[]).push(value);
  return lists;
}

const messages: { readonly [A in QueryKind]: (lists: Lists) => Response } = {
  state: (lists) => ({
    type: ResponseType.GET_STATE,
    getState: {
      getTasks: tasks(lists),
      getExecutors: { executors: lists.executors, orphanExecutors: [] },
      getFrameworks: frameworks(lists),
      getAgents: agents(lists),
    },
  }),
  tasks: (lists) => ({ type: ResponseType.GET_TASKS, getTasks: tasks(lists) }),
  executors: ({ executors }) => ({ type: ResponseType.GET_EXECUTORS, getExecutors: { executors, orphanExecutors: [] } }),
  frameworks: (lists) => ({ type: ResponseType.GET_FRAMEWORKS, getFrameworks: frameworks(lists) }),
  agents: (lists) => ({ type: ResponseType.GET_AGENTS, getAgents: agents(lists) }),
  roles: ({ roles }) => ({ type: ResponseType.GET_ROLES, getRoles: { roles: roles.map(({ role }) => role) } }),
  operations: ({ operations }) => ({ type: ResponseType.GET_OPERATIONS, getOperations: { operations } }),
  maintenanceSchedule: ({ windows }) => ({ type: ResponseType.GET_MAINTENANCE_SCHEDULE, getMaintenanceSchedule: { schedule: { windows } } }),
  maintenanceStatus: ({ drainingMachines, downMachines }) => ({
    type: ResponseType.GET_MAINTENANCE_STATUS,
    getMaintenanceStatus: { status: { drainingMachines, downMachines } },
  }),
  quotas: ({ quotaInfos, quotaConfigs }) => ({ type: ResponseType.GET_QUOTA, getQuota: { status: { infos: quotaInfos, configs: quotaConfigs } } }),
  weights: ({ weights }) => ({ type: ResponseType.GET_WEIGHTS, getWeights: { weightInfos: weights } }),
};

function tasks(lists: Lists) {
  const { tasks: live, unreachableTasks, completedTasks } = lists;
  return { tasks: live, unreachableTasks, completedTasks, pendingTasks: [], orphanTasks: [] };
}

function frameworks(lists: Lists) {
  const { frameworks: present, completedFrameworks } = lists;
  return { frameworks: present, completedFrameworks, recoveredFrameworks: [] };
}

/** A new leader knows all registered agents immediately, so no agent is ever merely "recovered". */
function agents(lists: Lists) {
  return { agents: lists.agents, recoveredAgents: [] };
}

const memoizedMessages = Object.fromEntries(
  Object.entries(messages).map(([kind, message]) => [kind, memoized((rows: readonly Row[]) => message(listsOf(rows)))]),
) as { readonly [A in QueryKind]: (rows: readonly Row[]) => Response };
