/** Known mistakes in resolving abbreviated ids, which unit tests must find. */
import type { TestBug } from "../known-bug.ts";

export const idBugs: readonly TestBug[] = [
  {
    name: "the id of a forgotten task selects a task with a longer number",
    file: "src/core/registry/lookup.ts",
    find: "isSameSeries(id, taskIdOf(found.record))",
    replace: "false",
    testFile: "test/core/master/operator/forgotten-ids.test.ts",
    title: "has left the history",
  },
];
