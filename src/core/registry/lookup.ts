/** Finding what an operator names by an id or the beginning of one. */
import { cleanText } from "../../util/base/clean-text.ts";
import { idsNamed, isSameSeries } from "../model/ids.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { isExecutor, type Tables, taskIdOf } from "./tables.ts";
import type { OrderedRows } from "./tables/rows.ts";
import { TaskSummary } from "./task-summary.ts";

/** Of several tasks that an id may mean, this many are named. */
const EXAMPLES = 3;
/** Comparing a prefix costs much less than the usual item of a step. */
const PREFIXES_PER_YIELD = 10;

export type Found =
  | { readonly kind: "found"; readonly record: TaskRecord; readonly finished: boolean }
  | { readonly kind: "none" }
  /** More than one is meant: some of them. */
  | { readonly kind: "ambiguous"; readonly examples: readonly string[] };

type IsMeant = (record: TaskRecord) => boolean;

/** A task by launch id or task id, or a unique prefix of either. Whole ids win, and then live tasks. `isMeant`: of those that may be. */
export function findTask(tables: Tables, text: string, isMeant: IsMeant = () => true): Found {
  const search = searchTask(tables, text, isMeant);
  for (;;) {
    const { done, value } = search.next();
    if (done === true) return value;
  }
}

/** The same, but it yields while it compares prefixes. The tables may change at each yield. */
export function* searchTask(tables: Tables, text: string, isMeant: IsMeant): Generator<undefined, Found> {
  const found = yield* lookFor(tables, text, isMeant);
  return found.kind === "none" && cleanText(text) !== text ? yield* lookFor(tables, cleanText(text), isMeant) : found;
}

function* lookFor(tables: Tables, id: string, isMeant: IsMeant): Generator<undefined, Found> {
  if (cleanText(id) === "") return { kind: "none" };
  const only = (record: TaskRecord | undefined, finished: boolean): Found =>
    record === undefined || isExecutor(record) || !isMeant(record) ? { kind: "none" } : { kind: "found", record, finished };
  const choose = (records: Iterable<TaskRecord>, finished: boolean): Found => chosen(records, isMeant, finished);
  const looks = [
    () => only(tables.tasks.get(id), false),
    () => only(tables.history.ofLaunch(id)?.task, true),
    () => choose(named(tables, (frameworkId) => tables.taskById(frameworkId, id)), false),
    () => choose(named(tables, (frameworkId) => tables.finishedById(frameworkId, id)?.task), true),
  ];
  for (const look of looks) {
    const outcome = look();
    if (outcome.kind !== "none") return outcome;
  }
  const live = choose(yield* begunWith(tables.tasks.summaries(), id, isMeant), false);
  const found = live.kind === "none" ? choose(yield* begunWith(finishedTasks(tables).map((task) => new TaskSummary(task)), id, isMeant), true) : live;
  // Checked after the choice, because dropping a candidate earlier could make an ambiguous prefix unique.
  return found.kind === "found" && isSameSeries(id, taskIdOf(found.record)) ? { kind: "none" } : found;
}

/** Tasks in history. */
export function* finishedTasks(tables: Tables): Generator<TaskRecord> {
  for (const { task } of tables.history.values()) if (task !== undefined) yield task;
}

/** The only key in a table that a text names. */
export function findKey(table: OrderedRows<unknown>, text: string): string | undefined {
  // The ids with a prefix follow it directly in the order, and two of them show that it is ambiguous.
  const found = idsNamed(table, text, (prefix) => table.idsAfter(prefix, 2));
  return found.length === 1 ? found[0] : undefined;
}

/** The one record there is; of several, which of them. */
function chosen(records: Iterable<TaskRecord>, isMeant: IsMeant, finished: boolean): Found {
  const candidates: TaskRecord[] = [];
  for (const record of records) {
    if (isExecutor(record) || !isMeant(record)) continue;
    candidates.push(record);
    if (candidates.length === EXAMPLES) break;
  }
  const [first, second] = candidates;
  if (first === undefined) return { kind: "none" };
  if (second === undefined) return { kind: "found", record: first, finished };
  return { kind: "ambiguous", examples: candidates.map((record) => `${taskIdOf(record)} (${record.launchId})`) };
}

/** Each framework's task of one id: task ids are the frameworks' own. */
function* named(tables: Tables, ofFramework: (frameworkId: string) => TaskRecord | undefined): Generator<TaskRecord> {
  for (const frameworkId of tables.frameworks.keys()) {
    const record = ofFramework(frameworkId);
    if (record !== undefined) yield record;
  }
}

/** Returns the first few tasks that have this prefix. */
function* begunWith(tasks: Iterable<TaskSummary>, id: string, isMeant: IsMeant): Generator<undefined, TaskRecord[]> {
  const found: TaskRecord[] = [];
  let examined = 0;
  for (const task of tasks) {
    const hasPrefix = !task.isExecutor && (task.launchId.startsWith(id) || task.taskId.startsWith(id));
    const record = hasPrefix ? task.record() : undefined;
    if (record !== undefined && isMeant(record) && found.push(record) === EXAMPLES) break;
    if (hasPrefix || ++examined % PREFIXES_PER_YIELD === 0) yield;
  }
  return found;
}
