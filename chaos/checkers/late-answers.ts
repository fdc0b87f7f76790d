/** Recognizes the answers about a task without a row (10.4) that may have crossed a launch of that task (I7). */
import type { Call } from "../history/calls.ts";
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { isEnd, needsNoRow } from "./states-table.ts";

/** A master answers the kill of an unknown task like a reconciliation. */
type Query = Call<"reconcile"> | Call<"kill">;

/**
 * A framework has reconciled a launch that never arrived, and has launched that id again before the answer came. The answer may wait
 * for the batch that has the new row. A relaunch that is refused has no row.
 */
export function answersBeforeRelaunch(evidence: Evidence, update: EventOf<"update">): boolean {
  const { task, state } = update.value;
  if (!isAnswerWithoutRow(update) || !isEnd(state)) return false;
  const storedAt = evidence.registry.byTask.get(task)?.[0]?.versions[0]?.commit.t ?? Infinity;
  const until = Math.min(update.t, storedAt);
  const relaunch = evidence
    .attempts(task)
    .slice(1)
    .findLast(({ invokedAt }) => invokedAt <= until);
  if (relaunch === undefined) return false;
  return openQueries(evidence, update, relaunch).some(({ op, invokedAt }) => op === "reconcile" && invokedAt <= until);
}

/** Whether a query about the task may have been answered between its last launch and this update. */
export function wasQueryOpenAtLaunch(evidence: Evidence, update: EventOf<"update">): boolean {
  const launch = evidence.attempts(update.value.task).findLast(({ invokedAt }) => invokedAt <= update.t);
  return launch !== undefined && openQueries(evidence, update, launch).some(({ invokedAt }) => invokedAt <= update.t);
}

/**
 * The queries about the update's task that may have been unanswered when the launch was sent, including the later ones. An answer does
 * not name its query, so both are counted: if answers are missing since some query, that query and all later ones may be open.
 */
function openQueries(evidence: Evidence, { actor, value: { task } }: EventOf<"update">, launch: Call<"launch">): Query[] {
  const reconciliations = evidence.calls("reconcile").filter(({ value }) => value.tasks.includes(task));
  const kills = evidence.calls("kill").filter(({ value }) => value.task === task);
  const queries = [...reconciliations, ...kills].filter((call) => call.actor === actor && call.outcome !== "fail");
  queries.sort((a, b) => a.invocation.seq - b.invocation.seq);
  const answers = evidence.updates(task).filter((each) => each.actor === actor && each.seq < launch.invocation.seq && isAnswerWithoutRow(each));
  const first = queries.findIndex(({ invocation, endedAt }, index) => {
    const expected = queries
      .slice(index)
      .reduce((sum, query) => sum + (query.invocation.seq < launch.invocation.seq ? timesSent(evidence, query) : 0), 0);
    return (
      endedAt > launch.invokedAt || invocation.seq > launch.invocation.seq || expected > answers.filter(({ seq }) => seq > invocation.seq).length
    );
  });
  return first < 0 ? [] : queries.slice(first);
}

/** The SDK repeats an unanswered call on its next stream, and the history shows that as one call. */
function timesSent(evidence: Evidence, { actor, invokedAt, endedAt }: Query): number {
  return 1 + evidence.of("subscribed").filter((stream) => stream.actor === actor && invokedAt < stream.t && stream.t <= endedAt).length;
}

function isAnswerWithoutRow({ value: { state, reason } }: EventOf<"update">): boolean {
  return reason === "REASON_RECONCILIATION" && needsNoRow(state);
}
