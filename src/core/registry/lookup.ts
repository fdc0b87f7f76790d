/** Finding what an operator names by an id or the beginning of one. */
import { cleanText } from "../../util/base/clean-text.ts";
import { idsNamed } from "../model/ids.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { isExecutor, type Tables, taskIdOf } from "./tables.ts";

/** Of several tasks that an id may mean, this many are named. */
const EXAMPLES = 3;

export type Found =
  | { readonly kind: "found"; readonly record: TaskRecord; readonly finished: boolean }
  | { readonly kind: "none" }
  /** More than one is meant: some of them. */
  | { readonly kind: "ambiguous"; readonly examples: readonly string[] };

type IsMeant = (record: TaskRecord) => boolean;

/** A task by launch id or task id, or a unique prefix of either. Whole ids win, and then live tasks. `isMeant`: of those that may be. */
export function findTask(tables: Tables, text: string, isMeant: IsMeant = () => true): Found {
  const found = lookFor(tables, text, isMeant);
  return found.kind === "none" ? lookFor(tables, cleanText(text), isMeant) : found;
}

function lookFor(tables: Tables, id: string, isMeant: IsMeant): Found {
  if (cleanText(id) === "") return { kind: "none" };
  const only = (record: TaskRecord | undefined, finished: boolean): Found =>
    record === undefined || isExecutor(record) || !isMeant(record) ? { kind: "none" } : { kind: "found", record, finished };
  const choose = (records: Iterable<TaskRecord>, finished: boolean): Found => chosen(records, isMeant, finished);
  const looks = [
    () => only(tables.tasks.get(id), false),
    () => only(tables.history.ofLaunch(id)?.task, true),
    () => choose(named(tables, (frameworkId) => tables.taskById(frameworkId, id)), false),
    () => choose(named(tables, (frameworkId) => tables.finishedById(frameworkId, id)?.task), true),
    () => choose(begunWith(tables.tasks.values(), id), false),
    () => choose(begunWith(finishedTasks(tables), id), true),
  ];
  for (const look of looks) {
    const outcome = look();
    if (outcome.kind !== "none") return outcome;
  }
  return { kind: "none" };
}

/** Tasks in history. */
export function* finishedTasks(tables: Tables): Generator<TaskRecord> {
  for (const { task } of tables.history.values()) if (task !== undefined) yield task;
}

/** The only key in a table that a text names. */
export function findKey(table: ReadonlyMap<string, unknown>, text: string): string | undefined {
  const found = idsNamed(table, text);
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

function* begunWith(records: Iterable<TaskRecord>, id: string): Generator<TaskRecord> {
  for (const record of records) if (!isExecutor(record) && (record.launchId.startsWith(id) || taskIdOf(record).startsWith(id))) yield record;
}
