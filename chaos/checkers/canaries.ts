/** I93: no more than the allowed instances run a version that may not have been promoted, and no working version is rolled back for errors. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Process = EventOf<"canaryProcess">;

const LOST_STATES: ReadonlySet<string> = new Set(["TASK_UNREACHABLE", "TASK_GONE_BY_OPERATOR", "TASK_UNKNOWN"]);

/** Tested: the starts of unpromoted versions, their routes after a restore, and rollbacks. */
export function canaries(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I93");
  const processes = Map.groupBy(evidence.of("canaryProcess"), ({ value }) => value.release);
  for (const applied of evidence.of("canaryRelease")) {
    const { release, instances, isFaulty } = applied.value;
    const own = processes.get(release) ?? [];
    const promotableAt = earliestPromotion(evidence, applied.value, own);
    for (const { t, value } of own.filter((process) => process.t < promotableAt)) {
      tally.tested();
      const running = own.filter((other) => other.t <= t && t < keptUntil(evidence, other));
      const size = countIndexes(running.filter((other) => t < orphanedAt(evidence, other.value.task)));
      if (size > instances) tally.violated(`${value.task} is one of ${size} instances of the unpromoted release ${release}`, applied, ...running);
    }
    judgeTraffic(tally, evidence, applied, promotableAt);
    for (const rejection of evidence.of("canaryRejected").filter(({ value }) => value.release === release)) {
      tally.tested();
      if (!isFaulty) tally.violated(`the working release ${release} was rolled back for its errors`, applied, rejection);
    }
  }
  return [tally.verdict()];
}

/** An instance that a restored backup lacks counts only while it has traffic beside a canary of the restored service (30.1). */
function judgeTraffic(tally: Tally, evidence: Evidence, applied: EventOf<"canaryRelease">, promotableAt: number): void {
  const { release, instances } = applied.value;
  const processes = evidence.of("canaryProcess");
  const orphanedTimes = new Map(processes.map((process) => [process, orphanedAt(evidence, process.value.task)]));
  for (const table of evidence.of("ingressTable").filter(({ value }) => value.fetchedAt < promotableAt)) {
    const { backends, fetchedAt } = table.value;
    const tasks = new Set(Object.values(backends).flat());
    const serving = processes.filter((process) => tasks.has(process.value.task) && fetchedAt < keptUntil(evidence, process));
    const recorded = serving.filter((process) => fetchedAt < orphanedTimes.get(process)!);
    const own = serving.filter(({ value }) => value.release === release);
    const orphans = own.filter((process) => !recorded.includes(process));
    if (orphans.length === 0 || orphans.length === own.length) continue;
    tally.tested();
    const size = countIndexes(own);
    if (size <= instances) continue;
    const isReplaced = orphans.some((orphan) => recorded.some(({ value }) => value.index === orphan.value.index));
    if (isReplaced) tally.violated(`${size} instances of the unpromoted release ${release} get requests`, applied, table, ...own);
    else tally.exempted("I93: an instance that the backup lacks serves an index that has no other");
  }
}

/** The replacement of an instance on a silent host has the same index. */
function countIndexes(processes: readonly Process[]): number {
  return new Set(processes.map(({ value }) => value.index)).size;
}

/** It uses only what the user and the clients did, and none of the framework's records. */
function earliestPromotion(evidence: Evidence, { release, seconds = Infinity }: EventOf<"canaryRelease">["value"], own: readonly Process[]): number {
  const firstOf = (op: "canaryPromote" | "canaryServed"): number => evidence.of(op).find(({ value }) => value.release === release)?.t ?? Infinity;
  const observedAt = Math.min(...own.map(({ t }) => t)) + seconds * 1_000;
  return Math.min(firstOf("canaryPromote"), Math.max(observedAt, firstOf("canaryServed")));
}

/** A process no longer counts once the framework stops it or has lost it, because its kill may take any time to arrive. */
function keptUntil(evidence: Evidence, { value: { task, endedAt = Infinity } }: Process): number {
  const stoppedAt = evidence.of("instanceStopping").find(({ value }) => value.task === task)?.t ?? Infinity;
  const lostAt = evidence.updates(task).find(({ value }) => LOST_STATES.has(value.state))?.t ?? Infinity;
  return Math.min(endedAt, stoppedAt, lostAt);
}

/** When a restore lost the instance's record. */
function orphanedAt(evidence: Evidence, task: string): number {
  const stored = evidence.of("commit").find(({ value }) => value.rows.some(({ id }) => id.endsWith(`/instance/${task}`)));
  if (stored === undefined) return Infinity;
  return evidence.branches.find(({ lost }) => lost?.includes(stored))?.from ?? Infinity;
}
