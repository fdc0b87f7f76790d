/** A planted bug, with the search that must find it. */
import type { SourceBug } from "./plant-bug.ts";
import type { PlantedBug } from "./seeds/planted-bug.ts";

/** An entry of a list in `real`. */
export interface RealRunBug extends SourceBug {
  /** Arguments of `npm run chaos --`. */
  readonly run: readonly string[];
}

/** An entry of the list `stories`. */
export interface StoryBug extends SourceBug {
  /** The short stories must find it, with this many steps from the first `apply`. Otherwise the random ones must. */
  readonly depth?: number | undefined;
}

/** An entry of a list in `tests`. */
export interface TestBug extends Omit<SourceBug, "breaks"> {
  readonly breaks?: readonly string[];
  /** A path, or a pattern of paths. */
  readonly testFile: string;
  /** A part of the title of the test that must fail. */
  readonly title: string;
}

export type FoundBy =
  | ({ readonly kind: "seeds" } & Omit<PlantedBug, keyof SourceBug>)
  | ({ readonly kind: "stories" } & Pick<StoryBug, "depth">)
  | ({ readonly kind: "realRun" } & Pick<RealRunBug, "run">)
  | ({ readonly kind: "test" } & Pick<TestBug, "testFile" | "title">);

export interface KnownBug extends SourceBug {
  readonly foundBy: FoundBy;
}
