/** File access on hosts without /proc, where an open file can be reached only by its path. */
import "../../support/hosts/without-proc.ts";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { LaunchedSandboxLinks } from "../../../src/agent/sandboxes/launched-sandboxes.ts";
import { AttachedFiles } from "../../../src/api/host/attached-files.ts";
import { removeTree } from "../../../src/util/files/remove-tree.ts";
import { skip } from "../../support/prerequisites.ts";

const root = mkdtempSync(join(tmpdir(), "mesarch-files-"));
test.after.always(() => rmSync(root, { recursive: true, force: true }));

test("without /proc, files can be listed and read, and no path escapes from its directory", async (t) => {
  mkdirSync(join(root, "box/inner"), { recursive: true });
  writeFileSync(join(root, "box/stdout"), "hello");
  symlinkSync("/etc/passwd", join(root, "box/leak"));
  const files = new AttachedFiles(new Map([["/sandbox", join(root, "box")]]));
  t.deepEqual(
    (await files.list("/sandbox")).map(({ path }) => path),
    ["/sandbox/inner", "/sandbox/leak", "/sandbox/stdout"],
  );
  t.is(Buffer.from((await files.read("/sandbox/stdout", 0)).data).toString(), "hello");
  for (const path of ["/sandbox/leak", "/sandbox/inner/../.."])
    await t.throwsAsync(files.read(path, 0), { code: "invalid", message: /is inaccessible/ }, path);
});

test("without /proc, a launched container's sandbox is linked into its task's sandbox, and can be removed", async (t) => {
  const [sandbox, own] = [join(root, "task"), join(root, "own")];
  for (const directory of [sandbox, own]) mkdirSync(directory);
  writeFileSync(join(own, "stdout"), "hello");
  const links = new LaunchedSandboxLinks({ path: () => own, forgotten: async () => {}, showTask: async () => {}, collect: async () => {} });
  await links.show("run", { sandbox, name: "c" });
  t.true(existsSync(join(sandbox, "containers/c/stdout")));
  await links.remove("run", { sandbox, name: "c" });
  t.false(existsSync(own));
});

test("without /proc, a directory tree that contains a mount is not removed", async (t) => {
  const point = join(root, "mounted (1)/on it");
  mkdirSync(point, { recursive: true });
  if (spawnSync("mount", ["-t", "tmpfs", "tmpfs", point]).status !== 0) return skip(t, "permission to mount");
  try {
    await t.throwsAsync(removeTree(join(root, "mounted (1)")), { code: "conflict", message: /on it is mounted/ });
  } finally {
    spawnSync("umount", [point]);
  }
  await removeTree(join(root, "mounted (1)"));
  t.false(existsSync(point));
});
