/** The manual says what the code declares. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { fill } from "../../scripts/docs/tables.ts";
import { REASONS } from "../../scripts/docs/task-states.ts";

const root = join(import.meta.dirname, "../..");

for (const name of globSync("docs/**/*.md", { cwd: root })) {
  const page = readFileSync(join(root, name), "utf8");
  if (!page.includes("<!-- table: ")) continue;
  test(`the tables of ${name} are those of the code`, (t) => {
    t.true(fill(page) === page, `${name} is out of date: run node scripts/docs/main.ts`);
  });
}

test("a table is written in its place, and one that does not exist is refused", (t) => {
  const page = "before\n<!-- table: daemon metrics -->\nold\n<!-- end of table -->\nafter\n";
  const filled = fill(page);
  t.regex(filled, /^before\n<!-- table: daemon metrics -->\n\n\| metric [^]*`mesarch\.epoch`[^]*\n\n<!-- end of table -->\nafter\n$/);
  t.is(fill(filled), filled);
  t.throws(() => fill(page.replace("daemon metrics", "nothing")), { message: /no table "nothing"/ });
});

test("docs/reference/metrics.md lists every variable that is read", (t) => {
  const page = readFileSync(join(root, "docs/reference/metrics.md"), "utf8");
  const read = readFileSync(join(root, "src/telemetry/configuration.ts"), "utf8").match(/\bOTEL_[A-Z_]*[A-Z]\b/g)!;
  t.true(read.length > 20);
  t.deepEqual(
    read.filter((name) => !page.includes(name)),
    [],
  );
});

test("docs/reference/task-states.md explains exactly the reasons that masters and agents use", (t) => {
  const sources = globSync("src/core/**/*.ts", { cwd: root }).map((file) => readFileSync(join(root, file), "utf8"));
  const used = new Set(sources.flatMap((source) => source.match(/(?<=Reason\.)REASON_\w+/g) ?? []));
  t.deepEqual(Object.keys(REASONS).sort(), [...used].sort(), "scripts/docs/task-states.ts has the meanings");
});
