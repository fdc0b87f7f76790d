import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { LISTS } from "../../chaos/bugs/lists.ts";
import { parseHunt, selectBugs } from "../../chaos/bugs/options.ts";

const ROOT = join(import.meta.dirname, "../..");
const bugs = Object.values(LISTS).flat();
const selected = (...args) => selectBugs(parseHunt(args));

test("the text that a planted bug replaces occurs exactly once in its source file", (t) => {
  t.true(bugs.length >= 250);
  const stale = bugs.filter((bug) =>
    [bug, ...(bug.also ?? [])].some(({ file, find }) => readFileSync(join(ROOT, file), "utf8").split(find).length !== 2),
  );
  t.deepEqual([...new Set(stale.map(({ name }) => name))], []);
});

test("every bug in a file of chaos/bugs is in a list, and so is planted", async (t) => {
  const files = globSync("chaos/bugs/{*/*,resources,stories}.ts", { cwd: ROOT });
  const modules = await Promise.all(files.map((file) => import(join(ROOT, file))));
  const names = modules.flatMap((exported) => Object.values(exported).flat()).map(({ name }) => name);
  const listed = new Set(bugs.map(({ name }) => name));
  t.deepEqual(
    names.filter((name) => !listed.has(name)),
    [],
  );
  t.is(new Set(names).size, listed.size);
});

test("the test that must find a planted bug is in a file that exists", (t) => {
  const files = new Set(bugs.flatMap(({ foundBy }) => foundBy.testFile ?? []));
  for (const file of files) t.not(globSync(file, { cwd: ROOT }).length, 0, file);
});

test("bugs are selected by list, name, invariant, commit and sample", (t) => {
  t.is(selected().length, bugs.length);
  t.is(selected("--list", "clocks").length, LISTS.clocks.length);
  t.deepEqual(
    selected("a repeated operation is applied again").map(({ list }) => list),
    ["seeds", "real"],
  );
  t.like(selected("--list", "room", "I86")[0], { foundBy: { kind: "test", title: "I86" } });
  t.is(selected("--commit", "0a1b").length, 3);
  t.is(selected("--commit", "0a1b", "--sample", "10").length, 10);
  t.throws(() => parseHunt(["--list", "rooms"]), { message: /--list rooms: one of seeds, / });
});

test("the earlier commands select their own lists, and keep their exit codes if no name matches", (t) => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const aliases = {
    "sim:bugs": ["seeds", false],
    "chaos:bugs": ["real", false],
    "sim:room-bugs": ["room", true],
    "sim:clock-bugs": ["clocks", true],
    "sim:machine-bugs": ["machines", true],
  };
  for (const [alias, [list, allowsNone]] of Object.entries(aliases)) {
    t.like(parseHunt(scripts[alias].replace(`${scripts.bugs} `, "").split(" ")), { list, allowsNone }, alias);
  }
  const status = (...args) => spawnSync(process.execPath, ["chaos/bugs/main.ts", "no such bug", ...args], { cwd: ROOT }).status;
  t.deepEqual([status(), status("--allow-none")], [2, 0]);
});
