import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";

const ROOT = join(import.meta.dirname, "../..");

test("the text that a planted bug replaces occurs exactly once in its source file", async (t) => {
  // The lists are found by their file names, so that a new list is checked too.
  const lists = globSync(["chaos/**/planted*-bugs.ts", "test/*-bugs.ts"], { cwd: ROOT });
  const modules = await Promise.all(lists.map((list) => import(join(ROOT, list))));
  const bugs = modules.flatMap((exported) => Object.values(exported).flat());
  t.true(lists.length >= 4 && bugs.length >= 15);
  const stale = bugs.filter((bug) =>
    [bug, ...(bug.also ?? [])].some(({ file, find }) => readFileSync(join(ROOT, file), "utf8").split(find).length !== 2),
  );
  t.deepEqual([...new Set(stale.map(({ name }) => name))], []);
});
