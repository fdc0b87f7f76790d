/** Sets the per-process resource limits (rlimits) of a container. */
import { readFileSync } from "node:fs";
import type { Isolator } from "./configuration.ts";

/** The closest double to the kernel's RLIM_INFINITY. */
export const NO_LIMIT = 2 ** 64;

const OPEN_FILES = "RLIMIT_NOFILE";
/** Docker's usual limit. With more, some programs run out of memory, or take minutes to close every descriptor. */
const MAX_OPEN_FILES = 1_048_576;

/** Ordered by the kernel's resource numbers, like the rows of /proc/self/limits. */
const TYPES = "CPU FSIZE DATA STACK CORE RSS NPROC NOFILE MEMLOCK AS LOCKS SIGPENDING MSGQUEUE NICE RTPRIO RTTIME".split(" ");

/** Returns the hard limits of this process, which every task inherits, by names such as RLIMIT_NOFILE. */
export function ownHardLimits(): ReadonlyMap<string, number> {
  const rows = readFileSync("/proc/self/limits", "latin1").split("\n").slice(1);
  const hardLimit = (row = ""): number => Number(row.slice(47, 67).replace("unlimited", "Infinity"));
  return new Map(TYPES.map((type, at) => [`RLIMIT_${type}`, hardLimit(rows[at])]));
}

export const rlimits: Isolator = ({ process }, { container }) => {
  const amount = (limit: number): number => (Number.isFinite(limit) ? limit : NO_LIMIT);
  process.rlimits.push(...(container.rlimits ?? []).map(({ type, soft, hard }) => ({ type, soft: amount(soft), hard: amount(hard) })));
  if (container.raisesOpenFileLimit !== true || process.rlimits.some(({ type }) => type === OPEN_FILES)) return;
  // This needs no privilege, because the hard limit does not rise.
  const limit = Math.min(ownHardLimits().get(OPEN_FILES)!, MAX_OPEN_FILES);
  process.rlimits.push({ type: OPEN_FILES, soft: limit, hard: limit });
};
