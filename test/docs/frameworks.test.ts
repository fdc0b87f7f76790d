import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";

const read = (file: string): string => readFileSync(join(import.meta.dirname, "../..", file), "utf8");
const withoutIndentation = (code: string): string => code.replaceAll(/^[ \t]+/gm, "");

test("the code in docs/mesos/frameworks.md is that of the examples", (t) => {
  const excerpts = [...read("docs/mesos/frameworks.md").matchAll(/^From \[`(\S+)`\].*\n\n```\w+\n([^]*?)^```/gm)];
  t.true(excerpts.length >= 6);
  for (const [, file, code] of excerpts) t.true(withoutIndentation(read(file)).includes(withoutIndentation(code)), file);
});
