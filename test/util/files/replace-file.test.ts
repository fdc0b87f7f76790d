import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { replaceFile, replaceFileSync } from "../../../src/util/files/replace-file.ts";

function folder(t: ExecutionContext): string {
  const path = mkdtempSync(join(tmpdir(), "mesarch-replace-"));
  t.teardown(() => rmSync(path, { recursive: true }));
  return path;
}

test("concurrent writers leave one complete version and no temporary files", async (t) => {
  const root = folder(t);
  const path = join(root, "file");
  const texts = ["a", "b", "c", "d"].map((letter) => letter.repeat(1_000_000));
  await Promise.all(texts.map((text) => replaceFile(path, text, { mode: 0o600, isDurable: true })));
  t.true(texts.includes(readFileSync(path, "utf8")));
  t.is(statSync(path).mode & 0o777, 0o600);
  replaceFileSync(path, "now");
  t.is(readFileSync(path, "utf8"), "now");
  t.deepEqual(readdirSync(root), ["file"]);
});

test("a file appears with its mode, whatever the umask is", async (t) => {
  const path = join(folder(t), "file");
  await replaceFile(path, "text", { mode: 0o666 });
  t.is(statSync(path).mode & 0o777, 0o666);
});

test("a failed replacement changes nothing", async (t) => {
  const root = folder(t);
  mkdirSync(join(root, "directory"));
  writeFileSync(join(root, "directory", "file"), "");
  await t.throwsAsync(replaceFile(join(root, "directory"), "text"), { code: "EISDIR" });
  t.throws(() => replaceFileSync(join(root, "directory"), "text"));
  t.deepEqual(readdirSync(root), ["directory"]);
});

test("temporary files of crashed writers are removed, and other files are kept", async (t) => {
  const root = folder(t);
  const names = ["key.17.1", "key.17.1.pem", "key.old", "other.17.1", "key.18.1"];
  for (const name of names) {
    writeFileSync(join(root, name), "secret");
    if (name !== "key.18.1") utimesSync(join(root, name), 0, 0);
  }
  await replaceFile(join(root, "key"), "new", { isDurable: true });
  t.deepEqual(readdirSync(root).sort(), ["key", "key.17.1.pem", "key.18.1", "key.old", "other.17.1"]);
});
