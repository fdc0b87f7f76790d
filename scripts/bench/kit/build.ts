/** The compiled tree that the benchmark's processes run from, made anew when the sources are newer. */
import { spawnSync } from "node:child_process";
import { existsSync, globSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import type { BenchmarkContext } from "./benchmark.ts";
import type { ChildOptions } from "./child.ts";

const root = join(import.meta.dirname, "../../..");

/** Returns the path of a benchmark's program in a compiled tree. `--against` may name an older checkout, which has no folder `processes`. */
export function programIn(tree: string, name: string): string {
  const processes = join(tree, "scripts/bench/processes");
  const folder = existsSync(processes) ? processes : join(tree, "scripts/bench");
  return join(folder, `${name}.js`);
}

/** Returns the options that run this checkout's version of a program with the modules of the measured checkout. */
export function ownProgram(
  { build, measuredBuild, masterArgs }: Pick<BenchmarkContext, "build" | "measuredBuild" | "masterArgs">,
  name: string,
): Pick<ChildOptions, "module" | "execArgv" | "env"> {
  const module = programIn(build, name);
  if (measuredBuild === undefined) return { module, execArgv: masterArgs };
  return {
    module,
    execArgv: [...masterArgs, "--import", programIn(build, "import-from")],
    env: { MESARCH_BENCH_AS: programIn(measuredBuild, name) },
  };
}

/** Returns the compiled tree of another checkout. It is not built here, because it has its own packages. */
export function compiledTreeOf(checkout: string): string {
  const tree = resolve(checkout, "dist");
  if (!existsSync(programIn(tree, "master-process"))) throw new Error(`${checkout} is not built: run scripts/setup there`);
  return tree;
}

/** `MESARCH_BENCH_BUILD` names a compiled tree to be taken as it is. */
export function compiledTree(progress: (text: string) => void): string {
  const given = process.env["MESARCH_BENCH_BUILD"];
  if (given !== undefined && given !== "") return given;
  const tree = join(root, "dist");
  const stamp = join(tree, "scripts/bench/main.js");
  const sources = ["src", "scripts"].flatMap((folder) => globSync(join(root, folder, "**/*.{ts,sh}")));
  const newest = Math.max(...sources.map((file) => statSync(file).mtimeMs));
  if (existsSync(stamp) && statSync(stamp).mtimeMs > newest) return tree;
  progress("compiling");
  const { status } = spawnSync("npm", ["run", "--silent", "build"], { cwd: root, stdio: ["ignore", 2, 2] });
  if (status !== 0) throw new Error("the sources do not compile");
  return tree;
}
