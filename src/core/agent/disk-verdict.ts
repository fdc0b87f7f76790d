/**
 * Distinguishes a failed disk from a slow one (8.17).
 *
 * Example: a write has waited for 40 s. If the device completed another write 2 s ago, the disk is slow, and still counts as working.
 * If it has completed none for 15 s, it hangs.
 */

/** Seconds are counted by the agent's timer, so a pause of the agent or of its virtual machine does not count. */
export interface DiskRecord {
  /** How long the current write has waited, and how much of that time has passed since the device completed any write. */
  readonly waitedSeconds: number;
  readonly idleSeconds: number;
  /** The codes of the latest writes that have failed in a row. */
  readonly errors: readonly string[];
  readonly hasWorked: boolean;
  readonly isWorkDirectory: boolean;
}

export const HANGS = "hangs";
const HUNG_SECONDS = 15;
/** One error may be transient. */
export const ERRORS_IN_A_ROW = 2;

/** Other errors, such as a lack of space or of descriptors, are no fault of the disk. */
const DISK_ERRORS: ReadonlySet<string> = new Set(["EIO", "EROFS", "ENXIO", "ENODEV", "ENOTCONN", "EHOSTDOWN"]);
/** Node has no names for ESTALE, for EUCLEAN, which means a corrupt file system, and for EBADMSG, which means a wrong checksum. */
const UNNAMED_DISK_ERRORS: ReadonlySet<string> = new Set([116, 117, 74].map((errno) => `Unknown system error -${errno}`));

export function isDiskError(code: string): boolean {
  return DISK_ERRORS.has(code) || UNNAMED_DISK_ERRORS.has(code);
}

/** Completes "the disk …". Returns undefined while it counts as working. */
export function failureOf({ idleSeconds, errors, hasWorked, isWorkDirectory }: DiskRecord): string | undefined {
  if (idleSeconds >= HUNG_SECONDS) return HANGS;
  if (errors.length < ERRORS_IN_A_ROW) return undefined;
  const code = errors.at(-1)!;
  if (code !== "EROFS") return `fails with ${code}`;
  // An operator may offer existing data on a read-only disk.
  return hasWorked || isWorkDirectory ? "is read-only" : undefined;
}
