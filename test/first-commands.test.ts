/** The README's first commands, in a checkout whose Node, program and build only print their names. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import { root } from "../scripts/install/tools.ts";

const read = (path) => readFileSync(join(root, path), "utf8");
const BUILT = { "dist/src/cli/main.js": "", "dist/.built": "" };

function run(t, script, files) {
  const checkout = mkdtempSync(join(tmpdir(), "mesarch checkout-"));
  t.teardown(() => rmSync(checkout, { recursive: true }));
  const programs = {
    "scripts/mesarch": read("scripts/mesarch"),
    "scripts/setup": "#!/bin/sh\necho setup",
    "node_modules/.bin/node": '#!/bin/sh\necho "own node ${2##*/} $3"',
  };
  for (const [path, text] of Object.entries({ ...programs, ...files })) {
    mkdirSync(dirname(join(checkout, path)), { recursive: true });
    writeFileSync(join(checkout, path), text, { mode: 0o755 });
  }
  return execFileSync("sh", ["-c", `exec 2>&1; npm() { echo npm "$@"; }; ${script}`], { cwd: checkout, encoding: "utf8" });
}

test("the README's first command runs on the checkout's Node, and sets up only a checkout that was never built", (t) => {
  const [command] = /^.*mesarch dev\b/m.exec(read("README.md"));
  t.is(run(t, command, BUILT), "own node main.js dev\n");
  t.is(run(t, command, {}), "setup\nown node main.js dev\n");
});

test("npx does not rebuild a checkout, but packing and installing from git build", (t) => {
  const prepare = (command, files) => run(t, `npm_command=${command}; ${JSON.parse(read("package.json")).scripts.prepare}`, files);
  t.is(prepare("exec", BUILT), "");
  for (const output of [prepare("exec", {}), prepare("install", {}), prepare("pack", BUILT)]) t.is(output, "npm run build\n");
});
