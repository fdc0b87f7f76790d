import { globSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import test from "ava";

const root = join(import.meta.dirname, "../..");

test("the index of each folder links every release's page, and its steps for a rollback", (t) => {
  const pages = globSync("docs/upgrade/**/from-*.md", { cwd: root });
  t.true(pages.length >= 6);
  for (const page of pages) {
    const index = readFileSync(join(root, dirname(page), "README.md"), "utf8");
    const name = RegExp.escape(basename(page));
    t.regex(index, new RegExp(`\\(${name}\\)`));
    t.regex(index, new RegExp(`\\(${name}#[a-z-]*roll-back`));
  }
});
