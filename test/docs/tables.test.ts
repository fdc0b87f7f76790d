/** The manual says what the code declares. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { topCommands } from "../../scripts/docs/command-reference.ts";
import { fill } from "../../scripts/docs/tables.ts";
import { REASONS } from "../../src/ui/pages/task/reasons.ts";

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
  t.deepEqual(Object.keys(REASONS).sort(), [...used].sort(), "src/ui/pages/task/reasons.ts has the meanings");
});

test("the entry of each command in docs/reference/commands.md has its options, unless they are shared", (t) => {
  const [shared, list] = readFileSync(join(root, "docs/reference/commands.md"), "utf8").split("\n## Every command and option\n");
  const entries = new Map(list.split(/^####? /m).map((entry) => [entry.split("\n")[0], entry]));
  const names = (text: string, flag: string): boolean => new RegExp(`[\` ]${flag}[\` ]`).test(text);
  function missingOf(command, name: string): string[] {
    const flags = command.options.filter(({ hidden }) => !hidden).map(({ long }) => long);
    const missing = flags.filter((flag) => !names(entries.get(name), flag) && !names(shared, flag));
    const children = command.createHelp().visibleCommands(command);
    return [...missing.map((flag) => `${name} ${flag}`), ...children.flatMap((child) => missingOf(child, `${name} ${child.name()}`))];
  }
  t.deepEqual(
    topCommands.flatMap((command) => missingOf(command, `mesarch ${command.name()}`)),
    [],
  );
});
