/** Selects the planted bugs that CI and the release check run. */
import type { PlantedBug } from "./seeds/planted-bug.ts";
import { plantedBugs } from "./seeds.ts";

const BUGS_PER_COMMIT = 3;

/** The same hash always selects the same bugs, so a CI run can be repeated. */
export function bugsForCommit(hash: string): PlantedBug[] {
  const pool = plantedBugs.filter(({ inRotation }) => inRotation === true);
  const first = Number.parseInt(hash.slice(0, 8), 16) % pool.length;
  return [...pool.slice(first), ...pool.slice(0, first)].slice(0, BUGS_PER_COMMIT);
}

/** Selects among all bugs, at even distances, so that each part of the product has its share. */
export function sampleOfBugs(hash: string, count: number): PlantedBug[] {
  const { length } = plantedBugs;
  const offset = Number.parseInt(hash.slice(0, 8), 16);
  return plantedBugs.filter((_, index) => ((index + offset) * count) % length < count);
}
