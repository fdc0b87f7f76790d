/** I93: no more than the allowed instances run a version that may not have been promoted, and no working version is rolled back for errors. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Process = EventOf<"canaryProcess">;

const LOST_STATES: ReadonlySet<string> = new Set(["TASK_UNREACHABLE", "TASK_GONE_BY_OPERATOR", "TASK_UNKNOWN"]);

/** Tested: the starts of unpromoted versions, and rollbacks. */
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
      // The replacement of an instance on a silent host has the same index.
      const { size } = new Set(running.map((other) => other.value.index));
      if (size > instances) tally.violated(`${value.task} is one of ${size} instances of the unpromoted release ${release}`, applied, ...running);
    }
    for (const rejection of evidence.of("canaryRejected").filter(({ value }) => value.release === release)) {
      tally.tested();
      if (!isFaulty) tally.violated(`the working release ${release} was rolled back for its errors`, applied, rejection);
    }
  }
  return [tally.verdict()];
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
  return Math.min(endedAt, stoppedAt, lostAt, orphanedAt(evidence, task));
}

/** When a restore lost the instance's record. Such an instance keeps serving until the restored service has replaced it (30.1). */
function orphanedAt(evidence: Evidence, task: string): number {
  const stored = evidence.of("commit").find(({ value }) => value.rows.some(({ id }) => id.endsWith(`/instance/${task}`)));
  if (stored === undefined) return Infinity;
  return evidence.branches.find(({ lost }) => lost?.includes(stored))?.from ?? Infinity;
}
