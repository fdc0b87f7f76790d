/** Keeps answers to operators within one message: a list ends before it grows too large, and says so. */
import type { Clock } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import { HiddenProperty } from "../../util/base/hidden-property.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { encoded, type Encoder } from "../../wire/encoded.ts";
import {
  AgentView,
  FrameworkView,
  RegistryRow,
  TaskView,
  type OperatorRequest,
  type OperatorResponse,
} from "../../wire/gen/mesarch/v1/operator.ts";

/** An answer is encoded for so long, then others have their turn (13.9). */
const TURN_MS = 10;

/** Rows of a list as they were encoded to know their size: for who sends it, so that nobody does that again at once. */
export const encodedRows = new HiddenProperty<readonly unknown[], readonly Uint8Array[]>();

const asIs = (task: TaskView): TaskView => task;

/**
 * The answer with as much of its list as fits; the rest is asked for with `next`, or by a narrower question.
 *
 * @param tell what is told of a task.
 */
export async function fitted(request: OperatorRequest, response: OperatorResponse, clock: Clock, tell = asIs): Promise<OperatorResponse> {
  const { answer } = response;
  const { call } = request;
  if (answer?.$case === "tasks") {
    const tasks = await fitting(answer.value.tasks, TaskView, clock, tell);
    const truncated = answer.value.truncated || tasks.length < answer.value.tasks.length;
    const next = tasks.length < answer.value.tasks.length ? tasks.at(-1)!.cursor : answer.value.next;
    return { ...response, answer: { ...answer, value: { ...answer.value, tasks, truncated, ...(next && { next }) } } };
  }
  if (answer?.$case === "registry") {
    const rows = await fitting(answer.value.rows, RegistryRow, clock);
    const next = rows.length < answer.value.rows.length ? rows.at(-1)!.key : answer.value.next;
    return { ...response, answer: { ...answer, value: { ...answer.value, rows, next } } };
  }
  if (answer?.$case === "agents" && call?.$case === "listAgents") {
    const { page: agents, next } = await page(answer.value.agents, answer.value.next, AgentView, clock);
    return { ...response, answer: { ...answer, value: { ...answer.value, agents, next } } };
  }
  if (answer?.$case === "frameworks" && call?.$case === "listFrameworks") {
    const { page: frameworks, next } = await page(answer.value.frameworks, answer.value.next, FrameworkView, clock);
    return { ...response, answer: { ...answer, value: { ...answer.value, frameworks, next } } };
  }
  return response;
}

/** `next`: where the page after all of these begins. */
async function page<T extends { readonly id: string; readonly cursor?: string | undefined }>(
  all: readonly T[],
  next: string | undefined,
  codec: Encoder<T>,
  clock: Clock,
): Promise<{ page: T[]; next: string | undefined }> {
  const fits = await fitting(all, codec, clock);
  return { page: fits, next: fits.length < all.length ? (fits.at(-1)!.cursor ?? fits.at(-1)!.id) : next };
}

/** The first of them, up to the bound; one at least. */
async function fitting<T>(all: readonly T[], codec: Encoder<T>, clock: Clock, tell = (one: T): T => one): Promise<T[]> {
  const fits: T[] = [];
  const rows: Uint8Array[] = [];
  let bytes = 0;
  await inTurns(clock, TURN_MS, all, (given) => {
    if (bytes > limits.answerBytes) return;
    const one = tell(given);
    const row = encoded(codec, one);
    bytes += row.length;
    if (bytes > limits.answerBytes && fits.length > 0) return;
    fits.push(one);
    rows.push(row);
  });
  encodedRows.set(fits, rows);
  return fits;
}
