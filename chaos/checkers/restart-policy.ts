/** I79: with `restartPolicy: on-failure`, an index runs until it has succeeded, and then not again without a request. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { isEnd } from "./states-table.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Launch = EventOf<"workLaunch">;

const EVICTIONS: ReadonlySet<string> = new Set(["REASON_AGENT_DRAINING", "REASON_CONTAINER_PREEMPTED"]);

/** Tested: successes that decide their index, and indexes at the end. */
export function restartPolicy(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I79");
  const launches = evidence.of("workLaunch");
  for (const launch of launches) {
    const { task, index } = launch.value;
    const later = launches.filter(({ seq, value }) => seq > launch.seq && value.index === index);
    const success = decidingSuccess(evidence, launch, later);
    if (success === undefined) continue;
    tally.tested();
    const until = Math.min(redefinedAt(evidence, launch), lostAt(evidence, launch));
    const repeat = later.find(({ t, value }) => t < until && evidence.witnesses.byTask.has(value.task));
    if (repeat !== undefined) tally.violated(`${repeat.value.task} started in index ${index}, where ${task} had succeeded`, success, repeat);
  }
  for (const wanted of evidence.of("workWanted")) {
    const { indexes, runVersion } = wanted.value;
    for (const index of indexes) {
      tally.tested();
      const own = launches.filter(({ value }) => value.index === index && value.runVersion === runVersion);
      if (!own.some(({ value }) => evidence.witnesses.byTask.get(value.task)?.[0]?.exit?.value.status === 0))
        tally.violated(`index ${index} has never succeeded in its current version`, wanted, ...own);
    }
  }
  return [tally.verdict()];
}

/** Returns the update that reported the success, unless the instance had been stopped, replaced or given up by then. */
function decidingSuccess(evidence: Evidence, { value: { task, isCurrent } }: Launch, later: readonly Launch[]): EventOf<"update"> | undefined {
  const end = evidence.updates(task).find(({ value }) => isEnd(value.state) || value.state === "TASK_UNREACHABLE");
  if (!isCurrent || end?.value.state !== "TASK_FINISHED" || EVICTIONS.has(end.value.reason)) return undefined;
  const stops = [...evidence.of("instanceStopping"), ...evidence.of("instanceReplaced")].filter(({ value }) => value.task === task);
  return [...stops, ...later].some(({ seq }) => seq < end.seq) ? undefined : end;
}

function redefinedAt(evidence: Evidence, { seq, value: { index, runVersion } }: Launch): number {
  const later = evidence.of("workDefinition").filter((definition) => definition.seq > seq);
  return later.find(({ value }) => value.runVersion !== runVersion || !value.indexes.includes(index))?.t ?? Infinity;
}

/** The time of the first restore whose backup may lack the success. The framework stores it before it acknowledges the update. */
function lostAt(evidence: Evidence, launch: Launch): number {
  const { task } = launch.value;
  const finished = new Set(evidence.updates(task).flatMap(({ value }) => (value.state === "TASK_FINISHED" ? [value.uuid] : [])));
  const storedAt = evidence.calls("acknowledge").find(({ value }) => value.task === task && finished.has(value.uuid))?.invokedAt ?? Infinity;
  return evidence.branches.find(({ from, lost }) => from > launch.t && storedAt >= (lost!.firstCommit?.t ?? from))?.from ?? Infinity;
}
