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
/** Each page examines up to 20,000 tasks. */
const MAX_PAGES = 50;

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
    // Scripts wait for a task to be gone, so a failed search must not change the exit code.
    const wholeId = await findUniqueId(operator, id).catch(() => undefined);
    if (wholeId === undefined || !isSameSeries(id, wholeId) || wholeId.length - id.length < MIN_OMITTED_DIGITS) throw error;
    note(printable(`no task has the id ${id}; this is ${wholeId}`));
    return await read(wholeId);
  }
}

/** Live tasks count before finished ones. Returns undefined if the prefix is ambiguous or a whole id, or if the search is too long. */
async function findUniqueId(operator: OperatorClient, prefix: string): Promise<string | undefined> {
  const [live, finished] = [new Set<string>(), new Set<string>()];
  let after: string | undefined;
  for (let pages = 0; pages < MAX_PAGES; pages += 1) {
    const query = ListQuery.fromPartial({ ...queryFor(prefix, { isPrefix: true }), limit: PAGE_ROWS, after });
    const { answer } = await operator.call({ $case: "listTasks", value: { frameworkId: "", agentId: "", finished: true, limit: 0, query } });
    if (answer?.$case !== "tasks") return undefined;
    for (const task of answer.value.tasks) if (idOf(task).startsWith(prefix)) (task.finished ? finished : live).add(idOf(task));
    // A task with this very id may exist, and only its log be missing.
    if (live.size > 1 || live.has(prefix) || finished.has(prefix)) return undefined;
    after = answer.value.next;
    if (after !== undefined) continue;
    const [wholeId, other] = live.size > 0 ? live : finished;
    return other === undefined ? wholeId : undefined;
  }
  return undefined;
}
