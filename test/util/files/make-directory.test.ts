import test from "ava";
import { chmod, mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeDirectory } from "../../../src/util/files/make-directory.ts";

test.serial("13.10 what is made has its mode whatever the umask, and what is there keeps its own", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "mesarch-directories-"));
  const before = process.umask(0o077);
  t.teardown(async () => {
    process.umask(before);
    await rm(root, { recursive: true });
  });
  const modeOf = async (path: string): Promise<number> => (await stat(join(root, path))).mode & 0o777;
  await chmod(root, 0o700);
  await Promise.all(["a/b/c", "a/b/c", "a/d"].map((path) => makeDirectory(join(root, path), 0o755)));
  t.deepEqual(await Promise.all(["", "a", "a/b", "a/b/c", "a/d"].map(modeOf)), [0o700, 0o755, 0o755, 0o755, 0o755]);
  await makeDirectory(join(root, "a"), 0o700);
  t.is(await modeOf("a"), 0o755);
});

test("a place that takes no directories is an error, and soon", async (t) => {
  await t.throwsAsync(makeDirectory("/proc/mesarch/agent", 0o755), { code: "ENOENT" });
  const root = await mkdtemp(join(tmpdir(), "mesarch-directories-"));
  t.teardown(() => rm(root, { recursive: true }));
  await writeFile(join(root, "file"), "");
  await t.throwsAsync(makeDirectory(join(root, "file"), 0o755), { code: "EEXIST" });
  await t.throwsAsync(makeDirectory(join(root, "file/a"), 0o755), { code: "ENOTDIR" });
});
