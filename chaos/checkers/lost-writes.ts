import type { Evidence } from "./evidence.ts";

/** Returns the time of the first restore that may have undone a write to a framework's store, or Infinity. */
export function undoneAt(evidence: Evidence, sentAt: number, confirmedAt: number): number {
  // A real run reads its commits with a delay, so it records the time of its backup.
  const recordedAt = evidence.of("fault").find(({ value }) => value.name === "save-backup")?.t;
  const restore = evidence.of("restored").find(({ t, value }) => {
    const firstLostAt = recordedAt ?? evidence.of("commit").find(({ revision }) => revision! > value.to)?.t ?? Infinity;
    return sentAt <= t && confirmedAt >= firstLostAt;
  });
  return restore?.t ?? Infinity;
}
