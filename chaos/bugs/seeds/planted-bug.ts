import type { SourceBug } from "../plant-bug.ts";

/** `breaks`: see `Flaw.kind`. */
export interface PlantedBug extends SourceBug {
  /** Found within so many seeds. */
  readonly seeds: number;
  /** Where to begin if few seeds get as far; else 1. */
  readonly firstSeed?: number;
  /** How long each run is, if it takes longer than usual to show. */
  readonly minutes?: number;
  /** In `chaos/sim/plans`, for what drawn plans seldom come to: the seeds decide only what is left to chance. Without one, seeds run with `--tasks-only`. */
  readonly plan?: string;
  /** Its seeds run with this flag instead of `--tasks-only`. */
  readonly flag?: "--frameworks" | "--hosts" | "--releases" | "--priorities" | "--clones" | "--crowds";
  /** CI runs it for some commits. Only for bugs that the first seeds expose, so that an unrelated change cannot hide them. */
  readonly inRotation?: true;
}
