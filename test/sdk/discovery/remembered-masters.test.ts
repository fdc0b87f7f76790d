import { execFileSync } from "node:child_process";
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { readRemembered, remember } from "../../../src/sdk/discovery/remembered-masters.ts";

function folder(t: ExecutionContext): string {
  const path = mkdtempSync(join(tmpdir(), "remembered-"));
  t.teardown(() => rmSync(path, { recursive: true }));
  return path;
}

const one = { clusterId: "c1", masters: ["b:1", "c:1"] };

test("masters are remembered by what was told, and only the latest", (t) => {
  const path = join(folder(t), "masters.json");
  t.is(readRemembered(path, "a:1"), undefined);
  remember(path, "a:1", one);
  for (let i = 0; i < 31; i += 1) remember(path, `m${i}:1`, { clusterId: "c2", masters: [] });
  t.like(readRemembered(path, "a:1"), one);
  remember(path, "m31:1", one);
  t.is(readRemembered(path, "a:1"), undefined);
  t.like(readRemembered(path, "m0:1"), { clusterId: "c2", masters: [] });
});

test("absurd content is no error, and is replaced", (t) => {
  const path = join(folder(t), "masters.json");
  const absurd = ["", "\u0000", "{}", "null", "[null, 7]", `[{"told":"a:1"}]`, `[{"told":"a:1","clusterId":"c","masters":[1]}]`, `["${"x".repeat(100_000)}"]`];
  for (const text of absurd) {
    writeFileSync(path, text);
    t.is(readRemembered(path, "a:1"), undefined, text.slice(0, 50));
    remember(path, "a:1", one);
    t.like(readRemembered(path, "a:1"), one);
  }
  remember(path, "b:1", { clusterId: "c".repeat(100_000), masters: [] });
  t.true(statSync(path).size < 1_000);
});

test("what is no file stays what it is, and where nothing can be written nothing is left", (t) => {
  const root = folder(t);
  const pipe = join(root, "pipe");
  execFileSync("mkfifo", [pipe]);
  for (const path of [pipe, root, join(root, "no", "file"), join(pipe, "file")]) {
    remember(path, "a:1", one);
    t.is(readRemembered(path, "a:1"), undefined);
  }
  t.true(statSync(pipe).isFIFO());
  t.deepEqual(readdirSync(root), ["pipe"]);
  const path = join(root, "masters.json");
  remember(path, "a:1", one);
  const before = readFileSync(path, "utf8");
  chmodSync(root, 0o500);
  t.notThrows(() => remember(path, "a:1", one));
  chmodSync(root, 0o700);
  t.is(readFileSync(path, "utf8"), before);
});
