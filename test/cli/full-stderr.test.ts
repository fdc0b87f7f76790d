import { spawnSync } from "node:child_process";
import { join } from "node:path";
import test from "ava";

test("a command runs to its own exit code although its messages go to a full disk", (t) => {
  const main = join(import.meta.dirname, "../../src/cli/main.ts");
  t.is(spawnSync("sh", ["-c", '"$0" "$1" unknown-command 2>/dev/full', process.execPath, main]).status, 64);
});
