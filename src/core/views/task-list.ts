/** Lists of tasks for operators, newest launch first: what a list costs does not grow with the cluster (13.9). */
import type { ListTasks, Tasks } from "../../wire/gen/mesarch/v1/operator.ts";
import { launchesInOrder } from "./launch-order.ts";
import { type ViewFilter, isSummaryVisible } from "./view-filter.ts";
import type { Tables } from "../registry/tables.ts";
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
  const { frameworkId, agentId, finished, limit: asked } = request;
  const limit = Math.min(asked === 0 ? DEFAULT_TASKS : asked, MOST_TASKS);
  let hidden = 0;
  for (const launchId of candidates(tables, request)) {
    yield;
    const live = tables.tasks.summary(launchId);
    const task = live ?? (finished ? tables.history.summary(launchId) : undefined);
    if (task === undefined) continue;
    if (frameworkId !== "" && task.frameworkId !== frameworkId) continue;
    if (agentId !== "" && task.agentId !== agentId) continue;
    if (!finished && isSettled(shownState(tables, task))) continue;
    const isVisible = isSummaryVisible(sight, task);
    if (!isVisible) hidden += 1;
    page.truncated = isVisible ? page.tasks.length === limit : hidden > MOST_HIDDEN;
    if (page.truncated) return;
    if (isVisible) page.tasks.push(taskView(tables, task.record(), live === undefined));
  }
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
