/** The first restore of a run, as the conditions of situations need it. */
import type { Evidence } from "../../checkers/evidence.ts";

export interface Restore {
  /** The last revision that the backup has. */
  readonly revision: number;
  /** The time of the first write that the backup lacks. */
  readonly savedAt: number;
  readonly restoredAt: number;
}

/** Without a restore, both times are Infinity. */
export function restoreOf({ branches }: Evidence): Restore {
  const { restore, firstCommit } = branches[1]?.lost ?? {};
  return { revision: restore?.value.to ?? Infinity, savedAt: firstCommit?.t ?? Infinity, restoredAt: restore?.t ?? Infinity };
}

/** Whether the backup lacks what happened at this time. */
export function isUndone({ savedAt, restoredAt }: Restore, time: number): boolean {
  return savedAt <= time && time < restoredAt;
}
