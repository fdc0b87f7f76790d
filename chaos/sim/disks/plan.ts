/** The plans in which disks hang, fail or turn read-only while their agents keep answering. */
import type { Plan } from "../plan.ts";

/** The lower seeds are those of CI and of the planted bugs. */
const FIRST_SEED = 1_000;

export function drawsDiskFaults({ seed }: Pick<Plan, "seed">): boolean {
  return seed >= FIRST_SEED && seed % 3 === 0;
}
