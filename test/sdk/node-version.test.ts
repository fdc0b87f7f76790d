import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";

const root = join(import.meta.dirname, "../..");
const { engines } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { engines: { node: string } };

/** Node with these arguments, which takes itself for this version. */
function nodeAs(version: string, ...args: string[]) {
  const pretend = `Object.defineProperty(process, "versions", { value: { ...process.versions, node: "${version}" } });`;
  const preload = `data:text/javascript,${encodeURIComponent(pretend)}`;
  return spawnSync(process.execPath, ["--disable-warning=ExperimentalWarning", "--import", preload, ...args], { cwd: root, encoding: "utf8" });
}

test("an old Node: every command ends with 64 and one line that names the version found and needed", (t) => {
  for (const args of [["--version"], ["master", "--help"]]) {
    const { status, stdout, stderr } = nodeAs("24.9.0", "src/cli/main.ts", ...args);
    t.deepEqual([status, stdout], [64, ""]);
    t.regex(stderr, /^error: mesarch needs Node 26 or newer; this is 24\.9\.0 .*\n$/);
  }
  t.is(engines.node, ">=26");
});

test("an old Node: the import of the library throws the same text", (t) => {
  const program = 'await import("./src/sdk/index.ts").catch((error) => console.log(error.message))';
  t.regex(nodeAs("20.1.0", "--input-type=module", "--eval", program).stdout, /^mesarch needs Node 26 or newer; this is 20\.1\.0 /);
});
