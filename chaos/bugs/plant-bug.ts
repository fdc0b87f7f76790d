/** Plants known bugs in copies of the source, to verify that the fault tests detect them. */
import { cpSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface Replacement {
  readonly file: string;
  /** Occurs once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** One change to the product's source. */
export interface SourceBug extends Replacement {
  readonly name: string;
  /** Further changes, where several independent checks prevent the same failure. */
  readonly also?: readonly Replacement[];
  /** The invariants that the bug violates. Only a violation of one of these counts as detection. */
  readonly breaks: readonly string[];
}

const ROOT = join(import.meta.dirname, "../..");
const LINKED = ["node_modules", ".tools"];

/**
 * Runs the callback on a copy of these parts of the source with the bug applied. Rejects if `find` no longer occurs exactly once,
 * in which case the bug must be updated. The directory `tree` is removed afterwards.
 */
export async function withPlanted<T>(
  bug: Omit<SourceBug, "breaks">,
  parts: readonly string[],
  run: (tree: string) => Promise<T>,
  tree: string,
): Promise<T> {
  try {
    for (const part of parts) cpSync(join(ROOT, part), join(tree, part), { recursive: true });
    for (const part of LINKED) if (existsSync(join(ROOT, part))) symlinkSync(join(ROOT, part), join(tree, part));
    for (const { file, find, replace } of [bug, ...(bug.also ?? [])]) {
      const path = join(tree, file);
      const source = readFileSync(path, "utf8");
      if (source.split(find).length !== 2) throw new Error(`"${bug.name}": the text to be changed is not once in ${file}`);
      writeFileSync(
        path,
        source.replace(find, () => replace),
      );
    }
    return await run(tree);
  } finally {
    rmSync(tree, { recursive: true, force: true });
  }
}
