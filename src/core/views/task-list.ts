/** Lists of tasks for operators, newest launch first: what a list costs does not grow with the cluster (13.9). */
import type { ListTasks, Tasks } from "../../wire/gen/mesarch/v1/operator.ts";
import type { AgentRecord, FrameworkRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { launchesInOrder } from "./launch-order.ts";
import { type ViewFilter, isSummaryVisible } from "./view-filter.ts";
import type { Tables } from "../registry/tables.ts";
import type { TaskSummary } from "../registry/task-summary.ts";
import { taskView } from "./records.ts";
import { isSettled, shownState } from "../registry/task-view.ts";

const DEFAULT_TASKS = 1_000;
/** More would seldom fit into an answer. */
const MOST_TASKS = 10_000;
/** Of others, that are passed over. */
const MOST_HIDDEN = 20_000;

export function tasksPage(tables: Tables, request: ListTasks, sight: ViewFilter): Tasks {
  const page: Tasks = { tasks: [], truncated: false };
  for (const _ of fillTasksPage(page, tables, request, sight));
  return page;
}

/** Fills an empty page, and yields before each task that it examines. The tables may change at each yield. */
export function* fillTasksPage(page: Tasks, tables: Tables, request: ListTasks, sight: ViewFilter): Generator<undefined, void> {
  page.truncated = yield* chooseTasks(tables, request, sight, (task, isPast) => page.tasks.push(taskView(tables, task.record(), isPast)));
}

/**
 * Returns a page that shows one revision (I24). It first takes references to all its rows, without yielding.
 * It then yields before each task that it decodes, and perhaps decrypts (4.7).
 */
export function* presentTasksPage(tables: Tables, request: ListTasks, sight: ViewFilter): Generator<undefined, Tasks> {
  const chosen: [task: TaskSummary, isPast: boolean][] = [];
  const rows = { agents: new Map<string, AgentRecord | undefined>(), frameworks: new Map<string, FrameworkRecord | undefined>() };
  const page: Tasks = { tasks: [], truncated: false };
  function* choose(): Generator<undefined, void> {
    page.truncated = yield* chooseTasks(tables, request, sight, (task, isPast) => {
      chosen.push([task, isPast]);
      rows.agents.set(task.agentId, tables.agents.get(task.agentId));
      rows.frameworks.set(task.frameworkId, tables.frameworks.get(task.frameworkId));
    });
  }
  for (const _ of choose());
  for (const [task, isPast] of chosen) {
    yield;
    page.tasks.push(taskView(rows, task.record(), isPast));
  }
  return page;
}

/** Passes each task of the page to `take`, and returns whether the page is truncated. */
function* chooseTasks(
  tables: Tables,
  request: ListTasks,
  sight: ViewFilter,
  take: (task: TaskSummary, isPast: boolean) => void,
): Generator<undefined, boolean> {
  const { frameworkId, agentId, finished, limit: asked } = request;
  const limit = Math.min(asked === 0 ? DEFAULT_TASKS : asked, MOST_TASKS);
  let [taken, hidden] = [0, 0];
  for (const launchId of candidates(tables, request)) {
    yield;
    const live = tables.tasks.summary(launchId);
    const task = live ?? (finished ? tables.history.summary(launchId) : undefined);
    if (task === undefined) continue;
    if (frameworkId !== "" && task.frameworkId !== frameworkId) continue;
    if (agentId !== "" && task.agentId !== agentId) continue;
    if (!finished && isSettled(shownState(tables, task))) continue;
    const isVisible = isSummaryVisible(sight, task);
    if (isVisible) taken += 1;
    else hidden += 1;
    if (taken > limit || hidden > MOST_HIDDEN) return true;
    if (isVisible) take(task, live === undefined);
  }
  return false;
}

/** Launch ids, newest first, from the narrowest index that covers the request. */
export function candidates(tables: Tables, { frameworkId, agentId, finished }: ListTasks): Iterable<string> {
  if (agentId !== "") return launchesOn(tables, agentId, finished);
  if (finished) return launchesInOrder(tables, frameworkId || undefined, false);
  return frameworkId === "" ? tables.tasks.launches.newest() : tables.tasks.launches.newest("frameworkId", frameworkId);
}

function* launchesOn(tables: Tables, agentId: string, withHistory: boolean): Generator<string, undefined> {
  const { launches, executors } = tables.agentIndex(agentId);
  const liveIds = new Set(launches).difference(executors);
  // Oldest first, so that `pop` returns the newest.
  const live = [...liveIds]
    .map((id) => tables.tasks.summary(id)!)
    .sort((a, b) => b.launchedAt - a.launchedAt)
    .reverse();
  for (const launchId of withHistory ? tables.history.launches.newest("agentId", agentId) : []) {
    const past = tables.history.ofLaunch(launchId)?.task;
    if (past === undefined || liveIds.has(launchId)) continue;
    while (live.length > 0 && live.at(-1)!.launchedAt >= past.launchedAt) yield live.pop()!.launchId;
    yield launchId;
  }
  while (live.length > 0) yield live.pop()!.launchId;
}
