/** Plants bugs, and expects a named test to fail for each. */
import { spawnSync } from "node:child_process";
import { type SourceBug, withPlanted } from "../../chaos/plant-bug.ts";

export interface UnitBug extends Omit<SourceBug, "breaks"> {
  /** A part of the title of the test that finds it. */
  readonly title: string;
  readonly testFile: string;
}

const PARTS = ["src", "chaos", "scripts", "test", "package.json"];

/** Plants the bugs that have `only` in their names, and sets the exit code if one is missed. */
export async function huntBugs(bugs: readonly UnitBug[], only: string = ""): Promise<void> {
  for (const bug of bugs.filter(({ name }) => name.includes(only))) {
    const args = ["node_modules/ava/entrypoints/cli.js", "--tap", "--match", `*${bug.title}*`, bug.testFile];
    const { stdout, stderr } = await withPlanted(bug, PARTS, async (cwd) => spawnSync(process.execPath, args, { cwd, encoding: "utf8" }));
    const found = stdout.split("\n").find((line) => line.startsWith("not ok ") && line.includes(bug.title));
    console.log(found === undefined ? `MISSED  ${bug.name}\n${stderr}` : `found   ${bug.name}: ${found}`);
    if (found === undefined) process.exitCode = 1;
  }
}
