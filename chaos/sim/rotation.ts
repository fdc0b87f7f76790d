/** Selects the planted bugs that CI runs for a commit. */
import type { PlantedBug } from "./bugs/planted-bug.ts";
import { plantedBugs } from "./planted-bugs.ts";

const BUGS_PER_COMMIT = 3;

/** The same hash always selects the same bugs, so a CI run can be repeated. */
export function bugsForCommit(hash: string): PlantedBug[] {
  const pool = plantedBugs.filter(({ inRotation }) => inRotation === true);
  const first = Number.parseInt(hash.slice(0, 8), 16) % pool.length;
  return [...pool.slice(first), ...pool.slice(0, first)].slice(0, BUGS_PER_COMMIT);
}
