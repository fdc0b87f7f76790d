/**
 * Lets the commands that only read a task take a prefix that ends inside the id's final number. The masters refuse such a prefix,
 * because `web-1` may be the whole id of a task that they have forgotten, and must never mean `web-14`.
 */
import { isSameSeries } from "../../core/model/ids.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { ListQuery } from "../../wire/gen/mesarch/v1/lists.ts";
import type { TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Client } from "../client.ts";
import { queryFor } from "../search.ts";

/** A counter rarely grows a thousandfold between two tasks that a user could confuse. */
const MIN_OMITTED_DIGITS = 3;
const PAGE_ROWS = 200;

const idOf = ({ record }: TaskView): string => record?.info?.taskId?.value ?? "";

/** Calls `read` with the id. If that finds no task and the id is such a prefix, it notes the whole id, and calls `read` again. */
export async function readByPrefix<T>(
  { operator, note }: Pick<Client, "operator" | "note">,
  id: string,
  read: (id: string) => Promise<T>,
): Promise<T> {
  try {
    return await read(id);
  } catch (error) {
    if (!(error instanceof MesarchError) || error.code !== "not_found" || !/\d$/.test(id)) throw error;
    const tasks = await tasksWithPrefix(operator, id);
    const live = tasks.filter(({ finished }) => !finished);
    const [wholeId, other] = (live.length > 0 ? live : tasks).map(idOf);
    // The task may exist, and only its log be missing.
    if (wholeId === undefined || other !== undefined || tasks.some((task) => idOf(task) === id)) throw error;
    if (!isSameSeries(id, wholeId) || wholeId.length - id.length < MIN_OMITTED_DIGITS) throw error;
    note(printable(`no task has the id ${id}; this is ${wholeId}`));
    return await read(wholeId);
  }
}

async function tasksWithPrefix(operator: OperatorClient, prefix: string): Promise<TaskView[]> {
  const tasks: TaskView[] = [];
  let after: string | undefined;
  do {
    const query = ListQuery.fromPartial({ ...queryFor(prefix, { isPrefix: true }), limit: PAGE_ROWS, after });
    const { answer } = await operator.call({ $case: "listTasks", value: { frameworkId: "", agentId: "", finished: true, limit: 0, query } });
    const page = answer?.$case === "tasks" ? answer.value : undefined;
    tasks.push(...(page?.tasks ?? []).filter((task) => idOf(task).startsWith(prefix)));
    after = page?.next;
  } while (after !== undefined);
  return tasks;
}
