/** Known mistakes in a load that leaves tasks encrypted (4.7). */
import type { TestBug } from "../known-bug.ts";

function bug(name: string, title: string, find: string, replace: string): TestBug {
  return { name, testFile: "test/master/registry-loader.test.ts", title, file: "src/master/registry-loader.ts", find, replace };
}

export const loadingBugs: readonly TestBug[] = [
  bug("4.7 a load indexes the placeholder of a definition", "indexes the definitions", "indexesReadDefinition(task)", "false"),
  bug("4.7 a loaded task keeps the previous key", "if the previous key", "this.#seal!.hasPreviousKey", "false"),
];
